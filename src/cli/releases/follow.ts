// Prints a rollback that the leader carries out, and waits for its result.

import { escapeControls } from "../../base/index.ts";
import type { StackRelease, StackRollback } from "../../docker/index.ts";
import { snapshotTime } from "../../model/index.ts";
import type { CommandContext } from "../command.ts";
import { CliError } from "../errors.ts";
import { untilInterrupted } from "../interrupt.ts";
import type { Io } from "../io.ts";
import { ConvergencePoller } from "../progress/convergence.ts";
import { ProgressView } from "../progress/render.ts";
import { retryDuringOutage } from "../progress/wait.ts";
import { humanDuration } from "../words.ts";
import { readStackHistory } from "./path.ts";
import { serviceText, siteLines } from "./state.ts";

const pollMs = 500;
const interruptedCode = 130;
/** The default timeout for a rollback. */
const rollbackWaitMaxMs = 60 * 60_000;

export interface FollowOptions {
  readonly stack: string;
  readonly isQuiet: boolean;
  readonly timeoutMs?: number | undefined;
}

export function printRollback(stack: string, { To, Release, Steps, Warnings }: StackRollback, io: Io): void {
  const title = Release ? `Rolling ${stack} back to release ${To}:` : `A rollback of ${stack} to release ${To} would:`;
  io.stdout.write(`${Steps.length > 0 ? title : `A rollback of ${stack} to release ${To} changes nothing`}\n`);
  for (const { Action, Kind, Name, Changes } of Steps)
    io.stdout.write(`  ${Action} ${Kind} ${Name}${Changes.length > 0 ? ` (${Changes.join(", ")})` : ""}\n`);
  for (const [time, steps] of Map.groupBy(Steps, ({ Time }) => Time)) {
    if (time === undefined) continue;
    const since = `${snapshotTime(Date.parse(time))} (${humanDuration(io.now() - Date.parse(time)).toLowerCase()} ago)`;
    io.stdout.write(`  discard the writes to ${steps.map(({ Name }) => Name).join(", ")} since ${since}\n`);
  }
  for (const warning of Warnings) io.stderr.write(`WARNING: ${escapeControls(warning)}\n`);
}

/** @throws CliError unless the rollback converges */
export async function followRollback(
  rollback: StackRollback,
  options: FollowOptions,
  context: CommandContext,
): Promise<void> {
  const { stack } = options;
  const release = await untilInterrupted(context.io, (signal) => lastState(rollback, options, context, signal));
  if (release?.Result === "converged") return;
  if (release === undefined || release.Result === "deploying") {
    const text = `the rollback of ${stack} continues in the background: 'skep stack history ${stack}' shows its result`;
    throw new CliError(text, release ? 1 : interruptedCode);
  }
  throw new CliError(`the rollback of ${stack} failed: ${escapeControls(release.Error ?? release.Result)}`);
}

async function lastState(
  { To, Release }: StackRollback,
  { stack, isQuiet, timeoutMs = rollbackWaitMaxMs }: FollowOptions,
  context: CommandContext,
  signal: AbortSignal,
): Promise<StackRelease> {
  const { io } = context;
  const client = context.client.until(signal);
  const view = new ProgressView({ ...io.stdout, isTerminal: false, ...(isQuiet && { write: () => undefined }) });
  const poller = new ConvergencePoller({ stack }, context);
  const poll = async () => [await readStackHistory(stack, client), await poller.poll(signal)] as const;
  for (const endMs = io.monotonic() + timeoutMs; ; await io.sleep(pollMs, signal)) {
    const [{ Releases, Services }, convergences] = await retryDuringOutage(poll, io, signal);
    const release = Releases.find((each) => each.Number === Release);
    if (release === undefined) throw new CliError(`stack ${stack} was removed during the rollback`);
    const lines = Services.filter(({ Name }) => release.Changed.includes(Name)).map((service) => {
      const convergence = convergences.get(service.ID);
      return `${service.Name}: ${serviceText(service, convergence, "waiting for a task")}${convergence?.Error ? ` (${escapeControls(convergence.Error)})` : ""}`;
    });
    if (release.Result === "converged") {
      for (const line of siteLines(convergences)) view.note(line);
      const isStopped = Services.some(({ ID, RunsOnce }) => !RunsOnce && convergences.get(ID)?.Reason === "stopped");
      view.note(
        `Stack ${stack} ${isStopped ? "stays stopped" : "converged"}: release ${Release} is the rollback to ${To}`,
      );
    } else view.show([], [], lines);
    if (release.Result !== "deploying" || io.monotonic() >= endMs) return release;
  }
}
