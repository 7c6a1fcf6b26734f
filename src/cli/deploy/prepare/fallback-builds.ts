// As in Compose, a service with `build` and `image` is built if no node has that image or can pull it.

import { isAbsolute } from "node:path";
import { isStoredImage, parseImage, shortestImageName } from "../../../base/index.ts";
import type { StackBuild, StackService } from "../../../compose/index.ts";
import { imageOf, type Service } from "../../../docker/index.ts";
import type { CommandContext } from "../../command.ts";
import type { ReadStack } from "../read/files.ts";
import { objectName } from "../read/members.ts";
import { effectivePolicy, taggedImageOf } from "./image-choice.ts";
import { type ImageFlags, ImageSources } from "./image-sources.ts";

export async function withFallbackBuilds(
  stack: ReadStack,
  flags: ImageFlags & { readonly "no-build"?: boolean | undefined },
  members: readonly Service[],
  context: CommandContext,
): Promise<ReadStack> {
  const serviceOf = (build: StackBuild) => stack.services.find(({ name }) => name === build.service);
  if (flags["no-build"] || stack.builds.every((build) => build.isWanted || !serviceOf(build))) return stack;
  const sources = new ImageSources(stack.name, flags, context);
  const decide = async (build: StackBuild): Promise<StackBuild> => {
    const service = build.isWanted ? undefined : serviceOf(build);
    if (!service || !isRun(build, stack)) return build;
    if (isAbsolute(build.context) && !(await context.io.exists(build.context))) return build;
    const present = members.find((each) => objectName(each) === service.name);
    return { ...build, isWanted: await lacksImage(service, present, flags["resolve-image"], sources) };
  };
  return { ...stack, builds: await Promise.all(stack.builds.map(decide)) };
}

/** Whether a service with replicas runs this image. An image that is only a base for other builds needs no push. */
function isRun({ images }: StackBuild, { services }: ReadStack): boolean {
  return services.some(
    ({ spec }) => spec.Mode.Replicated?.Replicas !== 0 && images.includes(shortestImageName(imageOf(spec))),
  );
}

async function lacksImage(
  service: StackService,
  present: Service | undefined,
  resolve: string | undefined,
  sources: ImageSources,
): Promise<boolean> {
  const image = taggedImageOf(service.spec);
  const had = present ? taggedImageOf(present.Spec) : "";
  // A service that has pulled this very tag keeps its image.
  if (isStoredImage(image) || had.startsWith(`${image}@`)) return false;
  if (effectivePolicy(service.pullPolicy, resolve)?.kind !== "never") {
    // The fault `unknown` means that the registry does not have the image. Any other means that it could not be asked.
    const fault = resolve === "never" ? undefined : (await sources.lookUp(image)).fault;
    // The nodes may have the login of an earlier deploy, or reach a registry that the manager does not.
    if (fault === undefined || (fault !== "unknown" && runsFromRepository(present, image))) return false;
  }
  const presence = await sources.presence(image);
  // If a node could not tell whether it has the image, only a service that runs an earlier build is built again.
  return presence === "absent" || (presence === "unknown" && isStoredImage(had));
}

function runsFromRepository(present: Service | undefined, image: string): boolean {
  const before = present && parseImage(imageOf(present.Spec));
  const after = parseImage(image);
  return !!before && before.domain === after?.domain && before.path === after.path;
}
