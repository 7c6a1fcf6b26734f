// Pulls an image for a task that may come to this node with its data.

import { messageOf, SwarmError } from "../../base/index.ts";
import type { Engine } from "../../engine/index.ts";
import type { NeededImage } from "../../gen/skep/v1/transfer.ts";

/** The task pulls a tag again when it starts, and falls back to this image. */
export async function pullIfMissing(
  engine: Pick<Engine, "hasImage" | "pull">,
  { image, registryAuth, platform }: Pick<NeededImage, "image" | "registryAuth" | "platform">,
  signal: AbortSignal,
): Promise<void> {
  if (await engine.hasImage(image, signal)) return;
  await engine
    .pull(image, registryAuth, () => {}, signal, platform)
    .catch((error: unknown) => {
      throw new SwarmError("FailedPrecondition", `it could not pull the image ${image}: ${messageOf(error)}`);
    });
}
