// The loop that moves a root rotation on. The store has the whole state, so the next leader simply continues.

import { sleep } from "../../base/index.ts";
import { LeaderLoop, saveRevocation, type Transaction } from "../../store/index.ts";
import type { CaModules } from "./ca.ts";
import { afterStep, dueStep, type RotationStep } from "./rotation.ts";

/** The least time between two checks, because each check reads all nodes. */
const checkGapMs = 100;

export class RootRotator extends LeaderLoop<CaModules> {
  readonly tables = ["cluster", "node"] as const;
  // @metric A node that is down keeps it at 1.
  readonly #isRotating = this.modules.metrics.gauge(
    "skep_ca_rotating",
    "1 while the root certificate is being rotated.",
  );

  override run(signal: AbortSignal): Promise<void> {
    return super.run(signal).finally(() => this.#isRotating.set(0));
  }

  async work(signal: AbortSignal): Promise<void> {
    const { store, writer, clock, log } = this.modules;
    const isRotating = store.cluster?.rootCa?.rotation !== undefined;
    this.#isRotating.set(isRotating ? 1 : 0);
    if (!isRotating) return;
    const step = await writer.update((tx) => this.#step(tx));
    if (step === "switch") log.info("root rotation: the new root now signs, and the join tokens changed");
    if (step === "drop retired") log.info("root rotation: the old root is no longer trusted");
    await sleep(clock, checkGapMs, signal);
  }

  #step(tx: Transaction): RotationStep | undefined {
    const { cluster } = tx;
    if (cluster?.rootCa === undefined) return undefined;
    const step = dueStep(cluster.rootCa, [...tx.table("node").all()], this.modules.pki);
    if (step) tx.put("cluster", { ...cluster, rootCa: afterStep(cluster.rootCa, step, this.modules) });
    if (step === "drop retired") saveRevocation(tx);
    return step;
  }
}
