// Tells the user which data a deploy would save, or has saved. The leader chooses the volumes and does the work.

import { escapeControls, listSome } from "../../base/index.ts";
import {
  type DeployStartResponse,
  isJob,
  type RestorePointPlan,
  type RestorePointRequest,
} from "../../docker/index.ts";
import { type Client, unlessNotFound } from "../client.ts";
import type { CommandContext } from "../command.ts";
import { ignoreCliError } from "../errors.ts";
import { warn } from "../io.ts";
import { readStackHistory, stackPath } from "../releases/path.ts";
import { type ProjectPlan, serviceOperations } from "./decide/operations.ts";

const namedMax = 5;

/**
 * Describes the services that the deploy sends and that may migrate data, so that the leader can choose the volumes.
 * `built`: the services that a real deploy would build. A dry run has not, so they count as having a new image.
 */
function sentServicesOf(plan: ProjectPlan, built: ReadonlySet<string>): RestorePointRequest {
  const Sent = serviceOperations(plan).flatMap((operation) => {
    const { name, action, goal, spec, present, request, movedTags = [] } = operation;
    const { Changes } = operation.plan;
    const isNew = action === "create" || action === "replace" || built.has(name);
    const NewImage = isNew || movedTags.length > 0 || Changes.some(({ Field }) => Field.endsWith(".Image"));
    // A migration may run with a new image, in a job, or when a service without a running task starts.
    const mayMigrate = NewImage || isJob(spec) || present?.ServiceStatus?.RunningTasks === 0;
    // A one-off run gets no restore point, and neither does a service that the deploy leaves as it is.
    if (!mayMigrate || goal === "one-off" || (action === "keep" && !isNew)) return [];
    const { Image, Command, Args, Env, Mounts, Labels } = spec.TaskTemplate.ContainerSpec ?? {};
    const TaskTemplate = {
      ContainerSpec: { Image, Command, Args, Env, Mounts, Labels },
      Networks: spec.TaskTemplate.Networks,
    };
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

/** Call it before the deploy's first change. The function that it returns names the points that were taken since. */
export async function watchPoint(
  stack: string,
  started: DeployStartResponse | undefined,
  { client, io }: CommandContext,
): Promise<() => Promise<void>> {
  // @compat 0.10
  if (started?.TakesPoints === false) warn(["no restore point is taken until all managers are upgraded"], io);
  const readTaken = async () => {
    const history = started?.TakesPoints ? await readStackHistory(stack, client).catch(ignoreCliError) : undefined;
    return history?.Releases[0]?.RestorePoints?.filter(({ Time }) => Time) ?? [];
  };
  const earlier = new Set((await readTaken()).map(({ Time }) => Time));
  return async () => {
    const points = (await readTaken()).filter(({ Time }) => !earlier.has(Time));
    const names = points.flatMap(({ Volume, Error: error }) => (error ? [] : Volume));
    if (names.length > 0) io.stdout.write(`Took a restore point of ${listSome(names, namedMax)}\n`);
    const lost = points.filter(({ Error: error }) => error);
    warn(
      lost.map(({ Volume, Error: error = "" }) => `the restore point of ${Volume} was lost: ${escapeControls(error)}`),
      io,
    );
  };
}
