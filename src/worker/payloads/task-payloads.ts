// The secrets and configs of one task. They are in this process until the task starts, and in files until it ends.

import { type Log, messageOf, Wake } from "../../base/index.ts";
import type { CreateContainer } from "../../engine/index.ts";
import type { TaskAssignment } from "../../gen/skep/v1/dispatcher.ts";
import { TaskState } from "../../gen/skep/v1/objects.ts";
import { isTerminal, payloadUses } from "../../model/index.ts";
import type { NodeFacts } from "../container/facts.ts";
import type { PayloadDirectory } from "./directory.ts";
import { type PayloadsById, renderTaskContent, type TaskContent, withContent } from "./files.ts";

export interface PayloadModules {
  readonly directory: PayloadDirectory;
  readonly node: () => NodeFacts;
  readonly log: Log;
}

export class TaskPayloads {
  readonly #task: TaskAssignment;
  readonly #modules: PayloadModules;
  readonly #delivered = new Wake();
  #payloads: PayloadsById | undefined;
  #hasFiles: boolean;
  /** The ID of the task that created the container. */
  #directory: string;
  #removal: Promise<void> | undefined;

  constructor(
    options: { readonly task: TaskAssignment; readonly directory: string; readonly hasFiles: boolean },
    modules: PayloadModules,
  ) {
    this.#task = options.task;
    this.#directory = options.directory;
    this.#hasFiles = options.hasFiles;
    this.#modules = modules;
  }

  /** Whether a leader must send the payloads before a task in this state can go on. */
  areMissing(state: TaskState): boolean {
    if (isTerminal(state) || this.#payloads) return false;
    // A prepared container may have to be created again.
    return state <= TaskState.READY || !this.#hasFiles;
  }

  /** Picks the task's own payloads from the payloads that came with its assignment. */
  take(delivered: PayloadsById): void {
    const own = payloadUses(this.#task.spec?.container).flatMap(({ id }) => delivered.get(id) ?? []);
    this.#payloads = new Map(own.map((payload) => [payload.id, payload]));
    this.#delivered.notify();
  }

  /** Writes the files, and returns the container with them. */
  async mountedIn(config: CreateContainer, signal: AbortSignal): Promise<CreateContainer> {
    const content = await this.#content(signal);
    return withContent(config, content, await this.#write(content));
  }

  /** Resolves when the files exist. After a reboot that needs a leader. */
  async beforeStart(signal: AbortSignal): Promise<void> {
    if (!this.#hasFiles) await this.#write(await this.#content(signal));
  }

  afterStart(): void {
    this.#payloads = undefined;
  }

  /** Whether `mountedIn` works without a leader. */
  get canMount(): boolean {
    return this.#payloads !== undefined;
  }

  /** Removes the task's files. The task has ended. Never rejects. */
  async release(): Promise<void> {
    this.#payloads = undefined;
    if (this.#hasFiles) this.#removal = removeFiles(this.#directory, this.#modules);
    this.#hasFiles = false;
    if (this.#removal) await this.#removal;
  }

  /** Makes the next start write the files where the container of this task mounts them. */
  async moveTo(creatorId: string): Promise<void> {
    if (creatorId === this.#directory) return;
    if (this.#hasFiles) await removeFiles(this.#directory, this.#modules);
    this.#hasFiles = false;
    this.#directory = creatorId;
  }

  async #content(signal: AbortSignal): Promise<TaskContent> {
    const { log, node } = this.#modules;
    const { id, serviceName } = this.#task;
    if (!this.#payloads)
      // @log A reboot removed the files. The task starts when the node reaches a leader.
      log.warn("task is waiting for its secrets and configs from a manager", { service: serviceName, id });
    while (!this.#payloads) await this.#delivered.wait(signal);
    return renderTaskContent(this.#task, node(), this.#payloads);
  }

  async #write({ files }: TaskContent): Promise<readonly string[]> {
    const paths = await this.#modules.directory.write(this.#directory, files);
    this.#hasFiles = true;
    return paths;
  }
}

/** Never rejects. The next start of the daemon tries again. */
export async function removeFiles(taskId: string, { directory, log }: PayloadModules): Promise<void> {
  await directory.remove(taskId).catch((error: unknown) => {
    // @log The next start of the daemon retries.
    log.warn("removing the secrets and configs of a finished task failed", { id: taskId, error: messageOf(error) });
  });
}
