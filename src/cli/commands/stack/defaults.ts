// Finds out whether a running stack has Compose's defaults, so that every later deploy keeps them.
import type { Defaults, Stack } from "../../../compose/index.js";
import type { Service } from "../../../docker/index.js";
import { defaultsLabel } from "../../../model/index.js";
import type { Client } from "../../client.js";
import { CliError } from "../../errors.js";
import { listStackObjects } from "./members.js";

export function defaultsOf(services: readonly Service[]): Defaults {
  return services.some(({ Spec }) => Spec.Labels?.[defaultsLabel] === "compose") ? "compose" : "swarm";
}

/** Errors in the file come before those of the swarm, so a failed request is left to `requireSameDefaults`. */
export function deployedDefaults(stack: string, client: Client): Promise<Defaults> {
  return listStackObjects(stack, "services", client).then(defaultsOf, () => "swarm");
}

/** The file was converted before the deploy had the stack's lock. */
export function requireSameDefaults({ name, defaults }: Stack, members: readonly Service[]): void {
  if (defaults === "swarm" && defaultsOf(members) === "compose")
    throw new CliError(
      `the stack ${name} has Compose's defaults, which was not known when the file was read. Nothing was changed: run the command again`,
    );
}
