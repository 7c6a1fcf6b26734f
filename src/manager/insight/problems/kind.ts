// What a kind of problem declares. The list, its route, its metric, its reference page and all views follow from that.

import type { ProblemSeverity } from "../../../docker/index.ts";
import { type DiskContents, type ProxyFacts } from "../../../model/index.ts";
import type { View } from "../../../store/index.ts";
import type { ManagerStatus } from "../../control/index.ts";

/** `Subject`: the facts of one node, service or other object. */
export interface ProblemKind<Subject> {
  /** One sentence for the reference. */
  readonly about: string;
  /** Pure. It runs for every object in every scan, so it must be cheap for a healthy object. */
  find(subject: Subject, swarm: SwarmFacts): ProblemReport | readonly ProblemReport[] | undefined;
}

/** The keys are the names of the kinds. Scripts and alerts match them, so a name never changes. */
export type ProblemKinds<Subject> = Readonly<Record<string, ProblemKind<Subject>>>;

export interface SwarmFacts {
  /** For a caller that does not manage a service, the errors of that service are redacted. */
  readonly view: View;
  /** By node id. Only the leader knows that a manager is unreachable. */
  readonly managers: ReadonlyMap<string, ManagerStatus>;
  readonly nowMs: number;
  /** Only the leader has them. */
  readonly proxies?: ProxyFacts | undefined;
  /** Only the leader has them. */
  readonly diskContentsOf?: (nodeId: string) => DiskContents | undefined;
}

/** Viewers read every finding. It may quote the errors of its own service, but no spec and no other secret. */
export interface ProblemReport {
  readonly severity: ProblemSeverity;
  /** Whole sentences, which name the object. */
  readonly message: string;
  readonly remedies: readonly [string, ...string[]];
  /** Remedies that are costly to find. They replace `remedies`, but only in the first problems of a list. */
  readonly hints?: () => readonly string[];
  /** The best stored time for the start. Absent or 0: the problem starts when a manager first sees it. */
  readonly sinceMs?: number | undefined;
  /** Tells apart several problems of one kind and object. It is part of the id, so it has no figure that changes. */
  readonly key?: string;
  /** The kind of a problem with the same cause, which is not listed. The metric still counts it, for alerts. */
  readonly includes?: string;
}

/** A node may take this long to join, and a task may wait for its node, before that is a problem. */
export const startGraceMs = 60_000;
