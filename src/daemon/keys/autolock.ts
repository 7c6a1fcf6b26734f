// Keeps a manager's keys on disk in the form that the cluster row asks for. It locks them when locking turns on,
// follows a new unlock key, and unlocks them when it turns off. It tries until the change is on disk.

import { backoffMs, type Environment, messageOf, ProblemLog, sleep, Wake } from "../../base/index.ts";
import type { UnlockKey } from "../../gen/skep/v1/objects.ts";
import type { Store } from "../../store/index.ts";
import type { NodeKeys } from "./node-keys.ts";

const retry = { firstMs: 100, maxMs: 30_000 };

export interface AutolockReconcilerModules extends Omit<Environment, "metrics"> {
  readonly keys: NodeKeys;
  /** This manager's own store. */
  readonly store: Store;
  readonly identity: {
    /** Writes the TLS key in its new form. */
    rewriteKey(): Promise<void>;
    renewSoon(): void;
  };
}

export class AutolockReconciler {
  readonly #modules: AutolockReconcilerModules;
  /** Whether the TLS key is still stored in the old form. */
  #isTlsKeyStale = false;

  constructor(modules: AutolockReconcilerModules) {
    this.#modules = modules;
  }

  /** Runs until the signal is aborted; rejects with its reason. */
  async run(signal: AbortSignal): Promise<void> {
    const wake = new Wake();
    const own = new AbortController();
    const both = AbortSignal.any([signal, own.signal]);
    const batches = this.#modules.store.watch({ tables: ["cluster"] }, both);
    wake.notify();
    const work = this.#reconcileLoop(wake, both);
    try {
      await Promise.race([notifyOnEach(batches, wake), work]);
    } finally {
      own.abort(new Error("the loop ended"));
      // A write may be under way, and the caller may be about to remove the directory.
      await work.catch(() => undefined);
    }
  }

  async #reconcileLoop(wake: Wake, signal: AbortSignal): Promise<never> {
    const { clock, random, log } = this.#modules;
    const texts = {
      level: "error",
      // @log Free some space. Until then, the keys stay unlocked, or locked with the old unlock key.
      failureMessage: "storing the node's keys with the current autolock setting failed",
      recoveryMessage: "storing the node's keys recovered",
    } as const;
    const problemLog = new ProblemLog(texts, log);
    for (let failures = 0; ;) {
      if (failures === 0) await wake.wait(signal);
      try {
        await this.#reconcile();
        failures = 0;
        problemLog.recovered();
      } catch (error) {
        failures += 1;
        problemLog.failed({ error: messageOf(error) });
        await sleep(clock, backoffMs(retry, failures, random), signal);
      }
    }
  }

  /** Applies a new unlock key. */
  async #reconcile(): Promise<void> {
    // The file with the keys comes first. If the TLS key is not locked yet, it can be read without a key.
    const { keys, identity, log } = this.#modules;
    for (let row = this.#newerRow(); row !== undefined; row = this.#newerRow()) {
      const change = await keys.follow(row);
      this.#isTlsKeyStale = true;
      log.info("node keys stored with the current autolock setting", { change, version: row.version });
      // A TLS key that was on disk unencrypted must be replaced, as in Docker.
      if (change === "locked") identity.renewSoon();
    }
    if (!this.#isTlsKeyStale) return;
    await identity.rewriteKey();
    this.#isTlsKeyStale = false;
  }

  #newerRow(): UnlockKey | undefined {
    const row = this.#modules.store.cluster?.unlockKey;
    return this.#modules.keys.isBehind(row) ? row : undefined;
  }
}

async function notifyOnEach(batches: AsyncIterable<unknown>, wake: Wake): Promise<void> {
  for await (const _ of batches) wake.notify();
}
