// Remembers the tasks whose retained lines a client got, for the time after their deletion. The Docker CLI looks up the
// task of each line, and ends with an error if it finds none.

import type { Clock } from "../../base/index.ts";
import { Task, TaskState } from "../../gen/skep/v1/objects.ts";

/** More than the lines that can be under way to a client. */
const tasksMax = 20_000;
/** The time for which a deleted task can be inspected after its retained lines were read. */
const keptMs = 3_600_000;

export type DeletedTask = Pick<Task, "id" | "serviceId" | "nodeId" | "slot">;

export class DeletedTasks {
  readonly #clock: Clock;
  /** The oldest comes first. */
  readonly #tasks = new Map<string, DeletedTask & { readonly untilMs: number }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  add(task: DeletedTask): void {
    this.#tasks.delete(task.id);
    if (this.#tasks.size >= tasksMax) this.#tasks.delete(this.#tasks.keys().next().value ?? "");
    this.#tasks.set(task.id, { ...task, untilMs: this.#clock.monotonic() + keptMs });
  }

  get(id: string): Task | undefined {
    const { untilMs = 0, ...task } = this.#tasks.get(id) ?? {};
    if (untilMs <= this.#clock.monotonic()) return undefined;
    const status = { state: TaskState.REMOVE, message: "deleted; only its logs are retained" };
    return Task.fromPartial({ ...task, desiredState: TaskState.REMOVE, status });
  }
}
