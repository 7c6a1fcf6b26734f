// Keeps a deployer's task from an image that this node's engine has built for another stack. Such an image can have an
// ordinary name, as from `build.tags`, of which the managers know nothing.

import { builtForLabel, isStoredImage, storedRepository } from "../../base/index.ts";
import type { ImageStore } from "../../engine/index.ts";

/**
 * The other stack for which the engine has built the image. Undefined: there is none, or one of `stacks` has it too.
 * `stacks`: those to which the task's deployer is limited.
 */
export async function otherBuilder(
  image: string,
  stacks: readonly string[],
  store: Pick<ImageStore, "describe" | "list">,
  signal: AbortSignal,
): Promise<string | undefined> {
  const { names = [], labels = {} } = (await store.describe?.(image, signal)) ?? {};
  const label = labels[builtForLabel];
  // A build shows its stack in one of its names and in a label. The label counts only if it has no such name.
  const named = stacksIn(names);
  const labelled = label ? asInNames([label]) : [];
  const owners = named.length > 0 ? named : labelled;
  if (owners.length === 0 || asInNames(stacks).some((stack) => owners.includes(stack))) return undefined;
  if (named.length > 0) return named[0];
  // Only the label is left: either a later build has taken the name, or the image was pulled from a registry. So it
  // counts only if this engine has some build of that stack.
  const builtHere = stacksIn((await store.list(signal)).flatMap((each) => each.names));
  return labelled.find((stack) => builtHere.includes(stack));
}

/** Reads the stack from each name of the form `REGISTRY/STACK/IMAGE` that Skep gives to a build. */
function stacksIn(names: readonly string[]): readonly string[] {
  return names.filter(isStoredImage).flatMap((name) => name.split("/").slice(1, -1).slice(0, 1));
}

/** The stacks as they are spelled in such names. */
function asInNames(stacks: readonly string[]): readonly string[] {
  return stacksIn(stacks.map((stack) => storedRepository(stack, "image")));
}
