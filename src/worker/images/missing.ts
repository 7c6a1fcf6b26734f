// Pulls an image for a task that may come to this node with its data.

import { messageOf, SwarmError } from "../../base/index.ts";
import type { Engine } from "../../engine/index.ts";
import type { NeededImage } from "../../gen/skep/v1/transfer.ts";
import type { ImageCollector } from "./collector.ts";

export interface PullModules {
  readonly engine: Pick<Engine, "hasImage" | "pull">;
  /** Notes that Skep has pulled the image. Otherwise it would count as a user's, which nothing removes. */
  readonly imageCollector?: Pick<ImageCollector, "recording"> | undefined;
}

/** The task pulls a tag again when it starts, and falls back to this image. */
export async function pullIfMissing(
  { engine, imageCollector }: PullModules,
  { image, registryAuth, platform }: Pick<NeededImage, "image" | "registryAuth" | "platform">,
  signal: AbortSignal,
): Promise<void> {
  if (await engine.hasImage(image, signal)) return;
  const pull = () => engine.pull(image, registryAuth, () => {}, signal, platform);
  await (imageCollector?.recording(image, pull, signal) ?? pull()).catch((error: unknown) => {
    throw new SwarmError("FailedPrecondition", `it could not pull the image ${image}: ${messageOf(error)}`);
  });
}
