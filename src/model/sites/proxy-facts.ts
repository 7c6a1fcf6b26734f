// The types of what the nodes report about their proxies. Only the leader has these reports, because they are not
// stored.

import type { Node } from "../../gen/skep/v1/objects.ts";
import type { ReachedLimit } from "../../gen/skep/v1/sites.ts";

/** The time for which a node reports that its clients reached the limit of `--site-connections auto`. */
export const reachedLimitMs = 10 * 60_000;

export interface ProxyFacts {
  readonly requests: RequestFacts;
  /** The nodes that should serve sites now. */
  proxyNodes(): readonly Node[];
  /** The other nodes at which clients may arrive. */
  absentNodes(): readonly AbsentProxy[];
  /** Why the node's proxy serves no site, or not the newest change. Empty: it has reported no fault. */
  faultOf(nodeId: string): string;
  /** The limit of `--site-connections auto` that the node's clients have recently reached, enforced or not. */
  reachedLimitOf(nodeId: string): ReachedLimit | undefined;
  /** The extra IDs (`SERVICE_ID--1`) that a service gets in the proxies when its routes need different rules. */
  aliases(): readonly string[];
  /** The state of the site `name` on each node. With a `path`, each state also has the `reach` of that route. */
  statesOf(name: string, nodes: readonly Node[], path?: string): readonly ProxyState[];
}

export interface AbsentProxy {
  readonly node: Node;
  /** `silent`: the node is down or suspended, and its proxy may still serve old routes. */
  readonly cause: "silent" | "unable";
}

/** One node's part in one site. */
export interface ProxyState {
  readonly node: Node;
  /** `stale`: the proxy answers for the name, but lacks the site's newest change. */
  readonly state: "serving" | "stale" | "waiting" | "failed";
  /** What is wrong, and how to fix it. Empty unless the state is `failed`. */
  readonly fault: string;
  /** Whether the node has not connected to a task yet, or cannot do so. Absent: it connects. */
  readonly reach?: "unreached" | "unreachable" | undefined;
}

export interface RequestFacts {
  /** The requests to the old tasks and to the canaries since this manager became the leader. The counts only grow. */
  totalOf(serviceId: string): SideCounts;
  /** Sums the recent reports whose period began at or after the timestamp `sinceMs`. Returns undefined if there are none. */
  recentOf(serviceId: string, withinMs?: number, sinceMs?: number): RecentRequests | undefined;
  /** The requests since the last one that succeeded, as far as they came after this wall time. */
  failedInARow(serviceId: string, sinceMs: number): number;
  /** Whether the node has reported request counts within this time. */
  isCounting(nodeId: string, withinMs: number): boolean;
  /** Up to an hour, oldest first. */
  historyOf(serviceId: string): readonly RequestPoint[];
  /** Of one step of `usagePeriodMs` on the monotonic clock. Undefined: the proxies have not covered that step. */
  sumsIn(step: number, serviceId: string): RequestSums | undefined;
  /** The response times since this manager became the leader. */
  timesOf(serviceId: string): Pick<RequestSums, "timed" | "totalMs">;
}

export interface RequestSums extends RequestCount {
  /** The responses whose time was measured, and the sum of those times. */
  readonly timed: number;
  readonly totalMs: number;
}

export interface RequestPoint {
  /** The wall time at which the point's period ended. */
  readonly atMs: number;
  /** Per second. Undefined: no proxy has reported. */
  readonly rates: RequestCount | undefined;
  /** The mean. Undefined: no answer was timed. */
  readonly responseMs: number | undefined;
}

export interface RequestCount {
  readonly requests: number;
  /** The requests that got a 5xx, or no answer. */
  readonly errors: number;
}

export interface SideCounts {
  readonly stable: RequestCount;
  readonly canary: RequestCount;
}

export interface RecentRequests extends RequestCount {
  readonly perSecond: number;
}

/** Adds a share of `added` to the sums. */
export function plusRequests(added: RequestSums, sums: RequestSums | undefined, share = 1): RequestSums {
  return {
    requests: (sums?.requests ?? 0) + share * added.requests,
    errors: (sums?.errors ?? 0) + share * added.errors,
    timed: (sums?.timed ?? 0) + share * added.timed,
    totalMs: (sums?.totalMs ?? 0) + share * added.totalMs,
  };
}
