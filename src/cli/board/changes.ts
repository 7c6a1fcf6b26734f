// The changes that a board offers. Each change is planned first, and the planned request is sent after a confirmation.

import type { DrainPlan, Node, Plan } from "../../docker/index.js";
import { type Client, segment } from "../client.js";
import { plain } from "../colour.js";
import type { CommandContext } from "../command.js";
import { nodePlanLines } from "../commands/node/plan.js";
import { planText } from "../commands/service/plan-text.js";
import { parseReplicas, scaledMode } from "../commands/service/scale.js";
import type { UpdateValues } from "../commands/service/update-flags.js";
import { sendUpdate, updateRequest } from "../commands/service/update-request.js";
import { CliError } from "../errors.js";

export const changeKinds = ["scale", "image", "restart", "rollback", "drain", "activate"] as const;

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
  apply(): Promise<readonly string[]>;
}

/** Changes nothing. Rejects with a CliError if the change would be refused. */
export function prepareChange(change: Change, modules: CommandContext): Promise<PreparedChange> {
  const isOfNode = change.kind === "drain" || change.kind === "activate";
  return isOfNode ? prepareNode(change, modules.client) : prepareService(change, modules);
}

async function prepareService(change: Change, { client, world }: CommandContext): Promise<PreparedChange> {
  const { kind, id, value = "" } = change;
  // Warnings belong to the plan, because the board may own the terminal.
  let warnings = "";
  const stderr = { ...world.stderr, write: (text: string | Uint8Array) => void (warnings += String(text)) };
  const request = await updateRequest(updateFlagsFor(change), id, { client, world: { ...world, stderr } });
  const { Mode } = request.spec;
  const spec = { ...request.spec, Mode: kind === "scale" ? scaledMode(Mode, parseReplicas(value.trim())) : Mode };
  const { ID, Version } = request.service;
  const body = { Service: ID, Version: Version.Index, Rollback: kind === "rollback", Spec: spec };
  const plan = await client.post<Plan>("/skep/v1/services/plan", { body });
  const warning = warnings && `WARNING: ${warnings.replace(/\s+/g, " ")}`;
  return {
    plan: `${planText(plan, plain, [])}${warning}`.trimEnd().split("\n"),
    apply: async () => (await sendUpdate(client, { ...request, spec }, body.Rollback)).Warnings ?? [],
  };
}

function updateFlagsFor({ kind, value = "" }: Change): UpdateValues {
  if (kind === "restart") return { force: true };
  if (kind !== "image") return {};
  if (value.trim() === "") throw new CliError("the image is empty: name an image, such as nginx:1.29");
  return { image: value.trim() };
}

async function prepareNode({ kind, id }: Change, client: Client): Promise<PreparedChange> {
  const { ID, Spec, Version } = await client.get<Node>(`/nodes/${segment(id)}`);
  const Availability = kind === "drain" ? "drain" : "active";
  const effects =
    kind === "drain"
      ? drainLines(await client.get<DrainPlan>(`/skep/v1/nodes/${ID}/drain-plan`))
      : ["The node would take new tasks, waiting tasks and tasks of global services. Running tasks would not move."];
  return {
    plan: [`  availability   ${Spec.Availability} → ${Availability}`, ...effects],
    async apply() {
      await client.post(`/nodes/${ID}/update`, { query: { version: Version.Index }, body: { ...Spec, Availability } });
      return [];
    },
  };
}

function drainLines(plan: DrainPlan): readonly string[] {
  return plan.Services.length === 0 ? ["The node has no tasks, and would get none."] : nodePlanLines(plan);
}
