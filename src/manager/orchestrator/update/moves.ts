// Makes an update wait while a volume is copied to another node, because the new constraints exclude the node that has
// it. The move then replaces the task.

import { millis } from "../../../base/index.ts";
import type { Volume } from "../../../gen/skep/v1/volume.ts";
import { isOnNode } from "../../../model/index.ts";
import type { Slot } from "../replicated/slots.ts";
import type { ServiceContext } from "../service-context.ts";
import type { SlotProgress } from "./progress.ts";

/** Whether the slot's old task keeps running while its data is copied. */
export function waitsForMove(context: ServiceContext, slot: Slot): boolean {
  const volume = excludedVolume(context, slot);
  return volume !== undefined && slot.replica.some((task) => task.nodeId === volume.home && isOnNode(task));
}

/** Why a move that the update needs has failed; undefined if none has. */
export function failedMove(context: ServiceContext, slots: readonly SlotProgress[]): string | undefined {
  const startedMs = millis(context.service.updateStatus?.startedAt);
  for (const { slot } of slots) {
    const volume = excludedVolume(context, slot);
    if (volume?.failure === undefined || volume.move !== undefined || millis(volume.failure.at) < startedMs) continue;
    return `volume ${volume.id} cannot be moved: ${volume.failure.message}`;
  }
  return undefined;
}

/** The slot's volume that has to move because its *home*, the node that stores it, fails the new constraints. */
function excludedVolume(context: ServiceContext, { slot }: Slot): Volume | undefined {
  const [volume] = context.volumesToMove(slot);
  const home = volume && context.node(volume.home);
  return home && !context.fits(home) ? volume : undefined;
}
