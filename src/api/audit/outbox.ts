// Takes the records that are not part of a transaction to the leader, one batch at a time.

import { atMost, type Counter, SwarmError, type Timer, within } from "../../base/index.ts";
import { AuditRecord, AuditRecords } from "../../gen/skep/v1/audit.ts";
import { lostLeadership } from "../../manager/control/index.ts";
import { type Caller, encodeCaller } from "../caller.ts";
import { collect } from "../collect.ts";
import { type ApiResponse, done, type ForwardedRequest } from "../http.ts";
import { currentLeader } from "../leader-watch.ts";
import type { ApiModules, NotLeading, SwarmNode } from "../modules.ts";

/**
 * Audit records that a manager buffers while it cannot reach a leader.
 * Refusals and failures may fill only half.
 */
const auditWaitingMax = 1_000;
const batchRecordsMax = 100;
const retryMs = 500;
const sendTimeoutMs = 5_000;
/** A response waits this long for its record. */
const confirmMs = 1_000;

/** Only managers exchange this request. It is no route, so a client cannot send it. */
const batchPath = "/skep/v1/audit/records";

interface Waiting {
  readonly record: AuditRecord;
  readonly stored: PromiseWithResolvers<void>;
}

export class Outbox {
  readonly #modules: ApiModules;
  readonly #nodeName: () => string;
  readonly #lostTotal: Counter;
  readonly #waiting: Waiting[] = [];
  /** A batch keeps its id until a leader confirms it, so a repeat is stored once. */
  #batch: { readonly id: string; readonly entries: readonly Waiting[] } | undefined;
  #lost = 0;
  #isSending = false;
  #isClosed = false;
  #retry: Timer | undefined;

  constructor(modules: ApiModules, nodeName: () => string) {
    this.#modules = modules;
    this.#nodeName = nodeName;
    this.#lostTotal = modules.metrics.counter(
      "skep_audit_lost_total",
      "Requests that this manager could not record in the audit trail, because it reached no leader for too long.",
    );
    modules.node.onLeaderChange(() => void this.#sendAll());
  }

  /** Never rejects. Resolves when the record is stored, or after a short wait. */
  async add(record: AuditRecord): Promise<void> {
    const { node, clock } = this.#modules;
    if (!keepsTrail(node)) return;
    // Any client can cause these records, so they get less of the buffer, and no response waits for them.
    const isCheap = record.ring === "refusal" || record.ring === "failure";
    if (this.#waiting.length >= (isCheap ? auditWaitingMax / 2 : auditWaitingMax)) {
      this.#lost += record.count || 1;
      return this.#lostTotal.add(record.count || 1);
    }
    const stored = Promise.withResolvers<void>();
    this.#waiting.push({ record, stored });
    void this.#sendAll();
    if (!isCheap && currentLeader(node)) await atMost(clock, confirmMs, stored.promise);
  }

  /** Gives the waiting records a last chance. */
  async close(): Promise<void> {
    const { node, clock } = this.#modules;
    this.#isClosed = true;
    this.#retry?.cancel();
    void this.#sendAll();
    const last = this.#waiting.at(-1) ?? this.#batch?.entries.at(-1);
    if (last && currentLeader(node)) await atMost(clock, confirmMs, last.stored.promise);
  }

  async #sendAll(): Promise<void> {
    if (this.#isSending) return;
    this.#isSending = true;
    this.#retry?.cancel();
    try {
      while (this.#batch || this.#waiting.length > 0) {
        this.#batch ??= { id: this.#modules.newId(), entries: this.#takeEntries() };
        const { id, entries } = this.#batch;
        const records = entries.map(({ record }) => record);
        if (keepsTrail(this.#modules.node) && !(await this.#send(id, records).catch(() => false))) {
          if (!this.#isClosed) this.#retry = this.#modules.clock.after(retryMs, () => void this.#sendAll());
          return;
        }
        this.#batch = undefined;
        for (const { stored } of entries) stored.resolve();
      }
    } finally {
      this.#isSending = false;
    }
  }

  #takeEntries(): readonly Waiting[] {
    const entries = this.#waiting.splice(0, batchRecordsMax);
    if (this.#lost === 0) return entries;
    // One more record tells how many were dropped while the buffer was full.
    const gap = AuditRecord.fromPartial({
      ring: "change",
      timeMs: Math.floor(this.#modules.clock.now()),
      auth: "none",
      node: this.#nodeName(),
      action: "record",
      object: "audit trail",
      result: "failed",
      reason: "records lost",
      count: this.#lost,
    });
    this.#lost = 0;
    return [...entries, { record: gap, stored: Promise.withResolvers<void>() }];
  }

  /** Returns whether a leader has stored the records. */
  async #send(id: string, records: readonly AuditRecord[]): Promise<boolean> {
    const { node, clock } = this.#modules;
    const target = currentLeader(node);
    if (target === undefined) return false;
    if (target.at === "here") return target.control.trail.addOnce(id, records).then(() => true);
    const body = AuditRecords.encode({ records }).finish();
    const request = { id, method: "POST", path: batchPath, query: "", headers: encodeCaller({ kind: "local" }), body };
    return within(clock, sendTimeoutMs, async (signal) => {
      const answer = await target.leader.forward({ ...request, closed: () => signal });
      await collect(answer.body);
      return answer.status === 200;
    });
  }
}

export function isBatch({ path }: ForwardedRequest, caller: Caller): boolean {
  return path === batchPath && caller.kind === "local";
}

export async function storeBatch({ id, body }: ForwardedRequest, node: SwarmNode): Promise<ApiResponse | NotLeading> {
  const control = node.control();
  if (control === undefined) return { notLeading: true };
  try {
    await control.trail.addOnce(id, AuditRecords.decode(body).records);
    return done();
  } catch (error) {
    if (error instanceof SwarmError && lostLeadership(error)) return { notLeading: true };
    throw error;
  }
}

/** Whether this node's records reach the trail. A stolen worker could forge them. A locked manager writes later. */
function keepsTrail(node: SwarmNode): boolean {
  const state = node.state();
  return state.local === "active" ? state.manager !== "no" : state.local !== "inactive";
}
