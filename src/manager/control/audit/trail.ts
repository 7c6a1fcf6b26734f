// Writes the audit trail during one term of leadership.

import type { AuditRecord } from "../../../gen/skep/v1/audit.ts";
import { type Transaction } from "../../../store/index.ts";
import type { PartModules } from "../requests/write.ts";
import { appendRecord, isRing, type Ring } from "./rings.ts";

/**
 * Further records go to the ring `excess`, so a deployer cannot flush the trail. A new leader starts a new day.
 * @limit Access: daily quota of audit records per deployer that are kept with the other changes
 */
const auditQuotaPerDay = 1_000;
const dayMs = 24 * 3_600_000;

export class Trail {
  readonly #modules: PartModules;
  /** The records of each quota since `#dayBeganMs`. */
  readonly #used = new Map<string, number>();
  #dayBeganMs: number;

  constructor(modules: PartModules) {
    this.#modules = modules;
    this.#dayBeganMs = modules.clock.monotonic();
  }

  /** Adds a record to the transaction of its change. */
  add(tx: Transaction, record: AuditRecord): void {
    appendRecord(tx, this.#ringOf(record), record);
  }

  /** Adds records in a transaction of their own, unless a write with this request id was made. */
  async addOnce(requestId: string, records: readonly AuditRecord[]): Promise<void> {
    const { store, writes } = this.#modules;
    if (records.length === 0 || store.table("request").get(requestId)) return;
    await writes.once(requestId, (tx) => {
      for (const record of records) this.add(tx, record);
      return "";
    });
  }

  /**
   * Chooses a record's ring: a bounded list of one kind of record. `quota` names the deployer's quota that it counts
   * against, or is empty. A ring that only a newer manager knows becomes `excess`.
   */
  #ringOf({ ring, quota }: AuditRecord): Ring {
    return isRing(ring) && (quota === "" || this.#takeFrom(quota)) ? ring : "excess";
  }

  #takeFrom(quota: string): boolean {
    const nowMs = this.#modules.clock.monotonic();
    if (nowMs - this.#dayBeganMs >= dayMs) {
      this.#used.clear();
      this.#dayBeganMs = nowMs;
    }
    const used = (this.#used.get(quota) ?? 0) + 1;
    this.#used.set(quota, used);
    return used <= auditQuotaPerDay;
  }
}
