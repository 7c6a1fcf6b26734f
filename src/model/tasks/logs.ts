// The logs of a swarm, read from all its nodes: the request and the answer.

import { millis } from "../../base/index.ts";
import type { LogLine, LogReadOptions, LogSubscription } from "../../gen/skep/v1/logs.ts";
import { type Node, NodeState } from "../../gen/skep/v1/objects.ts";
import type { PastRange } from "../nodes/usage.ts";

export interface LogSelector {
  readonly kind: "service" | "task";
  readonly id: string;
  /** Other services, most of them removed, that have had the name of this service. Their logs count as its own. */
  readonly namesakeIds?: readonly string[];
  /** When the first service of the name was created. */
  readonly createdMs?: number;
  /** What is known to be missing before any node is asked. */
  readonly gaps?: readonly LogGap[];
}

/** Says why lines or requests are missing. */
export interface LogGap {
  readonly node?: { readonly id: string; readonly name: string };
  readonly text: string;
}

/** Tests whether a node may have written anything since that time. */
export function wasUpAfter(ms: number) {
  return ({ status }: Node): boolean => status?.state !== NodeState.DOWN || millis(status.since) >= ms;
}

export function logPeriodOf({ since, filter }: LogReadOptions): PastRange {
  return { sinceMs: Number(since) * 1000, untilMs: Number(filter?.until || Infinity) * 1000 };
}

/** Tests whether a subscription includes a task. */
export function logOwnerTest({ serviceId, taskId, namesakeIds }: Omit<LogSubscription, "options">) {
  const ids = new Set([serviceId, ...namesakeIds]);
  return (task: { serviceId: string; taskId: string }) =>
    serviceId ? ids.has(task.serviceId) : task.taskId === taskId;
}

export type LogPart =
  | { readonly kind: "lines"; readonly lines: readonly SwarmLine[] }
  /** The last part: which lines are missing, and why. */
  | { readonly kind: "incomplete"; readonly text: string };

/** A warning about lines that are missing from here on is a line too. It has no timestamp, so it waits for no other. */
export interface SwarmLine extends LogLine {
  readonly nodeId: string;
  readonly serviceId: string;
}

/** The answers of a leader that filters logs have this header. The CLI of 0.10 requires it. @compat 0.10 */
export const logFiltersHeader = "skep-log-filters";

/** The kept lines of a failed task or a removed container have the slot in this detail, because the task may be deleted. */
export const slotDetail = "skep.slot";

/** The memory that a line takes, with its IDs and its time. */
export function logLineBytes(line: LogLine | undefined): number {
  return 200 + (line ? line.data.length + line.details.length : 0);
}

/** Writes a wall time as the timestamp of a line. */
export function logTimestamp(atMs: number): string {
  return new Date(atMs).toISOString().replace("Z", "000000Z");
}
