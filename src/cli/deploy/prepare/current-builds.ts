// Chooses the image that each service of a Compose project gets for its tag. As in Docker Compose, a project keeps that
// image until `pull`, `build`, `docker rmi` or a flag chooses a new one.

import { isStoredImage, shortestImageName } from "../../../base/index.ts";
import type { StackBuild, StackService } from "../../../compose/index.ts";
import {
  imageOf,
  type ServiceSpec,
  type StoredImage,
  stackImageLabel,
  withContainer,
  withTemplate,
} from "../../../docker/index.ts";
import type { CommandContext } from "../../command.ts";
import { ignoreCliError } from "../../errors.ts";
import { hasDigest } from "../../registry/image-names.ts";
import { type Snapshot } from "../decide/facts.ts";
import type { ReadStack } from "../read/files.ts";
import { currentBuildOf } from "../record.ts";
import type { DeployRequest } from "../request.ts";
import { engineNamesOf } from "./builds.ts";

/**
 * Gives each service the *current build* of its tag: the exact image, pulled or built, that the project has chosen for
 * it. It leaves only the builds that still have to run. `present`: the images that the stack's services mount now, each
 * in the form of a service.
 */
export async function withCurrentBuilds(
  stack: ReadStack,
  flags: DeployRequest["flags"],
  { members, record, present }: Snapshot & { readonly present: Snapshot["members"] },
  context: CommandContext,
): Promise<ReadStack> {
  const { client } = context;
  const removed = flags.build || flags["no-build"] ? [] : await findRemovedBuilds(stack, flags, members, context);
  const mustRebuild = ({ key }: StackBuild): boolean =>
    flags.build === true || removed.includes(key) || stack.outline.services.get(key)?.isAlwaysBuilt === true;
  // `image prune` deletes a build that no service uses.
  const exists = async (name: string): Promise<boolean> =>
    members.some(({ Spec }) => imageOf(Spec) === name) ||
    (await client.get<StoredImage[]>("/skep/v1/images", { query: { name } })).length > 0;
  const choose = async (service: StackService): Promise<StackService> => {
    const { spec } = service;
    const build = stack.builds.find(({ images }) => images.includes(tagOf(spec)));
    const mount = build ? [] : present.filter(({ Spec }) => Spec.Name === spec.Name);
    const current = record && currentBuildOf(spec, [...members, ...mount], record);
    if (build && removed.includes(build.key)) return { ...service, isChosenAgain: true };
    if (current === undefined || (build && mustRebuild(build))) return service;
    // A stored image is one that was built for the stack, and that the managers hold. Any other comes from a registry.
    if (!isStoredImage(imageOf(current))) return { ...service, currentBuild: current };
    if (!build || !(await exists(imageOf(current)))) return service;
    const Placement = { Platforms: current.TaskTemplate.Placement?.Platforms ?? [], ...spec.TaskTemplate.Placement };
    return {
      ...service,
      isPinned: true,
      spec: withTemplate(withContainer(spec, { Image: imageOf(current) }), { Placement }),
    };
  };
  const services = await Promise.all(stack.services.map(choose));
  // A build whose users all have their image is detached from its service, and remains only as a base for others.
  const builds = stack.builds.map((each) =>
    services.some(({ spec, isPinned }) => !isPinned && each.images.includes(tagOf(spec)))
      ? { ...each, isWanted: each.isWanted || mustRebuild(each) }
      : { ...each, isWanted: false, service: "" },
  );
  return { ...stack, services: services.map((service) => withPullPolicy(service, flags.pull)), builds };
}

/**
 * The keys of the builds that the user has removed with `docker rmi`. A build has two tags in the engine, Compose's and
 * a second one of Skep's, so only the second is left then. An existing service keeps its build: under Compose, its
 * container would have protected the image.
 */
async function findRemovedBuilds(
  stack: ReadStack,
  flags: DeployRequest["flags"],
  members: Snapshot["members"],
  { client, io }: CommandContext,
): Promise<readonly string[]> {
  const builds = stack.builds
    .filter(({ fault, service }) => !fault && stack.services.some(({ name }) => name === service))
    .filter(({ service }) => !members.some(({ Spec, Placeholder }) => Spec.Name === service && !Placeholder))
    .map(({ key }) => ({ key, names: engineNamesOf(stack.name, key, stack.outline.services.get(key)?.builtImage) }));
  if (builds.length === 0) return [];
  const { DockerCli } = await import("../../images/index.ts");
  const docker = await DockerCli.open({ buildHost: flags["build-host"], swarmHost: client.host }, io).catch(
    ignoreCliError,
  );
  const tags = (await docker?.tagsOf(builds.flatMap(({ names }) => names)))?.flat() ?? [];
  const has = (name = ""): boolean => tags.some((tag) => shortestImageName(tag) === shortestImageName(name));
  return builds.flatMap(({ key, names: [own, second] }) => (has(second) && !has(own) ? key : []));
}

/** Applies `--pull`. The command `pull` only records a digest, so a node may download that build even with `never`. */
function withPullPolicy(service: StackService, flag: string | undefined): StackService {
  const { isPinned, currentBuild, pullPolicy = { kind: "missing" } } = service;
  if (flag !== "never" && flag !== "missing" && flag !== "if_not_present") return { ...service, pullPolicy };
  const isChosen = isPinned || (currentBuild && hasDigest(imageOf(currentBuild)));
  const isForbidden = flag === "never" && (pullPolicy.kind === "never" || !isChosen);
  return { ...service, pullPolicy: { kind: isForbidden ? "never" : "missing" } };
}

/** The image as the Compose file names it. */
export const tagOf = ({ Labels }: ServiceSpec): string => shortestImageName(Labels?.[stackImageLabel] ?? "");
