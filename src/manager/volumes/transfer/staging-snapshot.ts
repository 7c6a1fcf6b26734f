// Has a node copy a volume into a staging copy beside it. The writers run during the first passes, and are paused for
// the last pass. If that pause cannot keep its bound, they are stopped for the last pass instead.

import { isKind, newId, type Random, SwarmError } from "../../../base/index.ts";
import { Quiesce, type TransferResult, TransferStep } from "../../../gen/skep/v1/transfer.ts";
import { longPauseError, pauseMsMax } from "../../../model/index.ts";
import type { ProgressReporter } from "./events.ts";
import type { OrderOf } from "./orders.ts";

/** A running task can spoil a pass, and a container that ends or starts spoils a pause. */
const triesMax = 3;
/** Each live pass brings what the tasks wrote during the pass before, so the passes get shorter. */
const catchUpsMax = 2;

export interface SnapshotModules {
  /** Runs a step of this backup on the volume's node. */
  readonly step: (order: OrderOf<TransferStep.SNAPSHOT>) => Promise<TransferResult>;
  readonly progress: ProgressReporter["progress"];
  readonly random: Random;
  /** No writer is paused if two passes in a row find no change. */
  readonly skipsIdlePause?: boolean;
  /** Makes the error that replaces a stop of the writers. Without one, they may be stopped. */
  readonly refuseStop?: (why: SwarmError) => Error | undefined;
}

export interface LastPass {
  readonly result: TransferResult;
  /** Why the writers were stopped. Undefined: they were paused. */
  readonly whyStopped: string | undefined;
}

export class StagingSnapshot {
  readonly #modules: SnapshotModules;
  /** The pass that the staging copy has. Empty: none. */
  #base = "";
  #whyStopped: SwarmError | undefined;

  constructor(modules: SnapshotModules) {
    this.#modules = modules;
  }

  async take(): Promise<LastPass> {
    for (let count = 1; ; count++) {
      const isIdle = (await this.#catchUp()) && this.#modules.skipsIdlePause;
      const result = (isIdle ? await this.#idlePass() : undefined) ?? (await this.#lastPass());
      if (result.incomplete === "") return { result, whyStopped: this.#whyStopped?.message };
      // An incomplete copy gets one more try from scratch, unless a writer has failed to resume.
      if (count >= 2 || result.notResumed !== "") {
        throw new SwarmError("Aborted", [result.incomplete, result.notResumed].filter(Boolean).join("\n"));
      }
      this.#base = "";
    }
  }

  /** Repeats the live passes. The last one tells how long the pause would take. Returns whether it found no change. */
  async #catchUp(): Promise<boolean> {
    this.#modules.progress("copying");
    await this.#pass(Quiesce.NONE);
    for (let count = 1; ; count++) {
      const { quiescedMs, isUnchanged = false } = await this.#pass(Quiesce.NONE);
      // A live pass pauses nothing, so its `quiescedMs` estimates how long a pause would have been.
      if (quiescedMs < pauseMsMax) return isUnchanged;
      if (count < catchUpsMax) continue;
      this.#whyStopped = longPauseError("the copy needs");
      return isUnchanged;
    }
  }

  /** Finishes the copy without a pause. Undefined: a file has changed after all, and the copy is as it was. */
  async #idlePass(): Promise<TransferResult | undefined> {
    const { step, random } = this.#modules;
    const pass = { pass: newId(random), base: this.#base, quiesce: Quiesce.PAUSE, expectsIdle: true };
    const result = await step({ step: TransferStep.SNAPSHOT, isSnapshot: true, ...pass });
    return result.isUnchanged ? result : undefined;
  }

  async #lastPass(): Promise<TransferResult> {
    try {
      if (this.#whyStopped === undefined) return await this.#pass(Quiesce.PAUSE);
    } catch (error) {
      if (!isKind(error, "DeadlineExceeded")) throw error;
      this.#whyStopped = error;
    }
    const why = this.#whyStopped;
    const refusal = this.#modules.refuseStop?.(why);
    if (refusal) throw refusal;
    this.#modules.progress("stopping");
    return this.#pass(Quiesce.STOP).catch((error: unknown) => {
      throw error instanceof SwarmError ? new SwarmError(error.kind, `${why.message}\n${error.message}`) : error;
    });
  }

  async #pass(quiesce: Quiesce): Promise<TransferResult> {
    const { step, random } = this.#modules;
    for (let count = 1; ; count++) {
      const pass = newId(random);
      try {
        const result = await step({ step: TransferStep.SNAPSHOT, isSnapshot: true, pass, base: this.#base, quiesce });
        this.#base = pass;
        return result;
      } catch (error) {
        // A live pass fails as Unknown if a task's writes disturb it, and a paused one as Aborted if a container ends
        // or starts. Both are worth another try.
        const isSpoilt = isKind(error, quiesce === Quiesce.NONE ? "Unknown" : "Aborted");
        if (!isSpoilt || quiesce === Quiesce.STOP || count >= triesMax) throw error;
      }
    }
  }
}
