// Keeps a user with the role `deployer` from running an image that this node's engine has built for another stack,
// unless a registry gives the task that image too.

import { isNameOfStoredImage, SwarmError } from "../../base/index.ts";
import { MountType } from "../../gen/skep/v1/specs.ts";
import { permissionDenied } from "../../model/index.ts";
import { otherBuilder } from "../access/confined-images.ts";
import type { MakeTaskStep } from "./task-step.ts";

export const confinedImagesStep: MakeTaskStep = (task, { engine }) => {
  const store = engine.imageStore;
  const stacks = task.assignment.deployerStacks?.names;
  if (!store || !stacks) return undefined;

  const check = async (image: string, auth: string): Promise<void> => {
    // For an image that the managers store, they have already checked the deployer's rights.
    const owner = isNameOfStoredImage(image) ? undefined : await otherBuilder(image, stacks, store, task.waits);
    if (owner === undefined) return;
    // Another stack has built it. A successful pull proves that the task may have this image anyway.
    await engine
      .pull(image, auth, () => {}, task.waits, task.assignment.spec?.container?.platform)
      .catch((error: unknown) => {
        if (!(error instanceof SwarmError) || error.kind === "Unavailable" || task.waits.aborted) throw error;
        const text = `this node has built the image ${image} for the stack ${owner}: build it in your own stack, or push it to a registry (${error.message})`;
        throw permissionDenied(text, "outside-stacks");
      });
  };

  return {
    async prepare(config) {
      const { image = "", registryAuth = "", mounts = [] } = task.assignment.spec?.container ?? {};
      await check(image, registryAuth);
      for (const { type, source } of mounts) if (type === MountType.IMAGE) await check(source, "");
      return config;
    },
  };
};
