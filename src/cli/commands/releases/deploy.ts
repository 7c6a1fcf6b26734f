// Makes a deploy a release: locks the stack, reports the result, and deals with a failure.

import { dirname } from "node:path";
import type { StackRollback } from "../../../docker/index.js";
import type { CommandContext } from "../../command.js";
import { CliError, hasCode } from "../../errors.js";
import { ConvergencePoller } from "../../progress/convergence.js";
import { DeployFailure } from "../../progress/failure.js";
import { isTemporary } from "../../progress/wait.js";
import type { StackChanges } from "../stack/changes.js";
import { type FollowOptions, followRollback, printRollback } from "./follow.js";
import { StackLock } from "./lock.js";
import { requireManualCommit } from "./manual.js";
import { readStackHistory, stackPath } from "./path.js";
import { findCommit } from "./source.js";
import { readState } from "./state.js";
import { whenUnlocked } from "./when-unlocked.js";

/** A refusal that counts as a failed release, so that `stack rollback` stays at the release that runs. */
export class FailedRelease extends CliError {}

interface ReleaseOptions extends FollowOptions {
  /** The first Compose file, whose checkout gives the commit. */
  readonly file: string | undefined;
  readonly message: string | undefined;
  readonly auto: number | undefined;
  /** Nanoseconds. */
  readonly expires: number | undefined;
  readonly prunes: boolean;
  readonly isPartial?: boolean;
  readonly rollsBack: boolean;
}

interface DeployPhases<T> {
  /** Builds and plans, and changes no service. */
  prepare(context: CommandContext): Promise<T>;
  /** Resolves with whether it saw all services converge. `lost` aborts when the deploy no longer has the stack. */
  apply(prepared: T, context: CommandContext, lost?: AbortSignal): Promise<boolean>;
}

export async function deployAsRelease<T extends { readonly changes: StackChanges }>(
  options: ReleaseOptions,
  phases: DeployPhases<T>,
  context: CommandContext,
): Promise<T> {
  const { io } = context;
  const { auto, expires } = options;
  const directory = dirname(options.file ?? ".");
  const source = { ...(await findCommit(directory, io)), Message: options.message ?? "" };
  const body = {
    ...source,
    ...(options.isPartial && { Partial: true }),
    ...(auto !== undefined && { Auto: auto }),
    ...(expires !== undefined && { ExpiresIn: expires }),
  };
  const lock = await StackLock.take(options.stack, body, options.timeoutMs, context);
  if (lock === undefined)
    throw new CliError("stack deploy requires Skep 0.6 or newer on every manager. Nothing was changed.");
  try {
    await requireManualCommit(options.stack, lock.answer, directory, io);
    const prepared = await lock
      .freeOnSignal(() => phases.prepare(context))
      .catch(async (error: unknown) => {
        if (error instanceof FailedRelease) await lock.release("failed");
        throw error;
      });
    await lock.announce(prepared.changes, options.prunes);
    const hasConverged = await phases
      .apply(prepared, { client: lock.client, io }, lock.lost)
      .catch(async (error: unknown) => {
        throw error instanceof CliError ? await afterFailure(error, lock, options, context) : error;
      });
    await lock.release(hasConverged && !prepared.changes.unselected?.length ? "converged" : undefined);
    return prepared;
  } finally {
    // Every successful deploy has freed the stack by now.
    await lock.abort();
  }
}

/** Ends the release, and returns the error with the state of the stack and one next step. */
async function afterFailure(
  error: CliError,
  lock: StackLock,
  options: ReleaseOptions,
  context: CommandContext,
): Promise<CliError> {
  const steps = error instanceof DeployFailure ? error.steps : undefined;
  const lines = [error instanceof DeployFailure ? error.report : error.message];
  // Ctrl-C and a lost connection say nothing about the release.
  const hasFailed =
    error.exitCode === 1 && !lock.lost.aborted && !hasCode(error.cause ?? error, "lock-lost") && !isTemporary(error);
  try {
    if (hasFailed && options.rollsBack) lines.push(...(await rollBack(lock, options, context)));
  } catch (failure) {
    if (!(failure instanceof CliError)) throw failure;
    lines.push(`--rollback-on-failure: ${failure.message}`);
  }
  await (hasFailed ? lock.release("failed") : lock.abort());
  const state = await readState(options.stack, error.message, context);
  const step = steps?.fix ?? state.wayBack ?? [state.standing ?? [], steps?.otherwise ?? []].flat().join(" ");
  return new CliError([...lines, ...state.lines, step].filter(Boolean).join("\n"), error.exitCode, error);
}

/** Hands the lock over to a rollback, so that no other deploy comes between. */
async function rollBack(
  lock: StackLock,
  { stack, isQuiet }: ReleaseOptions,
  context: CommandContext,
): Promise<readonly string[]> {
  const { Releases, Services } = await readStackHistory(stack, context.client);
  const newest = Releases[0];
  const good = Releases.find(({ Result }) => Result === "converged");
  if (good === undefined || good === newest) return [];
  const convergences = await new ConvergencePoller({ stack }, context).poll();
  const starting = Services.find(({ ID }) => convergences.get(ID)?.StartsWithData);
  if (starting)
    throw new CliError(
      `nothing was rolled back, because ${starting.Name} is still starting and may be migrating its data`,
    );
  const body = { To: good.Number, Message: `release ${newest?.Number} failed` };
  const request = () => lock.client.post<StackRollback>(stackPath(stack, "rollback"), { body });
  const started = await whenUnlocked(stack, request, undefined, context.io);
  lock.forget();
  printRollback(stack, started, context.io);
  if (started.Release === undefined) return [];
  await followRollback(started, { stack, isQuiet }, context);
  return [`Release ${started.Release} has rolled the stack back to release ${started.To}.`];
}
