// One log subscription: finds its containers, reads them, and puts their lines in the order of time.

import { MergedStream, messageOf, type Random, SwarmError, secondsAfter } from "../../base/index.ts";
import type { ContainerSummary, LogOptions } from "../../engine/index.ts";
import type { LogBatch, LogReadOptions, LogSubscription } from "../../gen/skep/v1/logs.ts";
import { logLineBytes, logOwnerTest, logTimestamp, searchLogs, withoutFilter } from "../../model/index.ts";
import { taskFromLabels, taskIdOf, taskLabel } from "../container/names.ts";
import type { EngineModules } from "../engine-modules.ts";
import type { Adoption } from "../state.ts";
import { ContainerWatch } from "../tasks/container-watch.ts";
import { failureItem, type LogItem, toBatches } from "./batches.ts";
import type { FailedLogs } from "./failed-logs.ts";
import { RetainedLines } from "./retained/lines.ts";
import type { RetainedLogs } from "./retained/retained.ts";
import { linesAndRotation } from "./retained/rotation.ts";

/** How long a line waits for older ones of other containers. It is short, as they share a clock and an engine. */
const windowMs = 50;
/** Retained lines are older than those of the containers, and their files may be slow to open. */
const retainedWindowMs = 5_000;
/** The maximum number of bytes of lines that wait for their order. */
const bufferedBytesMax = 1024 * 1024;
/** The maximum number of containers read at once, for all subscriptions. Other work needs the engine too. */
const containersMax = 256;

export interface LogReaderModules extends EngineModules {
  readonly random: Random;
  readonly failedLogs?: FailedLogs | undefined;
  readonly retainedLogs?: RetainedLogs | undefined;
  /** The labels of this node's containers. */
  readonly labels: Readonly<Record<string, string>>;
  /** The number of containers being read, for all subscriptions. */
  readonly readers: { count: number };
  /** A task may *adopt* an earlier task's container. They share its log, and it keeps the labels of the first. */
  readonly adoptionOf?: (taskId: string) => Adoption | undefined;
}

interface Container {
  readonly id: string;
  readonly taskId: string;
  /** Whether the container is being read, or turned out to be unreadable. */
  isRead: boolean;
  /** The time of the container's last line. */
  last?: string;
}

export class LogReader {
  readonly #subscription: LogSubscription;
  readonly #options: LogReadOptions;
  readonly #modules: LogReaderModules;
  readonly #stream: MergedStream<LogItem>;
  readonly #containers = new Map<string, Container>();
  readonly #retained: RetainedLines | undefined;
  #hasScanned = false;
  #failures = 0;

  constructor(subscription: LogSubscription, modules: LogReaderModules) {
    this.#subscription = subscription;
    this.#modules = modules;
    const read = subscription.options ?? { follow: false, since: "", stdout: true, stderr: true };
    // A task that has adopted its container owns only the later lines.
    const adoptedAt = (modules.adoptionOf?.(subscription.taskId)?.atMs ?? 0) / 1_000;
    this.#options = adoptedAt > Number(read.since) ? { ...read, since: adoptedAt.toFixed(3) } : read;
    const files = read.retained ? modules.retainedLogs?.files : undefined;
    this.#retained = files && new RetainedLines(files, subscription, this.#options);
    const order = { windowMs: files && !read.follow ? retainedWindowMs : windowMs, expectMs: 0 };
    const bytesOf = ({ line }: LogItem) => logLineBytes(line);
    this.#stream = new MergedStream({ ...order, bytesMax: bufferedBytesMax, bytesOf }, modules.clock);
  }

  /** All lines, to be read once. They end with the last line, unless the subscription follows. */
  async *batches(signal: AbortSignal): AsyncGenerator<LogBatch, void, void> {
    void this.#find(signal)
      .catch((error: unknown) => signal.aborted || this.#emitError(error))
      .finally(() => this.#options.follow || this.#stream.finish());
    const { clock } = this.#modules;
    const all = toBatches(this.#stream.read(signal), this.#subscription, clock, signal);
    // The filter comes after the bound on the speed, so that the bound also holds for a search.
    yield* this.#options.filter ? searchLogs(all, this.#options, clock) : all;
  }

  async #find(signal: AbortSignal): Promise<void> {
    const { serviceId, taskId, namesakeIds } = this.#subscription;
    // The label filter for one task or one service. *Namesakes* are other services that had the same name. With those,
    // all containers are listed, and `#scanContainers` picks.
    const which =
      serviceId === ""
        ? { [taskLabel]: this.#modules.adoptionOf?.(taskId)?.creatorId ?? taskId }
        : namesakeIds.length === 0 && { "com.docker.swarm.service.id": serviceId };
    const labels = { ...this.#modules.labels, ...which };
    if (this.#options.follow) return this.#follow(labels, signal);
    if (this.#options.filter?.failed)
      await this.#stream.attach("failed", [(await this.#modules.failedLogs?.read(this.#subscription)) ?? []]);
    else this.#scanContainers(await this.#modules.engine.list(labels, signal), signal);
  }

  async #follow(labels: Readonly<Record<string, string>>, signal: AbortSignal): Promise<void> {
    const watch: ContainerWatch = new ContainerWatch(labels, {
      ...this.#modules,
      onEvent: ({ action }) => {
        if (action === "start") watch.refresh();
      },
      onList: (containers) => this.#scanContainers(containers, signal),
      onUnresponsive: () => undefined,
      isUnresponsive: () => false,
    });
    await watch.run(signal);
  }

  /** Starts reading every container that has lines or may get more. */
  #scanContainers(containers: readonly ContainerSummary[], signal: AbortSignal): void {
    const isFirst = !this.#hasScanned;
    this.#hasScanned = true;
    // A container that still exists is read from the engine, so each line comes once.
    const present = new Set(containers.map(({ id }) => id));
    if (isFirst && this.#retained) void this.#stream.attach("retained", this.#attachRetained(this.#retained, present));
    const isOwner = logOwnerTest(this.#subscription);
    for (const { id, name, labels, state } of containers) {
      const taskId = this.#subscription.taskId || taskIdOf({ name, labels });
      if (!isOwner({ ...taskFromLabels(labels), taskId })) continue;
      const known = this.#containers.get(id);
      // Skips a container that has not started or is being read. One that was read before has new lines only if it runs
      // again.
      if (state === "created" || known?.isRead || (known && state !== "running")) continue;
      if (this.#modules.readers.count >= containersMax)
        return this.#emitError(`the node is already reading the logs of ${containersMax} containers`);
      const container = { ...known, id, taskId, isRead: true };
      this.#containers.set(id, container);
      void this.#read(container, isFirst, signal);
    }
  }

  /** Never throws. It is itself a source, and so holds back the containers' lines until the files are listed. */
  async *#attachRetained(retained: RetainedLines, present: ReadonlySet<string>) {
    const sources = await retained.sources((id) => !present.has(id));
    sources.forEach((items, at) => void this.#stream.attach(`retained ${at}`, items));
    yield retained.beginning();
  }

  /** Never rejects. For a container that came later, all lines are sent: `tail` does not cut them. */
  async #read(container: Container, isFirst: boolean, signal: AbortSignal): Promise<void> {
    const { follow, tail, since } = withoutFilter(this.#options);
    const from = container.last === undefined ? since : secondsAfter(container.last);
    const options: LogOptions = {
      follow,
      details: true,
      ...(isFirst && tail !== undefined && { tail }),
      ...(from !== "" && { since: from }),
    };
    // The lines that `tail` leaves out must not come after a restart either.
    if (options.tail === 0) container.last ??= logTimestamp(this.#modules.clock.now());
    this.#modules.readers.count += 1;
    await this.#stream.attach(container.id, this.#lines(container, options, signal));
    this.#modules.readers.count -= 1;
  }

  /** Never throws: the last item it yields is its error. */
  async *#lines(container: Container, options: LogOptions, signal: AbortSignal): AsyncGenerator<readonly LogItem[]> {
    const { id, taskId } = container;
    const { stdout, stderr, healthcheck } = this.#options;
    const { engine, clock } = this.#modules;
    try {
      const inspected = healthcheck || this.#retained ? await engine.inspect(id, signal) : undefined;
      // This comes first, because some log drivers cannot be read.
      const check = healthcheck ? inspected?.failedCheck : undefined;
      if (check !== undefined) {
        const line = { taskId, timestamp: "", isStderr: true, data: Buffer.from(check.output), details: "" };
        yield [{ timestamp: "", line: { ...line, healthcheckExitCode: check.exitCode } }];
      }
      const files = this.#retained && this.#modules.retainedLogs?.files;
      const log = files ? { id, ...inspected, beganMs: await files.beganMsOf(id) } : { id };
      for await (const read of linesAndRotation(engine, log, options, clock.now(), signal)) {
        // Not a line, but a period whose lines the engine has rotated away.
        if ("fromMs" in read) {
          yield this.#retained?.gaps([read]) ?? [];
          continue;
        }
        container.last = read.timestamp;
        if (read.isStderr ? stderr : stdout) yield [{ timestamp: read.timestamp, line: { ...read, taskId } }];
      }
      container.isRead = false;
    } catch (error) {
      const kind = error instanceof SwarmError ? error.kind : undefined;
      // A silent engine comes back. But an engine that cannot read these logs never will.
      container.isRead = kind !== "Unavailable" && kind !== "NotFound";
      // The container was removed after the list.
      const isGone = kind === "NotFound" || kind === "FailedPrecondition";
      if (isGone && this.#retained && container.last === undefined) {
        container.isRead = true;
        for (const items of await this.#retained.sources((each) => each === id)) yield* items;
      } else if (!signal.aborted && kind !== "NotFound") yield [failureItem(messageOf(error), taskId)];
    }
  }

  #emitError(error: unknown): void {
    void this.#stream.attach(`failure ${++this.#failures}`, [[failureItem(messageOf(error))]]);
  }
}
