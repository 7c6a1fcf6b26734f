// Finds out whether a running stack has Compose's defaults, so that every later deploy keeps them.
import type { Defaults, Stack } from "../../../compose/index.js";
import type { Service } from "../../../docker/index.js";
import { defaultsLabel } from "../../../model/index.js";
import type { Client } from "../../client.js";
import { CliError } from "../../errors.js";
import { readRecord } from "../compose/record.js";
import { listStackObjects } from "./members.js";

export function defaultsOf(services: readonly Service[]): Defaults {
  return services.some(({ Spec }) => Spec.Labels?.[defaultsLabel] === "compose") ? "compose" : "swarm";
}

/** Errors in the file come before those of the swarm, so a failed request is left to `requireSameDefaults`. */
export function deployedDefaults(stack: string, client: Client): Promise<Defaults> {
  return listStackObjects(stack, "services", client)
    .then((members) => storedDefaults(stack, members, client))
    .catch(() => "swarm");
}

/** The file was converted before the deploy had the stack's lock. */
export async function requireSameDefaults(
  { name, defaults }: Stack,
  members: readonly Service[],
  client: Client,
): Promise<void> {
  if (defaults === "swarm" && (await storedDefaults(name, members, client)) === "compose")
    throw new CliError(
      `the stack ${name} has Compose's defaults, which was not known when the file was read. Nothing was changed: run the command again`,
    );
}

async function storedDefaults(stack: string, members: readonly Service[], client: Client): Promise<Defaults> {
  if (members.length > 0) return defaultsOf(members);
  return (await readRecord(stack, client)).hadDefaults ? "compose" : "swarm";
}
