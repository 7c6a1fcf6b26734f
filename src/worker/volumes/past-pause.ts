// Keeps the start of a command apart from Skep's own pauses of its container. The engine refuses a command in a paused
// container, and runc fails one that is paused while it starts. A pool pauses its writers every minute, so `exec`, hooks
// and dumps would otherwise fail at random.
//
// A command waits for the end of a pause, and a pause (transfer/quiescer.ts) waits until the commands have a process.

import { type Clock, sleep } from "../../base/index.ts";
import type { ExecProcess } from "../../engine/index.ts";
import { pauseMsMax } from "../../model/index.ts";
import type { QuiescedVolumes } from "./quiesced.ts";

const pollMs = 50;
/** Freezing and resuming take time too. */
const waitMsMax = 2 * pauseMsMax;

export interface PauseModules {
  readonly clock: Clock;
  readonly quiesced: Pick<QuiescedVolumes, "lastPause" | "startingCommands">;
}

export async function pastOwnPause<T extends ExecProcess | undefined>(
  containerId: string,
  start: () => Promise<T>,
  { clock, quiesced }: PauseModules,
  signal: AbortSignal,
): Promise<T> {
  const endMs = clock.monotonic() + waitMsMax;
  while (quiesced.lastPause(containerId)?.isOver === false && clock.monotonic() < endMs)
    await sleep(clock, pollMs, signal);
  const command = { containerId };
  const starting = start();
  const forget = () => quiesced.startingCommands.delete(command);
  quiesced.startingCommands.add(command);
  void starting.then((started) => started?.pid?.()).then(forget, forget);
  return starting;
}
