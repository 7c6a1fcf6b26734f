// Hands the secrets and configs that the leader sends to the tasks of this node. They never reach the node's disk.

import type { AssignedPayload, PayloadDelivery, TaskAssignment } from "../../gen/skep/v1/dispatcher.ts";
import { TaskState } from "../../gen/skep/v1/objects.ts";
import { isTerminal, usesPayloads } from "../../model/index.ts";
import type { PayloadsById } from "./files.ts";
import { type PayloadModules, removeFiles, TaskPayloads } from "./task-payloads.ts";

export class NodePayloads {
  readonly #modules: PayloadModules;
  #delivered = new Map<string, AssignedPayload>();
  /** Tasks whose files an earlier daemon wrote, and which this daemon does not know yet. */
  #inherited = new Set<string>();

  constructor(modules: PayloadModules) {
    this.#modules = modules;
  }

  /** Finds the files of earlier daemons. Call it before the first task is made. */
  async restore(): Promise<void> {
    this.#inherited = new Set(await this.#modules.directory.tasks());
  }

  /**
   * Undefined: the task has no secret and no config. `directory` is the ID of the task that created the container,
   * which is an earlier task if this one reuses its container.
   */
  of(task: TaskAssignment, state: TaskState = TaskState.ASSIGNED, directory = task.id): TaskPayloads | undefined {
    if (!usesPayloads(task.spec?.container)) return undefined;
    // The tasks of one container share a directory, which belongs to the one that may be running.
    const mayHaveFiles = !isTerminal(state) && (directory === task.id || state >= TaskState.STARTING);
    return new TaskPayloads(
      { task, directory, hasFiles: mayHaveFiles && this.#inherited.delete(directory) },
      this.#modules,
    );
  }

  /** Returns the secrets and configs delivered so far. A delivery may span several messages, and ends with `last`. */
  receive(delivery: PayloadDelivery | undefined): PayloadsById {
    const delivered = this.#delivered;
    for (const payload of delivery?.payloads ?? []) delivered.set(payload.id, payload);
    if (delivery?.last) this.#delivered = new Map();
    return delivered;
  }

  /** Removes the files that belong to no task. Call it when the node knows all its tasks. Never rejects. */
  async removeStrays(isInUse = (_taskId: string): boolean => false): Promise<void> {
    for (const taskId of this.#inherited) {
      this.#inherited.delete(taskId);
      if (!isInUse(taskId)) await removeFiles(taskId, this.#modules);
    }
  }
}
