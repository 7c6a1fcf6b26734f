// Decides when to give up on restic. By itself, restic repeats a request for 15 minutes and waits forever on a silent
// server. Time is counted in ticks, so a stall of the daemon is not restic's.

import { type Cause, type Complaint, causeOf } from "./failures.ts";

export const tickMs = 1_000;

export interface Patience {
  readonly retryMs: number;
  readonly idleMs: number;
}

/** @limit Backups: time spent retrying a target that rate-limits requests or becomes unavailable */
const retryMsMax = 10 * 60_000;
/**
 * Some servers answer in this way when they are full.
 * @limit Backups: time spent retrying a request that the target fails for any other reason
 */
const errorMsMax = 90_000;
/** Before the repository is open, no work is lost, and a user may be waiting with a wrong address. */
const openMsMax = 8_000;
/** @limit Backups: timeout for an unresponsive target */
const idleMsMax = 90_000;
/** @limit Backups: timeout for a dump that produces no output, or whose output is not being read */
const peerMsMax = 30 * 60_000;
/** @limit Backups: timeout for one restic invocation */
const callMsMax = 24 * 60 * 60_000;
/** An idle restic still prints its progress and uses a little time. */
const workMin: Work = { bytes: 256 * 1024, processorMs: 1_000 };

/** A repeated request cannot succeed after these. */
const lasting: readonly (Cause | undefined)[] = [
  "full",
  "localFull",
  "capped",
  "denied",
  "refused",
  "hostKey",
  "noBucket",
];

export const usualPatience: Patience = { retryMs: retryMsMax, idleMs: idleMsMax };

/** What the process has done since its start. */
export interface Work {
  readonly bytes: number;
  readonly processorMs: number;
}

/**
 * `failing`: requests keep failing, and restic's error output tells why. `silent`: restic makes no progress. `peer`:
 * the other end of a stream does nothing. `long`: the call has exceeded `callMsMax`.
 */
export type AbortReason = "failing" | "silent" | "peer" | "long";

export class Watchdog {
  readonly #patience: Patience;
  /** When each request that restic still repeats failed first. */
  readonly #failingSinceMs = new Map<string, number>();
  #nowMs = 0;
  /** Until then, a restic that does nothing may be waiting to repeat a request. */
  #retriesUntilMs = 0;
  /** When restic last made progress, and its counters at that time. */
  #mark = { atMs: 0, work: { bytes: 0, processorMs: 0 } };
  #peerSinceMs: number | undefined;

  constructor(patience: Patience) {
    this.#patience = patience;
  }

  /** Takes one line of restic's error output. `retried` names the request that it will repeat, if any. */
  complained(complaint: Complaint): AbortReason | undefined {
    const { text, retried } = complaint;
    if (retried === undefined) {
      // `REQUEST operation successful after 2 retries` ends that request's failure, and counts as progress.
      if (this.#failingSinceMs.delete(text.replace(/ operation successful after.*/s, "")))
        this.#mark.atMs = this.#nowMs;
      return undefined;
    }
    const sinceMs = this.#failingSinceMs.get(retried) ?? this.#nowMs;
    this.#failingSinceMs.set(retried, sinceMs);
    const patienceMs = Math.min(this.#patience.retryMs, patienceFor(causeOf(complaint), retried));
    this.#retriesUntilMs = Math.max(this.#retriesUntilMs, sinceMs + patienceMs);
    return this.#nowMs - sinceMs >= patienceMs ? "failing" : undefined;
  }

  /** restic has nothing to do while Skep waits for the other end of a stream. */
  waitsForPeer(isWaiting: boolean): void {
    this.#peerSinceMs = isWaiting ? this.#nowMs : undefined;
    this.#mark.atMs = this.#nowMs;
  }

  /** `work` is undefined if the host does not tell. */
  tick(work: Work | undefined): AbortReason | undefined {
    this.#nowMs += tickMs;
    if (this.#nowMs >= callMsMax) return "long";
    if (this.#peerSinceMs !== undefined) return this.#nowMs - this.#peerSinceMs >= peerMsMax ? "peer" : undefined;
    if (work === undefined) return undefined;
    const before = this.#mark.work;
    if (work.bytes - before.bytes >= workMin.bytes || work.processorMs - before.processorMs >= workMin.processorMs)
      this.#mark = { atMs: this.#nowMs, work };
    if (this.#nowMs - this.#mark.atMs < this.#patience.idleMs || this.#nowMs < this.#retriesUntilMs) return undefined;
    return this.#failingSinceMs.size > 0 ? "failing" : "silent";
  }
}

function patienceFor(cause: Cause | undefined, request: string): number {
  if (lasting.includes(cause)) return 0;
  if (cause === "throttled") return retryMsMax;
  // Reading the file `config` is how restic opens a repository.
  if (request.includes("<config")) return openMsMax;
  return cause === "unreachable" ? retryMsMax : errorMsMax;
}
