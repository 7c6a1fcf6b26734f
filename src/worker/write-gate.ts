// Holds a task back while a rival writes its data (W7). It knows the node's own tasks first hand, and all other
// containers from the last list.

import type { TaskAssignment } from "../gen/skep/v1/dispatcher.js";
import type { NodeFacts } from "./container/facts.js";
import type { OtherContainers } from "./other-containers.js";
import { contestedData, type Fate, type Writer, writerOfTask, writesData } from "./rivals.js";

export interface GatedTask {
  readonly assignment: TaskAssignment;
  /** Undefined: its container does not run, and no start is under way. */
  readonly fateIfWriting: Fate | undefined;
}

/** The reason why a task may not start yet. `err` is set when only a user can end the wait. */
export interface Hold {
  readonly message: string;
  readonly err: string;
}

export class WriteGate {
  readonly #others: Pick<OtherContainers, "writers" | "lookSoon">;
  readonly #node: () => NodeFacts;
  /** The tasks that keep data. Their writers are computed at the first need, because templates need the engine. */
  readonly #tasks = new Map<GatedTask, Writer | undefined>();

  constructor(others: Pick<OtherContainers, "writers" | "lookSoon">, node: () => NodeFacts) {
    this.#others = others;
    this.#node = node;
  }

  add(task: GatedTask): void {
    if (writesData(task.assignment)) this.#tasks.set(task, undefined);
  }

  delete(task: GatedTask): void {
    this.#tasks.delete(task);
  }

  /** Undefined: the task may start. The caller must count as writing before it awaits anything. */
  holdOf(task: GatedTask): Hold | undefined {
    if (!this.#tasks.has(task)) return undefined;
    const own = this.#writerOf(task);
    for (const other of this.#tasks.keys()) {
      const fate = other === task ? undefined : other.fateIfWriting;
      const hold = fate && holdFor(task.assignment, own, this.#writerOf(other), fate);
      if (hold) return hold;
    }
    const hold = this.#holdByOthers(task.assignment, own);
    if (hold) this.#others.lookSoon();
    return hold;
  }

  #holdByOthers(task: TaskAssignment, own: Writer): Hold | undefined {
    const { writers } = this.#others;
    if (!writers) return { message: "waiting for the engine's list of containers", err: "" };
    for (const { writer, fate } of writers) {
      const hold = holdFor(task, own, writer, fate);
      if (hold) return hold;
    }
    return undefined;
  }

  #writerOf(task: GatedTask): Writer {
    const writer = this.#tasks.get(task) ?? writerOfTask(task.assignment, this.#node());
    this.#tasks.set(task, writer);
    return writer;
  }
}

function holdFor(task: TaskAssignment, own: Writer, other: Writer, fate: Fate): Hold | undefined {
  const data = contestedData(task, own, other, fate);
  if (data === undefined) return undefined;
  const message = `waiting for ${other.name} to stop, because it still writes to ${data}`;
  const err = `container ${other.name} of another node or swarm still writes to ${data}: stop it on this host`;
  return { message, err: fate === "foreign" ? err : "" };
}
