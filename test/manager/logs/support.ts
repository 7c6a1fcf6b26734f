// A broker over a store in memory, and nodes that publish lines from a test.

import { Queue } from "../../../src/base/index.ts";
import type { LogBatch, LogReadOptions } from "../../../src/gen/skep/v1/logs.ts";
import type { TaskState } from "../../../src/gen/skep/v1/objects.ts";
import { LogBroker } from "../../../src/manager/logs/index.ts";
import type { LogPart, LogSelector } from "../../../src/model/index.ts";
import { aNode, aService, aTask, type MemoryStore, memoryStore, putService } from "../../support/memory.ts";

export class LogSwarm {
  readonly m: MemoryStore = memoryStore();
  readonly broker = new LogBroker(this.m);
  readonly #life = new AbortController();
  readonly running: Promise<unknown>;

  constructor() {
    this.running = this.broker.run(this.#life.signal).catch((error: unknown) => error);
  }

  /** Makes a service with one task on each of the given nodes. The tasks are called t-<node>. */
  async service(nodeIds: readonly string[], state: keyof typeof TaskState = "RUNNING"): Promise<void> {
    const web = aService({ id: "web", name: "web" });
    await this.m.writer.update((tx) => {
      putService(tx, web);
      for (const nodeId of nodeIds) {
        if (nodeId !== "") tx.put("node", aNode({ id: nodeId }));
        tx.put("task", aTask({ serviceId: "web", id: `t-${nodeId}`, nodeId, state }));
      }
    });
  }

  async down(nodeId: string): Promise<void> {
    await this.m.writer.update((tx) => tx.put("node", aNode({ id: nodeId, state: "DOWN" })));
  }

  /** Ends the leadership. */
  async stepDown(): Promise<void> {
    this.#life.abort(new Error("not leading any more"));
    await this.running;
  }

  subscribe(options: Partial<LogReadOptions> = {}, selector: LogSelector = { kind: "service", id: "web" }): Reader {
    const read = { follow: false, since: "", stdout: true, stderr: true, ...options };
    const gone = new AbortController();
    return new Reader(this.broker.subscribe(selector, read, gone.signal), gone);
  }

  /** The only subscription of the node. Throws if there are none or several. */
  subscriptionsOf(nodeId: string) {
    const [only, ...more] = this.broker.of(nodeId).subscriptions;
    if (!only || more.length > 0) throw new Error(`${nodeId} is asked for ${more.length + (only ? 1 : 0)} things`);
    return only;
  }

  publish(nodeId: string, subscriptionId = this.subscriptionsOf(nodeId).id): Publisher {
    return new Publisher(nodeId, subscriptionId, this.broker);
  }
}

export class Publisher {
  readonly #queue = new Queue<LogBatch>("published", 10_000);
  readonly #nodeId: string;
  readonly over: Promise<unknown>;

  constructor(nodeId: string, subscriptionId: string, broker: LogBroker) {
    this.#nodeId = nodeId;
    this.#queue.push({ subscriptionId, lines: [], failures: [] });
    this.over = broker.publish(nodeId, this.#queue, new AbortController().signal).catch((error: unknown) => error);
  }

  /** Publishes lines of the node's own task with these times in seconds. */
  lines(...seconds: readonly number[]): this {
    return this.linesOf(`t-${this.#nodeId}`, ...seconds);
  }

  linesOf(taskId: string, ...seconds: readonly number[]): this {
    const lines = seconds.map((at) => ({
      taskId,
      timestamp: timestampOf(at),
      isStderr: false,
      data: Buffer.from(`${this.#nodeId} ${at}`),
      details: "",
    }));
    this.#queue.push({ subscriptionId: "", lines, failures: [] });
    return this;
  }

  sign(): this {
    this.#queue.push({ subscriptionId: "", lines: [], failures: [] });
    return this;
  }

  fails(message: string, taskId = `t-${this.#nodeId}`): this {
    this.#queue.push({ subscriptionId: "", lines: [], failures: [{ taskId, message }] });
    return this;
  }

  end(): void {
    this.#queue.end();
  }

  cut(): void {
    this.#queue.end(new Error("cut"));
  }
}

/** Reads everything into `content`. */
export class Reader {
  readonly content: string[] = [];
  readonly over: Promise<void>;
  readonly #gone: AbortController;
  isOver = false;

  constructor(parts: AsyncIterable<LogPart>, gone: AbortController) {
    this.#gone = gone;
    this.over = this.#read(parts).catch(() => undefined);
  }

  leave(): void {
    this.#gone.abort(new Error("the client is gone"));
  }

  async #read(parts: AsyncIterable<LogPart>): Promise<void> {
    try {
      for await (const part of parts) {
        if (part.kind === "incomplete") this.content.push(part.text);
        else this.content.push(...part.lines.map(({ data }) => data.toString()));
      }
    } finally {
      this.isOver = true;
    }
  }
}

function timestampOf(seconds: number): string {
  return new Date(Date.UTC(2026, 10, 20) + seconds * 1000).toISOString().replace("Z", "000000Z");
}
