// The changes that a dashboard offers. Each change is planned first, and the planned request is sent after a
// confirmation.

import { isDeepStrictEqual } from "node:util";
import { type DrainPlan, isJob, type Node, type Plan, type Service } from "../../docker/index.ts";
import { type Client, segment } from "../client.ts";
import { plain } from "../colour.ts";
import type { CommandContext } from "../command.ts";
import { readHistory } from "../commands/jobs/history.ts";
import { scaledMode } from "../commands/service/scale.ts";
import type { UpdateValues } from "../commands/service/update-flags.ts";
import { sendUpdate, updateRequest } from "../commands/service/update-request.ts";
import { CliError, hasCode } from "../errors.ts";
import { nodePlanLines } from "../explain/node-plan.ts";
import { planText } from "../explain/plan-text.ts";
import { familiarImage } from "../registry/image-names.ts";

export const changeKinds = ["scale", "image", "restart", "rollback", "promote", "run", "drain", "activate"] as const;

export interface Change {
  readonly kind: (typeof changeKinds)[number];
  /** The id of the node for `drain` and `activate`, otherwise of the service. */
  readonly id: string;
  /** The replicas or the image, as the user typed them. */
  readonly value?: string;
}

export interface PreparedChange {
  readonly plan: readonly string[];
  /** Resolves with warnings. The daemon refuses the change if the spec changed after the plan. */
  readonly apply: () => Promise<readonly string[]>;
}

/** Changes nothing. Rejects with a CliError if the change would be refused. */
export async function prepareChange(change: Change, modules: CommandContext): Promise<PreparedChange> {
  const object = change.kind === "drain" || change.kind === "activate" ? "the node" : "the service";
  const explainStale = (error: unknown): never => {
    throw hasCode(error, "stale-version") ? changedError(object) : error;
  };
  const { plan, apply } = await prepare(change, modules).catch(explainStale);
  return { plan, apply: () => apply().catch(explainStale) };
}

function changedError(object: string): CliError {
  return new CliError(`${object} has changed since the plan was made, so nothing was applied: review a new plan`);
}

function prepare(change: Change, modules: CommandContext): Promise<PreparedChange> {
  switch (change.kind) {
    case "drain":
    case "activate":
      return prepareNode(change, modules.client);
    case "promote":
      return preparePromotion(change, modules.client);
    case "run":
      return prepareRun(change, modules);
    default:
      return prepareService(change, modules);
  }
}

async function preparePromotion({ id }: Change, client: Client): Promise<PreparedChange> {
  const service = await client.get<Service>(`/services/${segment(id)}`);
  const { Spec, UpdateStatus } = service;
  if (UpdateStatus?.Canary === undefined) throw new CliError(`service ${Spec.Name} has no canaries to promote`);
  const { Running, Wanted } = UpdateStatus.Canary;
  return {
    plan: [
      `  image   ${familiarImage(Spec.TaskTemplate.ContainerSpec?.Image ?? "")}`,
      `${Running} of ${Wanted} canaries are running. ` +
        "They would become regular replicas, and the update would replace the other tasks.",
    ],
    apply: () => postIfUnchanged(service, `/skep/v1/services/${service.ID}/promote`, client),
  };
}

/** A job without a schedule runs at each update. */
async function prepareRun({ id }: Change, modules: CommandContext): Promise<PreparedChange> {
  const { client } = modules;
  const service = await client.get<Service>(`/services/${segment(id)}`);
  const { Name, Mode, Labels } = service.Spec;
  if (!isJob({ Mode })) throw new CliError(`service ${Name} is not a job, so it has no runs`);
  if (Labels?.["skep.cron"] === undefined) return prepareService({ kind: "restart", id }, modules);
  const { LastRun } = await readHistory(service.ID, client);
  if (LastRun !== undefined && LastRun.EndedAt === undefined)
    throw new CliError(
      `run ${LastRun.Number} of ${Name} is still in progress: wait, or use 'skep job run --replace ${Name}'`,
    );
  return {
    plan: [
      `Run ${(LastRun?.Number ?? service.JobStatus?.JobIteration.Index ?? 0) + 1} would start now. The schedule would stay as it is.`,
    ],
    apply: () => postIfUnchanged(service, `/skep/v1/jobs/${service.ID}/run`, client),
  };
}

/** Posts unless the spec has changed. These routes take no version, so the dashboard compares the spec itself. */
async function postIfUnchanged({ ID, Spec }: Service, path: string, client: Client): Promise<readonly string[]> {
  if (!isDeepStrictEqual((await client.get<Service>(`/services/${ID}`)).Spec, Spec)) throw changedError("the service");
  await client.post(path);
  return [];
}

async function prepareService(change: Change, { client, io }: CommandContext): Promise<PreparedChange> {
  const { kind, id, value = "" } = change;
  // Warnings belong to the plan, because the dashboard may own the terminal.
  let warnings = "";
  const stderr = { ...io.stderr, write: (text: string | Uint8Array) => void (warnings += String(text)) };
  const request = await updateRequest(updateFlagsFor(change), id, { client, io: { ...io, stderr } });
  const { Mode } = request.spec;
  const spec = { ...request.spec, Mode: kind === "scale" ? scaledMode(Mode, replicasIn(value.trim())) : Mode };
  const { ID, Version } = request.service;
  const body = { Service: ID, Version: Version.Index, Rollback: kind === "rollback", Spec: spec };
  const plan = await client.post<Plan>("/skep/v1/services/plan", { body });
  const warning = warnings && `WARNING: ${warnings.replace(/\s+/g, " ")}`;
  return {
    plan: `${planText(plan, plain, [])}${warning}`.trimEnd().split("\n"),
    apply: async () => (await sendUpdate(client, { ...request, spec }, body.Rollback)).Warnings ?? [],
  };
}

function replicasIn(text: string): number {
  if (/^\d{1,15}$/.test(text)) return Number(text);
  throw new CliError(`invalid replicas value ${text || '""'}: enter a whole number, such as 3`);
}

function updateFlagsFor({ kind, value = "" }: Change): UpdateValues {
  if (kind === "restart") return { force: true };
  if (kind !== "image") return {};
  if (value.trim() === "") throw new CliError("no image specified: enter one, such as nginx:1.31");
  return { image: value.trim() };
}

async function prepareNode({ kind, id }: Change, client: Client): Promise<PreparedChange> {
  const { ID, Spec, Version } = await client.get<Node>(`/nodes/${segment(id)}`);
  const Availability = kind === "drain" ? "drain" : "active";
  const effects =
    kind === "drain"
      ? drainLines(await client.get<DrainPlan>(`/skep/v1/nodes/${ID}/drain-plan`))
      : ["The node would accept new tasks, pending tasks and tasks of global services. Running tasks would not move."];
  return {
    plan: [`  availability   ${Spec.Availability} → ${Availability}`, ...effects],
    async apply() {
      await client.post(`/nodes/${ID}/update`, { query: { version: Version.Index }, body: { ...Spec, Availability } });
      return [];
    },
  };
}

function drainLines(plan: DrainPlan): readonly string[] {
  return plan.Services.length === 0
    ? ["The node has no tasks, and no new tasks would be scheduled on it."]
    : nodePlanLines(plan);
}
