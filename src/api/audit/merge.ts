// Rate-limits the audit records that any client can cause, such as denied requests. The first of its kind is written at
// once, and its repeats within a time window become one record with a count.

import type { Clock, Timer } from "../../base/index.ts";
import type { AuditRecord } from "../../gen/skep/v1/audit.ts";

// Beyond these limits a record loses its details, but is still counted.
/** @limit Access: distinct denied requests that a manager records per client per minute */
const perClientMax = 20;
/** @limit Access: distinct denied requests that a manager records per minute */
const perWindowMax = 100;

const withoutRequest = { action: "", object: "", objectId: "", name: "", changes: [], reason: "too many to list" };
const withoutClient = { ...withoutRequest, user: "several", auth: "none", address: "" };

interface Repeats {
  last: AuditRecord;
  count: number;
}

/** The first record of its kind passes at once. One more record counts its repeats when the window ends. */
export class Merger {
  readonly #windowMs: number;
  readonly #clock: Clock;
  readonly #onRepeats: (record: AuditRecord) => void;
  readonly #repeats = new Map<string, Repeats>();
  readonly #perClient = new Map<string, number>();
  #endsAtMs = Number.NEGATIVE_INFINITY;
  #timer: Timer | undefined;

  constructor(windowMs: number, clock: Clock, onRepeats: (record: AuditRecord) => void) {
    this.#windowMs = windowMs;
    this.#clock = clock;
    this.#onRepeats = onRepeats;
  }

  /** Returns the record to write now, or undefined for a repeat. */
  add(whole: AuditRecord): AuditRecord | undefined {
    const nowMs = this.#clock.monotonic();
    if (nowMs >= this.#endsAtMs) {
      this.endWindow();
      this.#endsAtMs = nowMs + this.#windowMs;
    }
    const record = this.#withinLimits(whole);
    const repeats = this.#repeats.get(keyOf(record));
    if (repeats === undefined) {
      this.#repeats.set(keyOf(record), { last: record, count: 0 });
      this.#perClient.set(clientOf(record), (this.#perClient.get(clientOf(record)) ?? 0) + 1);
      return record;
    }
    repeats.last = record;
    repeats.count += 1;
    this.#timer ??= this.#clock.after(this.#endsAtMs - nowMs, () => this.endWindow());
    return undefined;
  }

  endWindow(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#endsAtMs = Number.NEGATIVE_INFINITY;
    for (const { last, count } of this.#repeats.values()) if (count > 0) this.#onRepeats({ ...last, count });
    this.#repeats.clear();
    this.#perClient.clear();
  }

  #withinLimits(record: AuditRecord): AuditRecord {
    if (this.#repeats.has(keyOf(record))) return record;
    const isBusy = (this.#perClient.get(clientOf(record)) ?? 0) >= perClientMax;
    const kept = isBusy ? { ...record, ...withoutRequest } : record;
    return this.#repeats.size < perWindowMax || this.#repeats.has(keyOf(kept)) ? kept : { ...record, ...withoutClient };
  }
}

/** The key of a record's client. No field has a line break. */
function clientOf({ user, auth, address }: AuditRecord): string {
  return `${user}\n${auth}\n${address}`;
}

function keyOf(record: AuditRecord): string {
  const { action, object, name, result, reason } = record;
  return `${clientOf(record)}\n${action}\n${object}\n${name}\n${result}\n${reason}`;
}
