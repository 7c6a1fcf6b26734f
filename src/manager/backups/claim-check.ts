// Asks the backup target whether a swarm that was restored from this swarm's backups has replaced it (B6). A single
// manager elects itself, so after a boot nothing else can tell it that its data is stale.
//
// For example, the only host `old` loses power, and a user restores its swarm on `new`:
//
// 1. On `new`, `replaceOriginal` writes to the target that the original was replaced.
// 2. `old` boots. It delays its tasks that write data for up to 10 s, while `ClaimCheck` reads the target.
// 3. `suspend` stores `replacedBy` and ends the backups of `old`. `dataHoldOf` now keeps those tasks waiting.

import { exponentialMs, sleep, untilAborted, within } from "../../base/index.ts";
import { type BackupTarget } from "../../model/index.ts";
import type { View } from "../../store/index.ts";
import type { BackupModules } from "./modules.ts";
import { takeOver } from "./setup.ts";
import { Displaced, Target } from "./target.ts";

/** The time that an only manager waits for the backup target before it starts tasks with data. */
export const claimWaitMs = 10_000;
/** Timeout for a restored swarm to mark the original as replaced, and again to take over its target. */
const replaceMs = 60_000;
const retry = { firstMs: 1_000, maxMs: 600_000 };

/** Reads the target's claims at the start of a leadership, until the target responds. */
export class ClaimCheck {
  readonly #modules: BackupModules;
  #waitEndMs: number;

  constructor(modules: BackupModules) {
    this.#modules = modules;
    this.#waitEndMs = modules.clock.monotonic() + claimWaitMs;
  }

  get isPending(): boolean {
    return this.#modules.clock.monotonic() < this.#waitEndMs;
  }

  get isDone(): boolean {
    return this.#waitEndMs === Number.NEGATIVE_INFINITY;
  }

  async run(signal: AbortSignal): Promise<void> {
    for (let failures = 1; !(await this.#check(signal)); failures++)
      await sleep(this.#modules.clock, exponentialMs(retry, failures), signal);
    this.#waitEndMs = Number.NEGATIVE_INFINITY;
    await untilAborted(signal);
  }

  /** Leaves the claim by which the original of this restored swarm finds that it was replaced. */
  replaceOriginal(source: BackupTarget): Promise<void> {
    return this.#withOriginalsTarget(source, (target, signal) => target.supersedeClaim(signal));
  }

  /** Resumes the backups of this restored swarm, in the target of the original that it has replaced. */
  resumeBackups(source: BackupTarget): Promise<void> {
    return this.#withOriginalsTarget(source, (target, signal) => takeOver(target, this.#modules, signal));
  }

  async #withOriginalsTarget(
    source: BackupTarget,
    work: (target: Target, signal: AbortSignal) => Promise<void>,
  ): Promise<void> {
    const settings = this.#modules.store.cluster?.backups;
    // A restore suspends the backups. If they are off or running, there is no target to take from the original.
    if (!settings?.isSuspended) return;
    // The credentials in the backup may have expired.
    const env = source.url === settings.target ? { ...source.env } : settings.env;
    const target = new Target({ ...settings, env }, this.#modules);
    await within(this.#modules.clock, replaceMs, (signal) => work(target, signal));
  }

  /** False: the target did not respond. The next backup reports why. */
  async #check(signal: AbortSignal): Promise<boolean> {
    const settings = this.#modules.store.cluster?.backups;
    if (settings === undefined || settings.isSuspended) return true;
    const target = new Target(settings, this.#modules);
    try {
      await target.requireClaim(signal);
    } catch (error) {
      if (!(error instanceof Displaced)) return false;
      await suspend(error, target, this.#modules);
    }
    return true;
  }
}

/** Why a manager's host must not start tasks that write data. `err` is set if only a user can end the wait. */
export function dataHoldOf({ cluster }: View, isCheckPending: boolean): { message: string; err: string } | undefined {
  const { replacedBy, isSuspended = true } = cluster?.backups ?? {};
  if (replacedBy !== undefined) {
    const err = `this swarm was restored on ${replacedBy}, so its data here is stale: see 'skep system status'`;
    return { message: "waiting, because this swarm was replaced", err };
  }
  return isCheckPending && !isSuspended
    ? { message: "waiting for the backup target to confirm that this swarm was not replaced", err: "" }
    : undefined;
}

export async function suspend(
  displaced: Displaced,
  target: Target,
  { writer, log, claimCheck }: BackupModules,
): Promise<void> {
  // A swarm that was running while another took its target was never lost, so its data is not stale. The exception is
  // a restore that has explicitly marked it as replaced (`isMarked`).
  const replacedBy = claimCheck?.isDone && !displaced.isMarked ? undefined : displaced.replacedBy;
  await writer.update((tx) => {
    const { cluster } = tx;
    // The backups were turned off or set up anew in the meantime.
    if (cluster?.backups?.claim !== target.settings.claim) return;
    tx.put("cluster", { ...cluster, backups: { ...cluster.backups, isSuspended: true, replacedBy } });
  });
  // @log This swarm makes no backups until `skep backup init` gives it a target.
  log.warn("backups suspended", { reason: displaced.message });
}
