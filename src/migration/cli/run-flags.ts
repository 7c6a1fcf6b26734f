// The flags that `move start` and `move back` share.
import { CliError } from "../../cli/errors.ts";
import { toggle, uint } from "../../cli/flags/basic.ts";
import type { FlagValues } from "../../cli/flags/flag.ts";
import { positiveDuration } from "../../cli/flags/quantities.ts";
import { hostFlags } from "./connect.ts";

/** Groups that migrate at once, by default. */
export const groupsAtOnce = 32;
/** The default timeout for each step of a group, plus the start period or stop grace period. */
export const stepTimeoutMs = 120_000;

export const runFlags = {
  ...hostFlags,
  "keep-active": toggle(
    "Do not pause the Docker Swarm nodes: unmigrated services can still start tasks, " +
      "but both swarms could write to a migrated volume",
  ),
  parallelism: uint("Maximum number of service groups to migrate at the same time", { shown: `${groupsAtOnce}` }),
  timeout: positiveDuration("Timeout for each step of a service group's migration, such as becoming healthy", {
    shown: "2m0s",
  }),
  yes: toggle("Do not prompt for confirmation", { short: "y" }),
};

export type RunFlags = FlagValues<typeof runFlags>;

export function checkRunFlags({ parallelism, timeout }: RunFlags): void {
  if (parallelism === 0) throw new CliError("--parallelism must be at least 1");
  if (timeout !== undefined && timeout < 1e9) throw new CliError("--timeout must be at least 1s");
}

export function timeoutMsOf({ timeout }: RunFlags): number {
  return timeout === undefined ? stepTimeoutMs : timeout / 1e6;
}
