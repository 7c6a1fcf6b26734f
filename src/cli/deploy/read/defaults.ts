// Finds out whether a running stack has Compose's defaults, so that every later deploy keeps them.
import type { Defaults } from "../../../compose/index.ts";
import type { Service } from "../../../docker/index.ts";
import { defaultsLabel } from "../../../model/index.ts";
import type { Client } from "../../client.ts";
import { type ProjectRecord, readRecord } from "../record.ts";
import { listMembers } from "./members.ts";

/** The services' labels decide. After `down` no service is left, so the managers' `record` of the project decides. */
export function defaultsOf(services: readonly Service[], record?: ProjectRecord): Defaults {
  const hasLabel = services.some(({ Spec }) => Spec.Labels?.[defaultsLabel] === "compose");
  return hasLabel || (services.length === 0 && record?.hadDefaults) ? "compose" : "swarm";
}

/** Errors in the file come before those of the swarm, so a failed request is left to the deploy's own check. */
export async function deployedDefaults(stack: string, client: Client): Promise<Defaults> {
  try {
    const members = await listMembers(stack, client);
    return defaultsOf(members, members.length === 0 ? await readRecord(stack, client) : undefined);
  } catch {
    return "swarm";
  }
}

/**
 * Only an `up` of the whole project changes the defaults of an existing stack, because it shows the user what that
 * changes. A command for single services keeps them.
 */
export async function defaultsForPart(project: string, client: Client): Promise<Defaults> {
  const members = await listMembers(project, client);
  return members.length > 0 ? defaultsOf(members) : "compose";
}
