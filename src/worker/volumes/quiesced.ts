// The volumes of this node whose writers are paused or stopped for a backup. No task starts on such a volume. This
// lives in memory only, so the tasks run again after any end of the daemon.

import { SwarmError } from "../../base/index.ts";

/** A task that can write to volumes. */
export interface QuiescibleTask {
  readonly id: string;
  readonly isJob: boolean;
  /** A start of its container is under way. */
  readonly isStarting: boolean;
  /**
   * Whether the task runs again after a backup has stopped it. One that the leader no longer wants counts as `back`.
   */
  readonly comeback: "back" | "pending" | { readonly failure: string };
  writes(volume: string): boolean;
  /** Makes the task decide again. */
  wake(): void;
}

/** `closed`: no writer starts. `stopped`: the running tasks also stop. */
type Gate = "closed" | "stopped";

export interface Pause {
  /** The wall time by which every health check from before the pause has started. */
  readonly atMs: number;
  readonly isOver: boolean;
}

/** Far more than the containers of a node. */
const pausesMax = 4_096;

export class QuiescedVolumes {
  readonly tasks = new Set<QuiescibleTask>();
  /** The commands that the engine has been asked for, and that have no process yet. */
  readonly startingCommands = new Set<{ readonly containerId: string }>();
  readonly #gates = new Map<string, Gate>();
  /** For each task, the `mark` after its volume was last opened. */
  readonly #openedAt = new WeakMap<QuiescibleTask, number>();
  /** By container ID, with the newest last. */
  readonly #pauses = new Map<string, Pause>();
  #openings = 0;

  lastPause(containerId: string): Pause | undefined {
    return this.#pauses.get(containerId);
  }

  notePause(containerIds: readonly string[], pause: Pause): void {
    for (const id of containerIds) {
      this.#pauses.delete(id);
      this.#pauses.set(id, pause);
    }
    for (const id of [...this.#pauses.keys()].slice(0, -pausesMax)) this.#pauses.delete(id);
  }

  /** Counts how often a volume was reopened. A caller notes it, and later passes it to `hasHeld` as a point in time. */
  get mark(): number {
    return this.#openings;
  }

  /** Whether a backup may have kept any container of this node still since the mark. */
  hasHeldAny(mark: number): boolean {
    return this.#gates.size > 0 || mark !== this.#openings;
  }

  /** Whether a backup may have kept the task still at any time since the mark. */
  hasHeld(taskId: string, mark: number): boolean {
    if (!this.hasHeldAny(mark)) return false;
    const task = [...this.tasks].find(({ id }) => id === taskId);
    return task !== undefined && ((this.#openedAt.get(task) ?? 0) > mark || this.blockerOf(task) !== undefined);
  }

  /** open → closed. */
  close(volume: string): void {
    if (this.#gates.has(volume))
      throw new SwarmError("FailedPrecondition", `another backup of volume ${volume} is in progress`);
    this.#gates.set(volume, "closed");
  }

  /** closed → stopped. */
  stop(volume: string): void {
    this.#gates.set(volume, "stopped");
    for (const task of this.writersOf(volume)) task.wake();
  }

  /** closed or stopped → open. */
  open(volume: string): void {
    this.#gates.delete(volume);
    this.#openings += 1;
    for (const task of this.writersOf(volume)) {
      this.#openedAt.set(task, this.#openings);
      task.wake();
    }
  }

  writersOf(volume: string): readonly QuiescibleTask[] {
    return [...this.tasks].filter((task) => task.writes(volume));
  }

  /** The volume that keeps this task from starting. */
  blockerOf(task: QuiescibleTask): string | undefined {
    return [...this.#gates.keys()].find((volume) => task.writes(volume));
  }

  mustStop(task: QuiescibleTask): boolean {
    return [...this.#gates].some(([volume, gate]) => gate === "stopped" && task.writes(volume));
  }
}
