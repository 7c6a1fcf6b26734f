// Finds out whether a task's container ended by itself or with its engine (R-1017).

import type { Engine } from "../../engine/index.ts";
import { type LocalTask } from "./local-task.ts";

/**
 * An engine that dies this soon after a task's start may have been crashed by that task: a healthcheck first runs after
 * 30 s.
 */
const crashWindowMs = 60_000;

/** `killedEngine`: the engine died shortly after the task's start for the second time in a row. */
export type EndCause = "itself" | "engine" | "killedEngine";

export class TaskOutages {
  /** Whether the engine may have been away since the container last ran. */
  #isPossible: boolean;
  /** Whether this process noticed that the engine went away. */
  #wasSeen = false;
  #crashCount = 0;

  constructor(isPossible: boolean) {
    this.#isPossible = isPossible;
  }

  get isPossible(): boolean {
    return this.#isPossible;
  }

  /** The engine's stream of events broke. The engine may be stopping, which ends its containers. */
  onEngineDisconnect(): void {
    this.#isPossible = true;
    this.#wasSeen = true;
  }

  /** Notes that the container was checked after the outage. */
  settle(): void {
    this.#isPossible = false;
    this.#wasSeen = false;
  }

  async causeOf(
    containerId: string,
    { sinceStartMs, memo }: LocalTask,
    engine: Engine,
    signal: AbortSignal,
  ): Promise<EndCause> {
    // If the engine cannot tell, and it was away, its own end is the likelier cause.
    const outage =
      (await engine.outageOf(containerId, signal, memo.hadLiveRestore)) ?? (this.#wasSeen ? "stopped" : "none");
    // `none`: the engine did not end the container. Otherwise the engine has `stopped` in order, or has `crashed`.
    if (outage === "none") return "itself";
    if (outage === "crashed") this.#crashCount = sinceStartMs < crashWindowMs ? this.#crashCount + 1 : 0;
    return outage === "crashed" && this.#crashCount >= 2 ? "killedEngine" : "engine";
  }
}
