// As in Compose, `up` follows a tag that `docker pull`, `build`, `load` or `tag` has moved on the service's node.
//
// - A service that runs the plain tag gets new containers.
// - A service with a digest gets the digest of the tag's new image, so that every node can pull it. If the registry
//   lacks that image, it gets the plain tag.
// - A plain tag is refused if the next task could get another image on another node.

import { escapeControls, isStoredImage, listSome, parseImage } from "../../../base/index.ts";
import type { StackService } from "../../../compose/index.ts";
import { imageOf, type ServiceSpec, withContainer } from "../../../docker/index.ts";
import type { NodeTag, UsedImage } from "../../../model/index.ts";
import type { CommandContext } from "../../command.ts";
import { CliError, hasCode } from "../../errors.ts";
import { pinToDigest } from "../../registry/digest.ts";
import { hasDigest } from "../../registry/image-names.ts";
import type { ReadStack } from "../read/files.ts";
import type { DeployRequest } from "../request.ts";
import { effectivePolicy, taggedImageOf } from "./image-choice.ts";
import { ImageSources } from "./image-sources.ts";

export interface ImageTags extends UsedImage {
  readonly Nodes: readonly NodeTag[];
}

/**
 * Call it once each service has its `currentBuild`, a spec with the exact image that the project has chosen for its
 * tag. `present`: from `readTags`.
 */
export async function withMovedTags(
  stack: ReadStack,
  flags: DeployRequest["flags"],
  present: readonly ImageTags[],
  context: CommandContext,
): Promise<ReadStack> {
  const asked = flags["no-recreate"] ? [] : stack.services.filter((each) => followsTag(each, flags["resolve-image"]));
  if (asked.length === 0) return stack;
  const used = asked.map(usedImageOf);
  const answerIn = (all: readonly ImageTags[], { Service, Image }: UsedImage) =>
    all.find((each) => each.Service === Service && each.Image === Image);
  const lacking = used.filter((each) => !answerIn(present, each));
  const all = lacking.length > 0 ? [...present, ...(await readTags(stack.name, context, lacking))] : present;
  const answers = used.map((each) => answerIn(all, each)?.Nodes ?? []);
  const sources = new ImageSources(stack.name, flags, context);
  const follow = async (service: StackService): Promise<StackService> => {
    if (!asked.includes(service)) return service;
    const { Image } = usedImageOf(service);
    const own = answers[asked.indexOf(service)] ?? [];
    // Services that share a digest follow the tag together, so a migration stays on the same image as its application.
    const nodes = hasDigest(Image) ? answers.filter((_, at) => used[at]?.Image === Image).flat() : own;
    const moved = nodes.filter(({ Moved }) => Moved);
    if (moved.length === 0) return { ...service, isTagUnchecked: own.some(({ ImageID }) => ImageID === undefined) };
    const tag = taggedImageOf(service.spec);
    const pulled = hasDigest(Image) ? await pulledBuildOf(service.spec, moved, sources) : undefined;
    if (!pulled && !flags["force-recreate"]) requireOneImage(stack.name, service, nodes);
    if (!hasDigest(Image)) return { ...service, movedTags: [tag] };
    return { ...service, currentBuild: pulled ?? withContainer(service.spec, { Image: tag }), isChosenAgain: true };
  };
  return { ...stack, services: await Promise.all(stack.services.map(follow)) };
}

/**
 * Whether the service follows its tag on the node. Under the pull policy `always`, the registry decides instead. A
 * scheduled job with a plain tag needs no update, because each run takes what the tag names.
 */
function followsTag({ spec, currentBuild, pullPolicy }: StackService, resolve: string | undefined): boolean {
  const { kind = "always" } = effectivePolicy(pullPolicy, resolve) ?? {};
  const image = taggedImageOf(spec);
  if (currentBuild === undefined || kind === "always") return false;
  if (spec.Labels?.["skep.cron"] && !hasDigest(imageOf(currentBuild))) return false;
  return !hasDigest(image) && !isStoredImage(image) && parseImage(image) !== undefined;
}

/** An image mount is passed in like a service, with a name that starts with `SERVICE:`. */
function usedImageOf({ name, spec, currentBuild = spec }: StackService): UsedImage {
  return { Service: name.replace(/:.*/s, ""), Image: imageOf(currentBuild) };
}

/** Without `Images`, it asks about all images that the stack's services have now, which needs no snapshot. */
export async function readTags(
  stack: string,
  { client }: CommandContext,
  Images?: readonly UsedImage[],
): Promise<readonly ImageTags[]> {
  const request = { query: { stack }, body: { Images } };
  try {
    return (await client.post<{ Images: readonly ImageTags[] }>("/skep/v1/images/tags", request)).Images;
  } catch (error) {
    // @compat 0.10: its managers lack the route.
    if (hasCode(error, "unknown-route")) return [];
    throw error;
  }
}

/**
 * Pins the spec to a digest that the tag has on all these nodes, or returns undefined if the registry has no such
 * image. The registry must be asked, because the containerd store also gives a local build a digest.
 */
async function pulledBuildOf(spec: ServiceSpec, moved: readonly NodeTag[], sources: ImageSources) {
  const tag = taggedImageOf(spec);
  for (const digest of moved[0]?.Digests.filter((each) => moved.every(({ Digests }) => Digests.includes(each))) ?? []) {
    const found = await sources.lookUp(`${tag}@${digest}`);
    if (!found.fault) return pinToDigest(withContainer(spec, { Image: tag }), tag, found.answer);
  }
  return undefined;
}

/**
 * Refuses a tag that names different images on the service's nodes. A node without the tag differs too if the service's
 * image has come from a registry, because it would pull the registry's image.
 */
function requireOneImage(stack: string, service: StackService, nodes: readonly NodeTag[]): void {
  const { Hostname, ImageID: id } = nodes.find(({ Moved }) => Moved) ?? {};
  const isPulled = hasDigest(usedImageOf(service).Image);
  const others = nodes.filter(({ ImageID }) => ImageID !== id && (isPulled || ImageID));
  if (others.length === 0) return;
  const names = listSome([...new Set(others.map((each) => each.Hostname))], 5);
  throw new CliError(
    escapeControls(
      `${service.origin}: ${taggedImageOf(service.spec)} is a new image on ${Hostname}, but not on ${names}.`,
    ) +
      `\nNothing was changed. Load the image on each node, or push it to a registry and run 'skep compose -p ${stack} pull'. ` +
      "To run whichever image a task's node has, add --force-recreate.",
  );
}
