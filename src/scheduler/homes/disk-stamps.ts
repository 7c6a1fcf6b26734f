// Keeps a clone from an earlier disk snapshot from taking over a node's volumes. Each node reports a counter that only
// grows, its *disk stamp* (worker/host/disk-stamp.ts), and this file remembers the latest.
//
// A stamp changes every minute, so it is stored only when the node is lost, and once an hour in case the leader is lost
// too.

import { type Transaction } from "../../store/index.ts";

/** Stamps count milliseconds. */
const storeIntervalMs = 3_600_000;

export class DiskStamps {
  /** By node ID: its latest stamp, and the stamp from which the next hourly write is due. */
  readonly #stamps = new Map<string, { readonly latest: number; readonly storeAt: number }>();
  /** By node ID: the stamp to store. Undefined erases the stored one. */
  readonly #due = new Map<string, number | undefined>();

  get hasWork(): boolean {
    return this.#due.size > 0;
  }

  /** The hour counts from the `stored` stamp, so that no election restarts it. */
  reported(nodeId: string, latest: number, stored: number): void {
    const storeAt = this.#stamps.get(nodeId)?.storeAt ?? Math.min(stored, latest) + storeIntervalMs;
    if (latest >= storeAt) this.#due.set(nodeId, latest);
    this.#stamps.set(nodeId, { latest, storeAt: latest >= storeAt ? latest + storeIntervalMs : storeAt });
  }

  lost(nodeId: string): void {
    const known = this.#stamps.get(nodeId);
    if (known) this.#due.set(nodeId, known.latest);
    this.#stamps.delete(nodeId);
  }

  /** Lets any disk take the node's place. */
  waive(nodeId: string): void {
    this.#stamps.delete(nodeId);
    this.#due.set(nodeId, undefined);
  }

  /** Returns the transaction that stores one node's due stamp. */
  takeWrite(): (tx: Transaction) => void {
    const [[nodeId, diskStamp] = ["", undefined]] = this.#due;
    this.#due.delete(nodeId);
    return (tx) => {
      // The stamp is stored in the row of each volume whose *home* is this node, that is, whose data is there.
      for (const row of [...tx.table("volume").by("home", nodeId)])
        if (row.copy && row.copy.diskStamp !== diskStamp)
          tx.put("volume", { ...row, copy: { ...row.copy, diskStamp } });
    };
  }
}
