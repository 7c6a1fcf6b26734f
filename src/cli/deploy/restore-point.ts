// Saves the data that a deploy may migrate, before its first change. The leader chooses the volumes and does the work.

import { escapeControls, listSome } from "../../base/index.ts";
import { isJob, type RestorePointInfo, type RestorePointPlan, type RestorePointRequest } from "../../docker/index.ts";
import { type Client, unlessNotFound } from "../client.ts";
import type { CommandContext } from "../command.ts";
import { CliError, ignoreCliError } from "../errors.ts";
import { untilInterrupted } from "../interrupt.ts";
import { warn } from "../io.ts";
import { retryDuringOutage } from "../progress/wait.ts";
import { readStackHistory, stackPath } from "../releases/path.ts";
import { withSlowNotice } from "../slow-notice.ts";
import { type ProjectPlan, serviceOperations } from "./decide/operations.ts";

const pollMs = 100;
/** @limit Stacks: time that a deploy without a timeout waits for its restore point */
const waitMaxMs = 60 * 60_000;
const namedMax = 5;
const interruptedCode = 130;

/** `built`: the services whose image a dry run has not built. */
export function sentServicesOf(plan: ProjectPlan, built: ReadonlySet<string> = new Set()): RestorePointRequest {
  const Sent = serviceOperations(plan).flatMap((operation) => {
    const { name, action, goal, spec, present, request, movedTags = [] } = operation;
    const { Changes } = operation.plan;
    const isNew = action === "create" || action === "replace" || built.has(name);
    const NewImage = isNew || movedTags.length > 0 || Changes.some(({ Field }) => Field.endsWith(".Image"));
    const mayMigrate = NewImage || isJob(spec) || present?.ServiceStatus?.RunningTasks === 0;
    if (!mayMigrate || goal === "one-off" || (action === "keep" && !isNew)) return [];
    const { Image, Command, Args, Env, Mounts, Labels } = spec.TaskTemplate.ContainerSpec ?? {};
    const TaskTemplate = { ContainerSpec: { Image, Command, Args, Env, Mounts, Labels } };
    const Spec = { Name: name, Labels: spec.Labels, Mode: spec.Mode, TaskTemplate } as typeof spec;
    // The final spec has new content of a secret, a config or a file, which the changes do not show.
    return { Spec, NewImage, Changed: NewImage || Changes.length > 0 || request.FinalSpec !== undefined };
  });
  return Sent.length > 0 ? { Sent } : {};
}

/** The volumes that the deploy would save. */
export async function plannedPoint(plan: ProjectPlan, built: ReadonlySet<string>, client: Client) {
  const body = sentServicesOf(plan, built);
  if (body.Sent === undefined) return [];
  const request = client.post<RestorePointPlan>(stackPath(plan.name, "restore-point-plan"), { body });
  // An older leader has no such route, and takes no points. @compat 0.10
  return (await unlessNotFound(request))?.Volumes ?? [];
}

/** Waits until each volume has a consistent copy. The uploads go on beside the deploy. */
export async function awaitPoint(
  stack: string,
  release: number,
  timeoutMs: number | undefined,
  context: CommandContext,
) {
  const { client, io } = context;
  // @compat 0.10
  if (release === 0) return warn(["no restore point is taken until all managers are upgraded"], io);
  const endMs = io.monotonic() + (timeoutMs ?? waitMaxMs);
  const wait = async (signal: AbortSignal): Promise<readonly RestorePointInfo[]> => {
    for (; ; await io.sleep(pollMs, signal)) {
      const points = await retryDuringOutage(() => pointsOf(stack, release, client.until(signal)), io, signal);
      const { Volume, Error: error } = points.find(({ State }) => State === "failed") ?? {};
      const taking = points.filter(({ State }) => State === "taking");
      if (error) throw failure(stack, `${Volume}: ${escapeControls(error)}`);
      if (taking.length === 0) return points;
      if (io.monotonic() >= endMs) throw failure(stack, `timed out waiting for the copy of ${namesOf(taking)}`);
    }
  };
  const what = `the restore point of ${stack}`;
  const points = await withSlowNotice(what, untilInterrupted(io, wait), io);
  if (points === undefined) throw new CliError(`the deploy of ${stack} was interrupted`, interruptedCode);
  io.stdout.write(`Took a restore point of ${namesOf(points)}\n`);
}

/** Warns of a point whose upload has failed since the deploy went on. */
export async function warnOfLostPoint(stack: string, release: number, { client, io }: CommandContext): Promise<void> {
  const points = (await pointsOf(stack, release, client).catch(ignoreCliError)) ?? [];
  warn(
    points.flatMap((each) => (each.Error ? `the restore point of ${each.Volume} was lost: ${each.Error}` : [])),
    io,
  );
}

async function pointsOf(stack: string, release: number, client: Client): Promise<readonly RestorePointInfo[]> {
  const { Releases } = await readStackHistory(stack, client);
  const points = Releases.find(({ Number }) => Number === release)?.RestorePoints;
  if (points) return points;
  throw new CliError(`stack ${stack} was removed during the deploy`);
}

const namesOf = (points: readonly RestorePointInfo[]): string =>
  listSome(
    points.map(({ Volume }) => Volume),
    namedMax,
  );

function failure(stack: string, reason: string): CliError {
  return new CliError(
    `the deploy of ${stack} stopped before its first change, because no restore point could be taken: ${reason}\n` +
      "To deploy without one, add --no-restore-point",
  );
}
