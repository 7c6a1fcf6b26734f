// Makes a task wait while another container writes its data (W7). It knows the node's own tasks directly, and all other
// containers from the last list.

import type { TaskAssignment } from "../../gen/skep/v1/dispatcher.ts";
import type { NodeFacts } from "../container/facts.ts";
import type { OtherContainers } from "../tasks/other-containers.ts";
import { conflictingData, type Writer, type WriterState, writerOfTask, writesData } from "./write-conflicts.ts";

export interface GatedTask {
  readonly assignment: TaskAssignment;
  /** Undefined: its container does not run, and no start is under way. */
  readonly writerState: WriterState | undefined;
}

/** The reason why a task may not start yet. `err` is set when only a user can end the wait. */
export interface StartBlocker {
  readonly message: string;
  readonly err: string;
}

/** The containers of another orchestrator on the same engine, which starts them without asking. */
export interface OutsideWriters {
  /** Call it before `blockerFor`. Undefined: the engine is not shared, so no list is needed. */
  list(signal: AbortSignal): Promise<void> | undefined;
  blockerFor(own: Writer): StartBlocker | undefined;
}

export class WriteGate {
  readonly #others: Pick<OtherContainers, "writers" | "requestRefresh">;
  readonly #node: () => NodeFacts;
  readonly #outside: OutsideWriters | undefined;
  /** The tasks that keep data. Their writers are computed at the first need, because templates need the engine. */
  readonly #tasks = new Map<GatedTask, Writer | undefined>();

  constructor(
    others: Pick<OtherContainers, "writers" | "requestRefresh">,
    node: () => NodeFacts,
    outside?: OutsideWriters,
  ) {
    this.#outside = outside;
    this.#others = others;
    this.#node = node;
  }

  add(task: GatedTask): void {
    if (writesData(task.assignment)) this.#tasks.set(task, undefined);
  }

  delete(task: GatedTask): void {
    this.#tasks.delete(task);
  }

  /** The volumes and directories of the tasks, also of those that have failed or wait for a restart. */
  get writtenData(): readonly string[] {
    return [...this.#tasks.keys()].flatMap(({ assignment }) => writerOfTask(assignment, this.#node()).data);
  }

  /** Looks for the containers of another orchestrator. Undefined: `blockerFor` needs no such list. */
  listFor(task: GatedTask, signal: AbortSignal): Promise<void> | undefined {
    return this.#tasks.has(task) ? this.#outside?.list(signal) : undefined;
  }

  /** Undefined: the task may start. The caller must then set its `writerState` before any await, or two could start. */
  blockerFor(task: GatedTask): StartBlocker | undefined {
    if (!this.#tasks.has(task)) return undefined;
    const own = this.#writerOf(task);
    for (const other of this.#tasks.keys()) {
      const writerState = other === task ? undefined : other.writerState;
      const blocker = writerState && conflictBlocker(task.assignment, own, this.#writerOf(other), writerState);
      if (blocker) return blocker;
    }
    const blocker = this.#externalBlocker(task.assignment, own);
    if (blocker) this.#others.requestRefresh();
    return blocker ?? this.#outside?.blockerFor(own);
  }

  #externalBlocker(task: TaskAssignment, own: Writer): StartBlocker | undefined {
    const { writers } = this.#others;
    if (!writers) return { message: "waiting for the engine's list of containers", err: "" };
    for (const { writer, writerState } of writers) {
      const blocker = conflictBlocker(task, own, writer, writerState);
      if (blocker) return blocker;
    }
    return undefined;
  }

  #writerOf(task: GatedTask): Writer {
    const writer = this.#tasks.get(task) ?? writerOfTask(task.assignment, this.#node());
    this.#tasks.set(task, writer);
    return writer;
  }
}

function conflictBlocker(
  task: TaskAssignment,
  own: Writer,
  other: Writer,
  writerState: WriterState,
): StartBlocker | undefined {
  const data = conflictingData(task, own, other, writerState);
  if (data === undefined) return undefined;
  const message = `waiting for ${other.name} to stop, because it still writes to ${data}`;
  const err = `container ${other.name} of another node or swarm still writes to ${data}: stop it on this host`;
  return { message, err: writerState === "foreign" ? err : "" };
}
