// Waits after a change of a service, and prints the leader's convergence statuses in Docker's words until the service
// has converged or failed. After Ctrl-C the change continues by itself.

import { escapeControls } from "../../base/index.ts";
import { type Convergence, isJob, stallLimitMs } from "../../docker/index.ts";
import type { CommandContext } from "../command.ts";
import { CliError, ConnectionError, DaemonError } from "../errors.ts";
import { failureText } from "../explain/explain-text.ts";
import { untilInterrupted } from "../interrupt.ts";
import type { Io } from "../io.ts";
import { humanDuration } from "../words.ts";
import { ConvergencePoller } from "./convergence.ts";
import { readExplanation } from "./failure.ts";
import { fullHints } from "./hint-styles.ts";
import { HintWatcher } from "./hints.ts";
import { ProgressView } from "./render.ts";
import { waitForSites } from "./sites.ts";
import { printHints, warningPrinter } from "./warnings.ts";

interface WaitOptions {
  readonly id: string;
  /** The service's name as the user typed it, for the last line. */
  readonly name: string;
  readonly quiet: boolean;
  /** Absent: a rollback is no surprise. Otherwise its cause is printed. */
  readonly onRollback?: "explain" | "fail";
  /** The caller prints the URLs of the service's sites. */
  readonly holdsUrls?: boolean;
}

const backgroundNotice = "Operation continuing in background.";
const interruptNotice = "Press Ctrl-C to stop waiting. The operation continues in the background.\n";
export const pollMs = 200;
/** The pause between the polls of a wait that usually ends soon. After 0.4 s, it adds at most 5% to the wait. */
export const shortPollMs = (waitedMs: number): number => Math.min(pollMs, Math.max(20, Math.round(waitedMs / 20)));
/** While managers elect a leader, no poll succeeds. After this time the wait has failed. */
const outageMaxMs = 30_000;

/** Returns the exit code. @throws CliError when the service has failed or is stalled, or the daemon stays away */
export async function waitOnService(
  { id, name, quiet, onRollback, holdsUrls }: WaitOptions,
  { client, io }: CommandContext,
): Promise<number> {
  const view = new ProgressView(quiet ? { ...io.stdout, write: () => undefined } : io.stdout);
  const hints = new HintWatcher(fullHints(io, interruptNotice), view, { client, io });
  const explainFailure = async (signal: AbortSignal): Promise<void> => {
    const explanation = await readExplanation(id, true, { client, io }, signal);
    view.leave();
    if (explanation) io.stderr.write(failureText(explanation));
  };
  const poller = new ConvergencePoller({ service: id }, { client, io });
  const warn = warningPrinter(view, io);
  const onOutage = (error: Error): void => view.note(`waiting: ${error.message}`);
  const lastConvergence = async (signal: AbortSignal): Promise<Convergence> => {
    for (let before: Convergence | undefined; ; await io.sleep(pollMs, signal)) {
      const [now] = (await retryDuringOutage(() => poller.poll(signal), io, signal, onOutage)).values();
      if (now === undefined) throw new CliError(`no such service: ${name}`);
      warn(now);
      const isOver = report(view, name, now, before);
      const failure = failureOf(name, now, isOver);
      if (failure !== undefined) {
        if (now.State !== "waiting") await explainFailure(signal);
        throw new CliError(failure);
      }
      // The leader may still count a failure at the very end of the monitor time.
      const mayStillFail = onRollback === "fail" && now.Update?.State === "updating" && !now.Update.Canary;
      if (isOver && !mayStillFail) return now;
      before = now;
      await hints.observe(name, now, signal);
    }
  };
  const isOver = await untilInterrupted(io, async (signal) => {
    const convergence = await lastConvergence(signal);
    printHints(convergence, view, io);
    if (onRollback === undefined || !convergence.Update?.State?.startsWith("rollback")) {
      const poll = async () => [...(await retryDuringOutage(() => poller.poll(signal), io, signal)).values()];
      await waitForSites({ convergences: [convergence], poll, holdsUrls, view, io, signal });
      return true;
    }
    await explainFailure(signal);
    if (onRollback === "fail") throw new CliError(`the update of service ${name} was rolled back`);
    return true;
  });
  if (!isOver) view.note(`${backgroundNotice}\nUse \`skep service ps ${name}\` to check progress.`);
  return 0;
}

/**
 * Prints a convergence status, and returns whether the wait is over. As in Docker, the end of an update ends the wait,
 * too.
 */
function report(view: ProgressView, name: string, now: Convergence, before: Convergence | undefined): boolean {
  const { State: update = "", Message = "" } = now.Update ?? {};
  const isRollback = update.startsWith("rollback");
  // The monitor time is Docker's countdown, during which the new tasks must keep running.
  const wasVerifying = before?.MonitorLeftMs !== undefined;
  // Nothing is printed for these, because `failureOf` turns each into an error.
  if (["held", "port-closed", "slow-start", "update-paused"].includes(now.Reason ?? "")) return false;
  if (now.Reason === "stopped") {
    view.note(`Service ${name} stays stopped until 'skep stack start'`);
    return true;
  }
  // A canary update pauses once its first tasks run, and waits to be promoted. That ends the wait.
  if (now.Update?.Canary) {
    const { Running, Wanted } = now.Update.Canary;
    view.show([`canaries: ${Running} out of ${Wanted} running`], [], [Message]);
    return update === "paused";
  }
  // An update also completes if it tolerates failures, but its tasks must still run.
  const hadFailures = Boolean(now.Update?.Failed) || now.Reason === "restarting";
  const mayBeUnstable = now.State === "verifying" && hadFailures;
  const isFailing = now.Error !== undefined || mayBeUnstable;
  const mustKeepWatching = wasVerifying || (isFailing && !isRollback);
  const isUpdateOver = update.endsWith("completed") && !mustKeepWatching;
  const hasRollbackBegun = update === "rollback_started" && before?.Update?.State !== update;
  const hasRollbackEnded = isRollback && isUpdateOver;
  if (hasRollbackBegun || hasRollbackEnded) view.note(`rollback: ${Message}`);
  if (isUpdateOver) return true;
  const show = (...notes: readonly string[]): void => view.show(summary(now, isRollback), now.Tasks, notes);
  if (now.MonitorLeftMs) {
    view.show(summary(now, isRollback), now.Tasks, [], Math.ceil(now.MonitorLeftMs / 1000));
    return false;
  }
  if (now.MonitorLeftMs === 0 || now.State === "converged") {
    const rollback = update === "rollback_completed" ? [`rollback: ${Message}`] : [];
    show(...rollback, isJob(now) ? "job complete" : `verify: Service ${name} ${now.Outcome ?? "converged"}`);
    return true;
  }
  show(...(wasVerifying ? ["verify: Detected task failure"] : []));
  return false;
}

/** Why the wait ends with an error. Undefined: it has succeeded, or continues. */
function failureOf(name: string, now: Convergence, isOver: boolean): string | undefined {
  if (isOver) return undefined;
  const { State, Reason, Update, IdleMs } = now;
  const error = escapeControls(now.Error ?? "");
  if (Reason === "port-closed" || Reason === "slow-start")
    return `service ${name} has not converged: ${error}\n${backgroundNotice}`;
  if (Reason === "held")
    return `service ${name} is held by the migration from Docker Swarm: run 'skep move start' to start it in Skep`;
  if (Reason === "update-paused")
    return `service ${Update?.State?.startsWith("rollback") ? "rollback" : "update"} paused: ${Update?.Message ?? ""}`;
  if (State === "failed" && !Update?.Canary)
    return `service ${name} has failed, and its restart policy allows no more restarts: ${error}`;
  const advice = `${backgroundNotice}\nUse \`skep service explain ${name}\` to see why.`;
  if (now.CrashLoop)
    return `service ${name} has not converged, because its tasks keep failing${error ? `: ${error}` : "."}\n${advice}`;
  if (State !== "stalled" || IdleMs < stallLimitMs) return undefined;
  return `service ${name} has not converged, and has made no progress for ${humanDuration(IdleMs)}.\n${advice}`;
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
  io: Io,
  signal?: AbortSignal,
  onOutage?: (error: Error) => void,
): Promise<T> {
  for (let sinceMs: number | undefined; ; await io.sleep(pollMs, signal)) {
    try {
      return await read();
    } catch (error) {
      if (!isTemporary(error)) throw error;
      if (sinceMs === undefined) onOutage?.(error);
      sinceMs ??= io.monotonic();
      if (io.monotonic() - sinceMs > outageMaxMs) throw error;
    }
  }
}

/** Whether the daemon may be restarting, or the managers may have no leader. */
export function isTemporary(error: unknown): error is CliError {
  if (error instanceof DaemonError) return error.status === 500 || error.status === 503;
  return error instanceof ConnectionError;
}
