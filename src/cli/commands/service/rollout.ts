// Turns the flags that `service create` and `service update` share into parts of a spec: restart, update, health,
// resources and logs.

import { definedFields } from "../../../base/index.ts";
import type { HealthConfig, RestartPolicy, UpdateConfig } from "../../../docker/index.ts";
import { httpRoutes } from "../../../model/index.ts";
import { CliError } from "../../errors.ts";
import type { FlagValues } from "../../flags/flag.ts";
import { withoutZeros } from "../../flags/zeros.ts";
import type { commonFlags } from "./flags.ts";

export type CommonValues = FlagValues<ReturnType<typeof commonFlags>>;

const second = 1e9;

/** Undefined when none of its flags was given. Missing values come from `before`, or are Docker's defaults. */
export function restartPolicyFromFlags(
  flags: CommonValues,
  before?: RestartPolicy | null,
): RestartPolicy | null | undefined {
  const given = definedFields({
    Condition: flags["restart-condition"] as NonNullable<RestartPolicy["Condition"]> | undefined,
    Delay: flags["restart-delay"],
    MaxAttempts: flags["restart-max-attempts"],
    Window: flags["restart-window"],
  });
  if (!nonEmpty(given)) return before;
  const base = before ?? { Condition: "any", Delay: 5 * second, MaxAttempts: 0 };
  return { ...base, ...given };
}

export function updateConfigFromFlags(
  name: "update" | "rollback",
  flags: CommonValues,
  labels: Readonly<Record<string, string>>,
  before?: UpdateConfig | null,
): UpdateConfig | null | undefined {
  const parallelism = flags[`${name}-parallelism`];
  const delay = flags[`${name}-delay`];
  const monitor = flags[`${name}-monitor`];
  const action = flags[`${name}-failure-action`];
  const ratio = flags[`${name}-max-failure-ratio`];
  const order = flags[`${name}-order`];
  if ((parallelism ?? delay ?? monitor ?? action ?? ratio ?? order) === undefined) return before;
  const base = before ?? (httpRoutes.name in labels ? siteUpdateConfig : defaultUpdateConfig);

  return {
    Parallelism: parallelism ?? base.Parallelism,
    ...withoutZeros({ Delay: delay ?? base.Delay }),
    FailureAction: (action ?? base.FailureAction ?? "") as NonNullable<UpdateConfig["FailureAction"]>,
    ...withoutZeros({ Monitor: monitor ?? base.Monitor }),
    MaxFailureRatio: ratio ?? base.MaxFailureRatio,
    Order: (order ?? base.Order ?? "") as NonNullable<UpdateConfig["Order"]>,
  };
}

/** The managers choose the order and the failure action of a site. */
const siteUpdateConfig: UpdateConfig = { Parallelism: 1, Monitor: 5 * second, MaxFailureRatio: 0 };
const defaultUpdateConfig: UpdateConfig = { ...siteUpdateConfig, FailureAction: "pause", Order: "stop-first" };

export function healthcheckFromFlags(
  flags: CommonValues,
  before?: HealthConfig | null,
): HealthConfig | null | undefined {
  const {
    "health-cmd": cmd,
    "health-interval": interval,
    "health-timeout": timeout,
    "health-retries": retries,
  } = flags;
  const { "health-start-period": startPeriod, "health-start-interval": startInterval } = flags;
  const given = cmd ?? interval ?? timeout ?? retries ?? startPeriod ?? startInterval;
  if (flags["no-healthcheck"] === true) {
    if (given !== undefined) throw new CliError("--no-healthcheck conflicts with --health-* options");
    return { Test: ["NONE"] };
  }
  if (given === undefined) return before;
  const kept = before ?? {};
  const test = cmd === undefined ? keptTest(kept) : cmd === "" ? [] : ["CMD-SHELL", cmd];
  return withoutZeros({
    Test: test,
    Interval: interval ?? kept.Interval,
    Timeout: timeout ?? kept.Timeout,
    StartPeriod: startPeriod ?? kept.StartPeriod,
    StartInterval: startInterval ?? kept.StartInterval,
    Retries: retries ?? kept.Retries,
  });
}

/** If the check was turned off, setting an interval brings back the image's own check. */
function keptTest({ Test }: HealthConfig): readonly string[] {
  return Test?.[0] === "NONE" ? [] : (Test ?? []);
}

/** For a map that Go leaves out when it is empty. */
export function nonEmpty<T extends object>(map: T): T | undefined {
  return Object.keys(map).length === 0 ? undefined : map;
}
