// How long a task that should stop may finish its connections before it gets the stop signal.

import { millis } from "../../base/index.ts";
import type { ContainerSpec, ServiceSpec } from "../../gen/skep/v1/specs.ts";
import { defineLabel } from "../labels/label.ts";
import { parseDurationMs } from "../labels/values.ts";
import { defaultStopGracePeriod } from "../services/defaults.ts";

const drainDefaultMs = 2_000;
/** The time for an old task of a *site*, a service behind Skep's HTTP proxy, to finish its requests. */
export const siteDrainMs = 30_000;
/** The time for an old task to finish its requests while no other task serves, so that new requests wait. */
export const lastTaskDrainMs = 15_000;

export const drainTime = defineLabel({
  name: "skep.drain",
  grant: "none",
  on: "container",
  values: "a duration from 0s to the stop grace period",
  placeholder: "duration",
  default: `${drainDefaultMs / 1000}s`,
  help: `Time for a task's connections to finish before the stop signal; by default ${drainDefaultMs / 1000}s, or for a site's requests up to ${siteDrainMs / 1000}s`,
  parse: parseDurationMs,
  explain: (_, spec) => rangeFault(spec),
  check: (ms, spec) => (ms <= graceMsOf(spec.task?.container) ? undefined : rangeFault(spec)),
});

/** The time for connection draining. The time is never longer than the stop grace period. */
export function drainMsOf(container: ContainerSpec | undefined): number {
  return Math.min(requestedDrainMs(container) ?? drainDefaultMs, graceMsOf(container));
}

/** Undefined: the container has no such label, or the label is not a duration. */
export function requestedDrainMs(container: ContainerSpec | undefined): number | undefined {
  const text = container?.labels[drainTime.name];
  return text === undefined ? undefined : drainTime.parse(text);
}

/**
 * The draining time to add to a timeout for the task's end. The default of 2 s counts as 0, as timeouts allow for it.
 */
export function longDrainMs(spec: ServiceSpec | undefined): number {
  return requestedDrainMs(spec?.task?.container) ?? (spec?.sites ? siteDrainMs : 0);
}

function rangeFault({ task }: ServiceSpec): string {
  return `must be a duration from 0s to the stop grace period (${graceMsOf(task?.container) / 1000}s)`;
}

function graceMsOf(container: ContainerSpec | undefined): number {
  return millis(container?.stopGracePeriod ?? defaultStopGracePeriod);
}
