// Makes a deploy a release: locks the stack, reports the result, and deals with a failure. Every refusal is recorded, so
// that `deploy || rollback` ends on the last good release.

import { dirname } from "node:path";
import { type DeployStartResponse, mountsOf, type StackLockRequest, type StackRollback } from "../../docker/index.ts";
import { releasedDependenciesMax, releasedServicesMax } from "../../model/index.ts";
import type { CommandContext } from "../command.ts";
import { CliError, hasCode, ignoreCliError } from "../errors.ts";
import { warn } from "../io.ts";
import { ConvergencePoller } from "../progress/convergence.ts";
import { DeployFailure } from "../progress/failure.ts";
import { isTemporary } from "../progress/wait.ts";
import { type FollowOptions, followRollback, printRollback } from "../releases/follow.ts";
import { StackLock } from "../releases/lock.ts";
import { requireManualCommit } from "../releases/manual.ts";
import { readStackHistory, stackPath } from "../releases/path.ts";
import { findCommit } from "../releases/source.ts";
import { readState } from "../releases/state.ts";
import { whenUnlocked } from "../releases/when-unlocked.ts";
import type { Applied } from "./apply/apply.ts";
import { uncheckedImagesError } from "./decide/images.ts";
import { changesServices, operationsOf, type ProjectPlan, serviceOperations } from "./decide/operations.ts";
import { filePathsOf } from "./prepare/mounts/path-presence.ts";
import type { ReadStack } from "./read/files.ts";
import type { DeployRequest } from "./request.ts";
import { watchPoint } from "./restore-point.ts";

interface Phases {
  /** Changes no service. */
  plan(): Promise<ProjectPlan>;
  /** The writes of `locked` carry the lock. */
  apply(
    plan: ProjectPlan,
    locked: CommandContext,
    lock: StackLock,
    beforeResult: () => Promise<void>,
  ): Promise<Applied>;
}

interface ReleaseOptions extends FollowOptions {
  readonly rollsBack: boolean;
}

const interruptedCode = 130;

export async function asRelease(file: ReadStack, request: DeployRequest, phases: Phases, context: CommandContext) {
  const { io } = context;
  const body = { ...(await lockRequestOf(request, context)), Declared: declarationOf(file) };
  const lock = await StackLock.take(file.name, body, request.timeoutMs, context);
  try {
    await requireManualCommit(file.name, lock.answer, dirname(request.file ?? "."), io);
    const plan = await lock
      .freeOnSignal(() => phases.plan())
      .catch(async (error: unknown) => {
        lock.noteFailure(error);
        if (isRefusal(error, request)) await lock.release("failed");
        throw error;
      });
    const announced = await announce(plan, lock, request, context);
    const reportPoint = await watchPoint(file.name, announced, context);
    const options = {
      stack: file.name,
      isQuiet: request.isQuiet,
      rollsBack: request.flags["rollback-on-failure"] === true,
    };
    const applied = await phases
      .apply(plan, { client: lock.client, io }, lock, reportPoint)
      .catch(async (error: unknown) => {
        throw error instanceof CliError ? await afterFailure(error, lock, options, context) : error;
      });
    // Nothing has changed, but the command will fail because a registry could not confirm an image. That says nothing
    // about the release, so `finally` frees the lock as aborted.
    if (!announced && uncheckedImagesError(serviceOperations(plan)) !== undefined) return { plan, applied };
    // `after` is set for a service of the file that the command has left alone. The release may then have services that
    // nobody has watched, so it gets no result from here.
    const isWhole = operationsOf(plan, "leave service").every(({ after }) => after === undefined);
    await lock.release(applied.hasConverged && isWhole ? "converged" : undefined, keptFilesOf(plan, request));
    return { plan, applied };
  } catch (error) {
    lock.noteFailure(error);
    throw error;
  } finally {
    // Every successful deploy has freed the stack by now.
    await lock.abort();
  }
}

/** Reads the file of a deploy. If that fails, the stack that `read` has named gets a failed release. */
export async function readForRelease<T>(
  request: DeployRequest,
  read: (onName: (name: string) => void) => Promise<T>,
  context: CommandContext,
): Promise<T> {
  let stack: string | undefined;
  try {
    return await read((name) => (stack = name));
  } catch (error) {
    if (stack === undefined || !isRefusal(error, request)) throw error;
    // The user wants to see the error, so this waits for no other deploy.
    const lock = await StackLock.take(stack, await lockRequestOf(request, context), 0, context).catch(ignoreCliError);
    await lock?.release("failed");
    throw error;
  }
}

/**
 * Whether the error counts as a failed release. Ctrl-C and a lost connection do not, nor does a one-off command or a
 * dry run.
 */
function isRefusal(error: unknown, { command, isDryRun }: DeployRequest): boolean {
  const isVerdict = !isTemporary(error) && error instanceof CliError && error.exitCode !== interruptedCode;
  return isVerdict && command !== "run" && !isDryRun;
}

async function lockRequestOf(request: DeployRequest, { io }: CommandContext): Promise<StackLockRequest> {
  const { command, targets, file, flags } = request;
  const { message = "", auto, expires } = flags;
  return {
    ...(await findCommit(dirname(file ?? "."), io)),
    Message: message,
    ...((targets.length > 0 || flags["no-recreate"]) && { Partial: true }),
    ...(command === "run" && { Run: true }),
    ...(io.env["HOSTNAME"] && { Hostname: io.env["HOSTNAME"] }),
    ...(auto !== undefined && { Auto: auto }),
    ...(expires !== undefined && { ExpiresIn: expires }),
  };
}

/** What the project's record keeps of the file, for commands that have only the project's name. */
function declarationOf({
  outline: { services, volumes, externalObjects },
  projectPaths,
  writtenPaths,
  linkedPaths,
  source,
}: ReadStack) {
  const FilePaths = filePathsOf(projectPaths);
  return {
    Services: [...services].map(([Key, { name, dependencies, awaits, restartsWith }]) => ({
      Name: name,
      Key,
      DependsOn: dependencies,
      Awaits: awaits,
      RestartsWith: restartsWith,
    })),
    Volumes: volumes.map(({ name, isExternal }) => ({ Name: name, External: isExternal })),
    ExternalObjects: externalObjects,
    ...(projectPaths.size > 0 && { Paths: [...projectPaths.keys()] }),
    ...(writtenPaths.size > 0 && { WrittenPaths: [...writtenPaths.keys()] }),
    ...(FilePaths.length > 0 && { FilePaths }),
    ...(linkedPaths.length > 0 && { LinkedPaths: linkedPaths.map((Paths) => ({ Paths })) }),
    ...(source && { Source: source }),
  };
}

/**
 * Tells the leader what the deploy will send, so that it can evaluate the release without this process. Resolves with
 * undefined if there is nothing to tell.
 */
async function announce(
  plan: ProjectPlan,
  lock: StackLock,
  { flags }: DeployRequest,
  { io }: CommandContext,
): Promise<DeployStartResponse | undefined> {
  const rotates = operationsOf(plan, "payload").some(({ action }) => action === "rotate");
  // `NeedsRelease`: the stack rejects automatic deploys until it gets a new release, even an unchanged one.
  if (!changesServices(plan) && !rotates && !lock.answer.NeedsRelease) return undefined;
  const left = operationsOf(plan, "leave service");
  const Services = [
    ...serviceOperations(plan).map(({ name, action, dependencies, movedTags }) => ({
      Name: name,
      After: dependencies.flatMap(({ service, isRequired }) => (isRequired ? service : [])),
      Pending: action !== "keep",
      ...(movedTags?.[0] && { MovedTag: true }),
    })),
    ...left.flatMap(({ name, after }) => (after ? { Name: name, After: after, Pending: false } : [])),
  ];
  if (Services.flatMap(({ After }) => After).length > releasedDependenciesMax)
    warn([`a rollback to this release will follow only ${releasedDependenciesMax} of the stack's dependencies`], io);
  if (serviceOperations(plan).length + left.length + operationsOf(plan, "remove service").length > releasedServicesMax)
    warn(
      [`no release is recorded in the history, because the stack has more than ${releasedServicesMax} services`],
      io,
    );
  else
    return lock.announce({
      Services,
      ...(flags["no-restore-point"] && { NoRestorePoint: true }),
    });
  return {};
}

/**
 * By directory: the version of the project files that the deployed services had already, and keep. The leader needs to
 * know, because another service may have sent other files to the same directory since.
 */
function keptFilesOf(plan: ProjectPlan, { command, flags }: DeployRequest): Readonly<Record<string, string>> {
  if (command === "run" || flags["no-recreate"]) return {};
  const mounts = serviceOperations(plan).flatMap(({ role, spec, present }) => {
    const before = role === "deploy" && present ? mountsOf(present.Spec) : [];
    return mountsOf(spec).filter(({ Source, Files }) =>
      before.some((each) => each.Source === Source && each.Files === Files),
    );
  });
  return Object.fromEntries(mounts.flatMap(({ Source, Files }) => (Source && Files ? [[Source, Files]] : [])));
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
  // The next step is a fix for the cause, or else the command for a rollback, or else why there is none.
  const step = steps?.fix ?? state.wayBack ?? [state.standing ?? [], steps?.otherwise ?? []].flat().join(" ");
  return new CliError(
    [...lines, ...state.lines, step, state.withData].filter(Boolean).join("\n"),
    error.exitCode,
    error,
  );
}

/** Hands the lock over to a rollback, so that no other deploy comes between. The leader knows what to undo. */
async function rollBack(
  lock: StackLock,
  { stack, isQuiet }: ReleaseOptions,
  context: CommandContext,
): Promise<readonly string[]> {
  const { Releases, Services } = await readStackHistory(stack, context.client);
  const [newest, previous] = Releases;
  if (previous === undefined || newest?.Result === "converged") return [];
  const convergences = await new ConvergencePoller({ stack }, context).poll();
  const starting = Services.find(({ ID }) => convergences.get(ID)?.StartsWithData);
  if (starting)
    throw new CliError(
      `nothing was rolled back, because ${starting.Name} is still starting and may be migrating its data`,
    );
  const body = { Message: `release ${newest?.Number} failed` };
  const request = () => lock.client.post<StackRollback>(stackPath(stack, "rollback"), { body });
  const started = await whenUnlocked(stack, request, undefined, context.io);
  lock.forget();
  printRollback(stack, started, context.io);
  if (started.Release === undefined) return [];
  await followRollback(started, { stack, isQuiet }, context);
  return [`Release ${started.Release} has rolled the stack back to release ${started.To}.`];
}
