// How long a task that should stop may finish its connections before it gets the stop signal.

import { millis, parseDuration, rpcError } from "../base/index.js";
import type { ContainerSpec } from "../gen/skep/v1/specs.js";
import { defaultStopGracePeriod } from "./defaults.js";

/** The container label that sets the time. */
const drainLabel = "skep.drain";
const drainDefaultMs = 2_000;

/** The time is never longer than the stop grace period. */
export function drainMsOf(container: ContainerSpec | undefined): number {
  return Math.min(requestedDrainMs(container) ?? drainDefaultMs, graceMsOf(container));
}

/** Undefined: the container has no such label, or the label is not a duration. */
export function requestedDrainMs(container: ContainerSpec | undefined): number | undefined {
  const text = container?.labels[drainLabel];
  if (text === undefined || text.startsWith("-")) return undefined;
  try {
    return parseDuration(text) / 1e6;
  } catch {
    return undefined;
  }
}

export function validateDrain(container: ContainerSpec | undefined): void {
  if (container?.labels[drainLabel] === undefined) return;
  const [askedMs, graceMs] = [requestedDrainMs(container), graceMsOf(container)];
  if (askedMs !== undefined && askedMs <= graceMs) return;
  const range = `from 0s to the stop grace period (${graceMs / 1000}s)`;
  throw rpcError("InvalidArgument", `ContainerSpec: label ${drainLabel} must be a duration ${range}`);
}

function graceMsOf(container: ContainerSpec | undefined): number {
  return millis(container?.stopGracePeriod ?? defaultStopGracePeriod);
}

/** Ends the status message of a draining task in every release. */
export const drainingSuffix = " finishing";
