// Watches the containers of a project exit, for an attached `up` and for `wait`.

import { stateProgress, type Task } from "../../../docker/index.ts";
import type { CommandContext } from "../../command.ts";
import type { Outline } from "../../deploy/decide/keys.ts";
import { retryDuringOutage } from "../../progress/wait.ts";
import { type Container, isRunning, listContainers } from "./containers.ts";

export interface Exit extends Container {
  readonly code: number;
}

export const exitPollMs = 500;

export class ExitWatcher {
  readonly #project: Outline;
  readonly #context: CommandContext;
  /** The IDs of the tasks that are already known to have exited. */
  #ended = new Set<string>();
  /** By task ID, as of the last poll. */
  #running = new Map<string, Container>();

  constructor(project: Outline, context: CommandContext) {
    this.#project = project;
    this.#context = context;
  }

  /** Call it before a deploy. Neither earlier exits nor the tasks that the deploy replaces are reported. */
  async skipPast(): Promise<void> {
    await this.poll();
    this.#running.clear();
  }

  /** Resolves with the exits since the last call, oldest first. */
  async poll(
    signal?: AbortSignal,
  ): Promise<{ readonly containers: readonly Container[]; readonly exits: readonly Exit[] }> {
    const { client, io } = this.#context;
    const listed = await retryDuringOutage(() => listContainers(this.#project, [], client), io, signal);
    const containers = listed.filter(({ service }) => !service.OneOffOf);
    const all = containers.flatMap((each) => [each.task, ...each.earlier].map((task) => ({ ...each, task })));
    const ids = new Set(all.map(({ task }) => task.ID));
    const ended = all.filter(({ task }) => hasEnded(task));
    const wasRunning = (task: Task): boolean => this.#running.has(task.ID);
    // A task that a deploy has replaced is no exit, unless this watcher has seen it run.
    const wasReplaced = ({ task, service }: Container): boolean => task.Status.State === "shutdown" && !service.Stopped;
    const newlyEnded = ended
      .filter(({ task }) => !this.#ended.has(task.ID))
      .filter((each) => !wasReplaced(each) || wasRunning(each.task))
      .sort((a, b) => Date.parse(a.task.Status.Timestamp) - Date.parse(b.task.Status.Timestamp));
    // A task that ran at the last poll and is no longer listed was removed, which is an exit too.
    const deleted = [...this.#running.values()].filter(({ task }) => !ids.has(task.ID));
    const exits = [...newlyEnded, ...deleted];
    // A task that was already stopping when it was first seen is being replaced, so its end must not count.
    const running = all
      .filter(({ task }) => isRunning(task))
      .filter(({ task }) => task.DesiredState !== "shutdown" || wasRunning(task));
    this.#ended = new Set(ended.map(({ task }) => task.ID));
    this.#running = new Map(running.map((each) => [each.task.ID, each]));
    return { containers, exits: exits.map((each) => ({ ...each, code: exitCodeOf(each.task) })) };
  }
}

/** Whether the task is in a state after `running`, whose progress is 1. */
export const hasEnded = ({ Status }: Task): boolean => stateProgress(Status.State) > 1;

/** A task that was rejected, lost or removed has no code of its own, and must not look like a success. */
export function exitCodeOf({ Status: { State, ContainerStatus } }: Task): number {
  const code = ContainerStatus?.ExitCode ?? 0;
  if (code > 0) return code;
  const wasStopped = State === "shutdown" && Boolean(ContainerStatus?.ContainerID);
  return State === "complete" || wasStopped ? 0 : 1;
}
