// Ends the previews whose time is over, and removes those that have ended.

import { millis, truncate } from "../../../base/index.ts";
import { AuditRecord } from "../../../gen/skep/v1/audit.ts";
import type { Preview } from "../../../gen/skep/v1/releases.ts";
import { LeaderLoop, type LoopModules, previewOf, previewsIn } from "../../../store/index.ts";
import { appendRecord } from "../audit/rings.ts";
import { endPreview } from "./open.ts";
import { PreviewRemoval, type RemovalModules, type Wait } from "./removal.ts";

/** The grace period for previews after an election or a clock jump, unless their lifetime is shorter. */
const settleMs = 10 * 60_000;
const jumpMinMs = 60_000;
const checkEveryMs = 10_000;
/** Previews that are removed at the same time. */
const removalsMax = 8;
/** The time that a node or an object can block removal before the problem `preview-not-removed` is reported. */
const blockerWaitMs = 30_000;
/** The time for a preview's tasks to stop before that problem is reported. */
const tasksWaitMs = 5 * 60_000;
const blockerLengthMax = 300;

interface PreviewLoopModules extends LoopModules, RemovalModules {
  /** Whether the other nodes outvote the clock of this leader. */
  readonly isClockWrong: () => Promise<boolean>;
}

interface Progress {
  readonly removal: PreviewRemoval;
  nextMs: number;
  wait?: { readonly isForTasks: boolean; readonly sinceMs: number };
}

export class PreviewLoop extends LeaderLoop<PreviewLoopModules> {
  readonly tables = ["stack"] as const;
  readonly #jobs = this.newJobs(removalsMax);
  readonly #progress = new Map<string, Progress>();
  /** When this leader first saw each version of a preview. */
  readonly #seenAtMs = new WeakMap<Preview, number>();
  #steady: { readonly sinceMs: number; readonly offsetMs: number } | undefined;

  async work(): Promise<number | undefined> {
    const { store } = this.modules;
    const steadyMs = this.#steadyMs();
    const waitsMs: number[] = [];
    for (const [stack, preview] of previewsIn(store)) {
      const leftMs = preview.removal ? this.#remove(stack) : this.#leftMs(preview, steadyMs);
      if (leftMs <= 0 && !preview.removal) await this.#expire(stack, preview);
      waitsMs.push(leftMs > 0 ? leftMs : checkEveryMs);
    }
    // A write with an unknown outcome may have ended a removal.
    for (const stack of this.#progress.keys()) if (!previewOf(store, stack)?.removal) this.#progress.delete(stack);
    return waitsMs.length === 0 ? undefined : Math.min(checkEveryMs, ...waitsMs);
  }

  /** How long this manager has led without a jump of its wall clock. */
  #steadyMs(): number {
    const { clock } = this.modules;
    const nowMs = clock.monotonic();
    const offsetMs = clock.now() - clock.monotonic();
    const isSteady = this.#steady && Math.abs(offsetMs - this.#steady.offsetMs) < jumpMinMs;
    this.#steady = { sinceMs: isSteady ? (this.#steady?.sinceMs ?? nowMs) : nowMs, offsetMs };
    return nowMs - this.#steady.sinceMs;
  }

  /** A preview that this leader has seen for its whole time is over, whatever a wall clock says. */
  #leftMs(preview: Preview, steadyMs: number): number {
    const { clock } = this.modules;
    const seenMs = clock.monotonic() - this.#seenAtMs.getOrInsertComputed(preview, () => clock.monotonic());
    // Otherwise `expiresAt` decides, but only after the clock has been steady for `settleMs`.
    return Math.min(preview.validMs - seenMs, Math.max(millis(preview.expiresAt) - clock.now(), settleMs - steadyMs));
  }

  async #expire(stack: string, preview: Preview): Promise<void> {
    const { store, writer, clock, log, isClockWrong } = this.modules;
    // A locked stack is being deployed, which extends its life.
    if (store.table("stackLock").get(stack) || (await isClockWrong())) return;
    const hasEnded = await writer.update((tx) => {
      if (previewOf(tx, stack) !== preview || tx.table("stackLock").get(stack)) return false;
      endPreview(tx, stack, clock.now());
      const record = { user: "skep", auth: "none", action: "remove", object: "stack", name: stack, result: "ok" };
      appendRecord(tx, "change", {
        ...AuditRecord.fromPartial(record),
        timeMs: Math.floor(clock.now()),
        changes: ["expired"],
      });
      return true;
    });
    if (hasEnded) log.info("preview expired", { stack });
  }

  /** Starts the next attempt if it is due, and returns the time until then. */
  #remove(stack: string): number {
    const progress = this.#progress.getOrInsertComputed(stack, () => ({
      removal: new PreviewRemoval(stack, this.modules),
      nextMs: 0,
    }));
    const leftMs = progress.nextMs - this.modules.clock.monotonic();
    if (leftMs <= 0) this.#jobs.start(stack, () => this.#attempt(stack, progress));
    return leftMs;
  }

  async #attempt(stack: string, progress: Progress): Promise<void> {
    const { store, log } = this.modules;
    const preview = previewOf(store, stack);
    if (!preview?.removal) return;
    const wait = await progress.removal.attempt(preview);
    if (wait) return this.#noteWait(stack, progress, wait);
    this.#progress.delete(stack);
    log.info("preview removed", { stack });
  }

  /** Stores a blocker only when it lasts. After an election, for example, all nodes are away for a moment. */
  async #noteWait(stack: string, progress: Progress, { blocker: text, isForTasks }: Wait): Promise<void> {
    const { store, writer, clock } = this.modules;
    const nowMs = clock.monotonic();
    const sinceMs = progress.wait?.isForTasks === isForTasks ? progress.wait.sinceMs : nowMs;
    const isLong = nowMs - sinceMs >= (isForTasks ? tasksWaitMs : blockerWaitMs);
    progress.wait = { isForTasks, sinceMs };
    progress.nextMs = nowMs + (isLong ? checkEveryMs : isForTasks ? 250 : 2_000);
    const blocker = truncate(text, blockerLengthMax);
    if (!isLong || previewOf(store, stack)?.removal?.obstacle === blocker) return;
    await writer.update((tx) => {
      const row = tx.table("stack").get(stack);
      if (row?.preview?.removal)
        tx.put("stack", {
          ...row,
          preview: { ...row.preview, removal: { ...row.preview.removal, obstacle: blocker } },
        });
    });
  }
}
