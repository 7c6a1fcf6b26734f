// The flag with which a script learns of an automatic rollback. Without it the exit code is 0, as in Docker.

import { type ServiceSpec } from "../../../docker/index.js";
import { httpRoutes } from "../../../model/index.js";
import { CliError } from "../../errors.js";
import { toggle } from "../../flags/basic.js";
import type { FlagValues } from "../../flags/flag.js";

export const rollbackFlags = { "fail-on-rollback": toggle("Exit with status 1 if the update is rolled back") };

/** Call it before the change is sent. @throws CliError if the command would not see the rollback */
export function onRollbackOf(
  flags: FlagValues<typeof rollbackFlags> & { readonly detach?: boolean },
): "explain" | "fail" {
  if (flags["fail-on-rollback"] !== true) return "explain";
  if (flags.detach === true)
    throw new CliError("--fail-on-rollback conflicts with --detach, which does not wait for the result");
  return "fail";
}

/** Whether Skep, and not the user, chose to roll back. Such a rollback fails the command, as the pause of an update does. */
export function rollsBackUnasked({ Labels, UpdateConfig }: ServiceSpec): boolean {
  const isSite = Labels?.[httpRoutes.name] !== undefined;
  return isSite && !UpdateConfig?.FailureAction;
}
