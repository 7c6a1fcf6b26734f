// Waits until tasks run on restored data, so that a script's next line finds its database.

import { escapeControls } from "../../../base/index.ts";
import { type Convergence, isJob } from "../../../docker/index.ts";
import type { CommandContext } from "../../command.ts";
import { CliError } from "../../errors.ts";
import { fetchVolumeRecords } from "../../explain/node-plan.ts";
import { untilInterrupted } from "../../interrupt.ts";
import { warn } from "../../io.ts";
import { ConvergencePoller } from "../../progress/convergence.ts";
import { pollMs, retryDuringOutage } from "../../progress/wait.ts";

/** @limit Backups: timeout for a service to start after a restore, unless a task is within its own startup timeout */
const startMaxMs = 5 * 60_000;
/** Timeout for a service that makes no progress after a restore. */
const idleMaxMs = 20_000;

/** Warns of each service that does not run. It never fails, because a script must not repeat a restore that is done. */
export async function waitForRestoredTasks(volumes: readonly string[], context: CommandContext): Promise<void> {
  const { client, io } = context;
  await untilInterrupted(io, async (signal) => {
    const records = (await fetchVolumeRecords(client)).filter(({ Name }) => volumes.includes(Name));
    for (const name of new Set(records.flatMap(({ Services }) => Services))) {
      const convergence = await waitForService(name, context, signal);
      if (convergence === undefined) continue;
      const cause = convergence.Error ? `: ${escapeControls(convergence.Error)}` : "";
      warn([`the data is restored, but ${name} is not running yet${cause}. See 'skep service explain ${name}'.`], io);
    }
  }).catch((error: unknown) => {
    if (!(error instanceof CliError)) throw error;
    warn([`the data is restored, but the state of its tasks is unknown: ${error.message}`], io);
  });
}

/** Returns the last convergence status if the service still lacks a task. */
async function waitForService(
  service: string,
  context: CommandContext,
  signal: AbortSignal,
): Promise<Convergence | undefined> {
  const { io } = context;
  const poller = new ConvergencePoller({ service }, context);
  for (const endMs = io.monotonic() + startMaxMs; ; await io.sleep(pollMs, signal)) {
    const [convergence] = (await retryDuringOutage(() => poller.poll(signal), io, signal)).values();
    if (convergence === undefined || !lacksTask(convergence)) return undefined;
    const isOverdue = convergence.Start ? convergence.Start.LeftMs === 0 : io.monotonic() >= endMs;
    if (convergence.IdleMs >= idleMaxMs || isOverdue) return convergence;
  }
}

/** Whether to keep waiting. A job, a stopped service and a service that is staged (`held`) need no running task. */
function lacksTask({ Mode, State, Reason, Running, Total }: Convergence): boolean {
  return !isJob({ Mode }) && State !== "converged" && Reason !== "stopped" && Reason !== "held" && Running < Total;
}
