// Waits after a change of a service, and prints the leader's verdicts in Docker's words until the service has converged
// or failed. After Ctrl-C the change continues by itself.

import { type Convergence, stallLimitMs } from "../../docker/index.js";
import type { CommandContext } from "../command.js";
import { CliError, ConnectionError, DaemonError } from "../errors.js";
import { untilInterrupted } from "../interrupt.js";
import { humanDuration } from "../words.js";
import type { World } from "../world.js";
import { ConvergencePoller } from "./convergence.js";
import { Explainer } from "./explainer.js";
import { ProgressView } from "./render.js";
import { warningPrinter } from "./warnings.js";

interface WaitOptions {
  readonly id: string;
  /** The service's name as the user typed it, for the last line. */
  readonly name: string;
  readonly quiet: boolean;
}

const backgroundNotice = "Operation continuing in background.";
export const pollMs = 200;
/**
 * While managers elect a leader, no poll succeeds. After this time the wait has failed.
 * @limit Requests: waiting for a service without a manager
 */
const outageMaxMs = 30_000;

/** Returns the exit code. @throws CliError when the service has failed or is stalled, or the daemon stays away */
export async function waitOnService(
  { id, name, quiet }: WaitOptions,
  { client, world }: CommandContext,
): Promise<number> {
  const view = new ProgressView(quiet ? { ...world.stdout, write: () => undefined } : world.stdout);
  const explainer = new Explainer(id, { client, world, view });
  const poller = new ConvergencePoller({ service: id }, { client, world });
  const warn = warningPrinter(view, world);
  const onOutage = (error: Error): void => view.note(`waiting: ${error.message}`);
  const isOver = await untilInterrupted(world, async (signal) => {
    for (let before: Convergence | undefined; ; await world.sleep(pollMs, signal)) {
      const [now] = (await retryDuringOutage(() => poller.poll(signal), world, signal, onOutage)).values();
      if (now === undefined) throw new CliError(`no such service: ${name}`);
      warn(now);
      if (report(view, name, now, before)) return true;
      before = now;
      if (now.MonitorLeftMs === undefined) await explainer.explain(now.IdleMs, signal);
      if (now.State !== "stalled" || now.IdleMs < stallLimitMs) continue;
      const stalled = `service ${name} has not converged, and has made no progress for ${humanDuration(now.IdleMs)}.`;
      throw new CliError(`${stalled}\n${backgroundNotice}\nUse \`skep service explain ${name}\` to see why.`);
    }
  });
  if (!isOver) view.note(`${backgroundNotice}\nUse \`skep service ps ${name}\` to check progress.`);
  return 0;
}

/** Prints a verdict, and returns whether the wait is over. As in Docker, the end of an update ends the wait, too. */
function report(view: ProgressView, name: string, now: Convergence, before: Convergence | undefined): boolean {
  const { State: update = "", Message = "" } = now.Update ?? {};
  const isRollback = update.startsWith("rollback");
  const wasVerifying = before?.MonitorLeftMs !== undefined;
  if (now.Reason === "held") throw new CliError(`service ${name} is held: 'skep move start' releases it`);
  if (now.Reason === "update-paused")
    throw new CliError(`service ${isRollback ? "rollback" : "update"} paused: ${Message}`);
  if (now.Update?.Canary) {
    const { Running, Wanted } = now.Update.Canary;
    view.show([`canaries: ${Running} out of ${Wanted} running`], [], [Message]);
    return update === "paused";
  }
  const isUpdateOver = update.endsWith("completed") && !wasVerifying;
  if (isRollback && (isUpdateOver || (update === "rollback_started" && before?.Update?.State !== update)))
    view.note(`rollback: ${Message}`);
  if (isUpdateOver) return true;
  const show = (...notes: readonly string[]): void => view.show(summary(now, isRollback), now.Tasks, notes);
  if (now.MonitorLeftMs) {
    view.show(summary(now, isRollback), now.Tasks, [], Math.ceil(now.MonitorLeftMs / 1000));
    return false;
  }
  if (now.MonitorLeftMs === 0 || now.State === "converged") {
    const rollback = update === "rollback_completed" ? [`rollback: ${Message}`] : [];
    const isJob = now.Mode.ReplicatedJob ?? now.Mode.GlobalJob;
    show(...rollback, isJob ? "job complete" : `verify: Service ${name} ${now.Outcome ?? "converged"}`);
    return true;
  }
  show(...(wasVerifying ? ["verify: Detected task failure"] : []));
  if (now.State !== "failed") return false;
  throw new CliError(`service ${name} has failed, and its restart policy starts no more tasks: ${now.Error ?? ""}`);
}

function summary({ Mode, Done, Total, Running }: Convergence, isRollback: boolean): readonly string[] {
  const job = `job progress: ${Done} out of ${Total} complete`;
  if (Mode.GlobalJob) return [job];
  const concurrent = Math.min(Mode.ReplicatedJob?.MaxConcurrent ?? 1, Total - Done);
  if (Mode.ReplicatedJob) return [job, `active tasks: ${Running} out of ${concurrent} tasks`];
  const counts = Mode.Global && Total === 0 ? "waiting for new tasks" : `${Done} out of ${Total} tasks`;
  return [`overall progress: ${isRollback ? "rolling back update: " : ""}${counts}`];
}

/** Repeats a read while the daemon restarts or the managers elect a leader. `onOutage` gets the first failure. */
export async function retryDuringOutage<T>(
  read: () => Promise<T>,
  world: World,
  signal?: AbortSignal,
  onOutage?: (error: Error) => void,
): Promise<T> {
  for (let sinceMs: number | undefined; ; await world.sleep(pollMs, signal)) {
    try {
      return await read();
    } catch (error) {
      if (!isTemporary(error)) throw error;
      if (sinceMs === undefined) onOutage?.(error);
      sinceMs ??= world.monotonic();
      if (world.monotonic() - sinceMs > outageMaxMs) throw error;
    }
  }
}

/** Whether the daemon may be restarting, or the managers may have no leader. */
export function isTemporary(error: unknown): error is CliError {
  if (error instanceof DaemonError) return error.status === 500 || error.status === 503;
  return error instanceof ConnectionError;
}
