// One request for logs: the nodes that are asked, how far each has come, their lines in one order, and what is missing.

import { type Clock, MergedStream, millis, SwarmError, secondsAfter, type Timer } from "../../base/index.ts";
import type { LogBatch, LogFailure, LogSubscription } from "../../gen/skep/v1/logs.ts";
import { NodeState, type Task, TaskState } from "../../gen/skep/v1/objects.ts";
import { type LogPart, nodeName, type SwarmLine, slotDetail } from "../../model/index.ts";
import { agentCan, removalGaps, type Store } from "../../store/index.ts";
import type { DeletedTasks } from "./deleted-tasks.ts";
import { type PublishedOptions, publishedLines } from "./lines.ts";
import {
  createdMsOf,
  isSelected,
  type LogOwner,
  type LogSubject,
  mayLackLines,
  readsPast,
  targetsOf,
} from "./targets.ts";
import { incomplete, texts } from "./texts.ts";

/**
 * How long a line waits for nodes that say nothing. A client that follows wants lines soon; the others want them in
 * order.
 */
const followWindowMs = 250;
const historyWindowMs = 1_000;
/** A node that searches may find nothing for a long time. */
const searchWindowMs = 60_000;
/** How long the first lines wait for nodes that have not begun. */
const expectMs = 1_000;
/** A node that is alive begins within this time. */
const firstResponseMs = 5_000;
/**
 * Without `follow`, a node sends something every second. The broker gives up on a node that is silent for this long.
 */
const idleTimeoutMs = 5_000;
/** The maximum number of bytes of lines that wait for their order, for the whole request. */
const bufferedBytesMax = 2 * 1024 * 1024;
/** The maximum number of reasons for missing lines that are kept. */
const reasonsMax = 1_000;
/** Memory that a line takes besides its bytes. */
const lineOverheadBytes = 200;
const slotPattern = new RegExp(`(?:^|,)${slotDetail}=(\\d{1,9})$`);

export interface SubscriptionOptions extends LogSubject {
  readonly id: string;
}

export interface SubscriptionModules {
  readonly store: Store;
  readonly clock: Clock;
  readonly deletedTasks: DeletedTasks;
  /** Called when the request to this node changed. */
  readonly touched: (nodeId: string) => void;
  readonly onEnd: () => void;
}

/** A node that was asked for lines. */
interface NodeStream {
  /** One of the node's tasks: a warning about the node is shown as a line of this task. */
  readonly task: LogOwner;
  state: "asked" | "reading" | "done";
  /** Runs until the node answers. */
  readonly responseTimer: Timer;
  /** The number of streams the node has opened: only the newest counts. */
  streams: number;
  /** Whether the client was told that the node is missing, and it has not come back since. */
  isReportedMissing: boolean;
  /** The time of the node's last line. */
  last: string | undefined;
}

export class Subscription {
  readonly #options: SubscriptionOptions;
  readonly #modules: SubscriptionModules;
  readonly #stream: MergedStream<SwarmLine>;
  readonly #nodes = new Map<string, NodeStream>();
  readonly #reasons = new Set<string>();
  readonly #closed = new AbortController();
  #warnings = 0;

  constructor(options: SubscriptionOptions, modules: SubscriptionModules) {
    this.#options = options;
    this.#modules = modules;
    const { follow, filter, retained } = options.read;
    const windowMs = follow ? followWindowMs : filter || retained ? searchWindowMs : historyWindowMs;
    this.#stream = new MergedStream<SwarmLine>(
      { windowMs, expectMs, bytesMax: bufferedBytesMax, bytesOf },
      modules.clock,
    );
  }

  get follows(): boolean {
    return this.#options.read.follow;
  }

  concerns(task: Task): boolean {
    return isSelected(task, this.#options.selector);
  }

  /** Asks all nodes that have lines. */
  begin(): void {
    const { nodes, unscheduled } = this.#targets();
    for (const nodeId of nodes.keys()) this.#stream.expect(nodeId);
    if (readsPast(this.#options)) this.#reportRemovals([...nodes.keys()]);
    for (const [nodeId, task] of nodes) this.#requestFrom(nodeId, task);
    if (this.follows) return;
    for (const taskId of unscheduled) this.#addReason(texts.unscheduled(taskId));
    this.#finishIfDone();
  }

  /** Asks other nodes if the tasks of a followed request have changed. */
  retarget(): void {
    if (!this.follows || this.#closed.signal.aborted) return;
    const { nodes, isGone } = this.#targets();
    for (const [nodeId, task] of nodes) if (!this.#nodes.has(nodeId)) this.#requestFrom(nodeId, task);
    for (const nodeId of [...this.#nodes.keys()]) if (!nodes.has(nodeId)) this.#drop(nodeId);
    if (isGone) this.#stream.finish();
  }

  /** The node's row changed: it may be down. */
  nodeChanged(nodeId: string): void {
    if (this.follows && !this.#isNodeUp(nodeId)) this.#giveUp(nodeId, texts.unavailable(nodeId));
  }

  /**
   * What the node should publish for this request; undefined: nothing (more). A node that comes back continues where it
   * stopped.
   */
  requestTo(nodeId: string): LogSubscription | undefined {
    const node = this.#nodes.get(nodeId);
    if (!node || (node.state === "done" && !this.follows)) return undefined;
    const { id, selector, read } = this.#options;
    const [serviceId, taskId] = selector.kind === "service" ? [selector.id, ""] : ["", selector.id];
    const options = node.last === undefined ? read : { ...read, tail: undefined, since: secondsAfter(node.last) };
    return { id, serviceId, taskId, namesakeIds: selector.namesakeIds ?? [], options };
  }

  /**
   * Takes what a node publishes. Resolves when the node sent everything, or no more is wanted. Rejects when the stream
   * broke, or the node sent what it must not.
   */
  async publish(nodeId: string, batches: AsyncIterableIterator<LogBatch>, signal: AbortSignal): Promise<void> {
    const node = this.#nodes.get(nodeId);
    if (!node) throw new SwarmError("PermissionDenied", `node ${nodeId} was not asked for these logs`);
    if (node.state === "done" && !this.follows) return;
    const number = this.#read(node);
    const isCurrent = (): boolean => this.#nodes.get(nodeId) === node && node.streams === number;
    const either = AbortSignal.any([signal, this.#closed.signal]);
    try {
      await this.#stream.attach(nodeId, this.#linesOf(nodeId, node, batches, either));
      if (isCurrent()) node.state = "done";
    } catch (error) {
      if (this.#closed.signal.aborted || !isCurrent()) return;
      this.#giveUp(nodeId, texts.disconnected(nodeId));
      throw error;
    } finally {
      this.#finishIfDone();
    }
  }

  /**
   * The lines for the client, to be read once. They end by themselves unless the request follows. When the client stops
   * reading, the whole request ends.
   */
  async *parts(signal: AbortSignal): AsyncGenerator<LogPart, void, void> {
    try {
      for await (const lines of this.#stream.read(signal)) yield { kind: "lines", lines };
      if (this.#reasons.size > 0) yield { kind: "incomplete", text: incomplete([...this.#reasons]) };
    } finally {
      this.end();
    }
  }

  /** Ends the request with this reason as its last line. Lines that are here already still go out. */
  fail(reason: string): void {
    this.#addReason(reason);
    this.#stop();
  }

  end(): void {
    this.#stop();
    this.#modules.onEnd();
  }

  #stop(): void {
    if (this.#closed.signal.aborted) return;
    this.#closed.abort(new SwarmError("Aborted", "the log subscription has ended"));
    for (const nodeId of [...this.#nodes.keys()]) this.#drop(nodeId);
    this.#stream.finish();
  }

  #targets() {
    return targetsOf(this.#modules.store, this.#options.selector, this.#options.read);
  }

  #isNodeUp(nodeId: string): boolean {
    const node = this.#modules.store.table("node").get(nodeId);
    return node !== undefined && node.status?.state !== NodeState.DOWN;
  }

  /** nothing → asked. A node that is known to be down is not waited for. */
  #requestFrom(nodeId: string, task: LogOwner): void {
    const giveUp = (): void => this.#giveUp(nodeId, texts.unavailable(nodeId));
    const responseTimer = this.#modules.clock.after(firstResponseMs, giveUp);
    this.#nodes.set(nodeId, {
      task,
      responseTimer,
      state: "asked",
      streams: 0,
      isReportedMissing: false,
      last: undefined,
    });
    if (!this.#isNodeUp(nodeId)) giveUp();
    else this.#modules.touched(nodeId);
  }

  /** asked, done → reading. Returns the number of its stream. */
  #read(node: NodeStream): number {
    node.responseTimer.cancel();
    node.state = "reading";
    node.isReportedMissing = false;
    node.streams += 1;
    return node.streams;
  }

  /**
   * asked, reading → done, and the client is told. A request that follows takes the node back when it publishes again.
   */
  #giveUp(nodeId: string, reason: string): void {
    const node = this.#nodes.get(nodeId);
    if (!node || node.isReportedMissing) return;
    node.responseTimer.cancel();
    node.state = "done";
    node.isReportedMissing = true;
    this.#stream.end(nodeId);
    this.#reportMissing(reason, nodeId, node.task);
    this.#modules.touched(nodeId);
    this.#finishIfDone();
  }

  #drop(nodeId: string): void {
    this.#nodes.get(nodeId)?.responseTimer.cancel();
    this.#nodes.delete(nodeId);
    this.#stream.end(nodeId);
    this.#modules.touched(nodeId);
  }

  async *#linesOf(
    nodeId: string,
    node: NodeStream,
    batches: AsyncIterableIterator<LogBatch>,
    signal: AbortSignal,
  ): AsyncGenerator<readonly SwarmLine[], void, void> {
    const { clock } = this.#modules;
    const lines = publishedLines(batches, {
      nodeId,
      clock,
      signal,
      silentMs: this.follows ? undefined : idleTimeoutMs,
      taskOf: (taskId) => this.#taskOf(taskId, nodeId),
      failed: (failure) => this.#reportFailure(failure, nodeId, node.task),
    });
    const seen = new Set<string>();
    for await (const some of lines) {
      if (this.#options.read.retained) for (const line of some) this.#noteTask(line, seen);
      for (const { timestamp } of some) if (node.last === undefined || timestamp > node.last) node.last = timestamp;
      yield some;
    }
  }

  #taskOf(taskId: string, nodeId: string): ReturnType<PublishedOptions["taskOf"]> {
    const task = this.#modules.store.table("task").get(taskId);
    if (task && !this.concerns(task)) return undefined;
    if (!readsPast(this.#options)) return task;
    if (!/^[\w-]{1,64}$/.test(taskId)) return undefined;
    return { nodeId: task?.nodeId ?? nodeId, serviceId: this.#options.selector.id, desiredState: TaskState.SHUTDOWN };
  }

  /** Keeps a deleted task known for the client's lookup. */
  #noteTask({ taskId: id, serviceId, nodeId, content }: SwarmLine, seen: Set<string>): void {
    if (seen.has(id) || content.$case !== "line") return;
    seen.add(id);
    const task = this.#modules.store.table("task").get(id);
    if (task && task.desiredState !== TaskState.REMOVE) return;
    const slot = task?.slot ?? Number(slotPattern.exec(content.line.details)?.[1] ?? 0);
    this.#modules.deletedTasks.add({ id, serviceId, nodeId, slot });
  }

  /** Reports the lines that went with a removed node, and those of a removed service that a node cannot read. */
  #reportRemovals(nodeIds: readonly string[]): void {
    const { store } = this.#modules;
    const { selector, read } = this.#options;
    const owner = { id: "", serviceId: selector.id };
    const sinceMs = Number(read.since) * 1000;
    const untilMs = Number(read.filter?.until || Infinity) * 1000;
    for (const { node, text } of read.since ? removalGaps(store, sinceMs, untilMs, createdMsOf(store, selector)) : [])
      this.#reportMissing(`node ${node.name}: ${text}`, node.id, owner);
    if (!selector.namesakeIds?.some((id) => millis(store.table("tombstone").get(id)?.meta?.createdAt) >= sinceMs))
      return;
    for (const node of nodeIds.flatMap((id) => store.table("node").get(id) ?? []))
      if (!agentCan(node, "readsNamesakes")) this.#reportMissing(texts.olderNode(nodeName(node)), node.id, owner);
  }

  #reportFailure(failure: LogFailure, nodeId: string, task: LogOwner): void {
    const { store } = this.#modules;
    const { taskId, message, retainedSinceMs } = failure;
    const node = this.#options.read.retained ? store.table("node").get(nodeId) : undefined;
    if (retainedSinceMs !== undefined && !(node && mayLackLines(store, this.#options, node, retainedSinceMs))) return;
    const reason = node && taskId === "" ? `node ${nodeName(node)}: ${message}` : reasonOf(failure);
    this.#reportMissing(reason, nodeId, task, taskId);
  }

  /** Tells the client that lines are missing: among the lines while following, otherwise at the end. */
  #reportMissing(reason: string, nodeId: string, task: LogOwner, taskId = task.id): void {
    if (!this.follows) return this.#addReason(reason);
    this.#warnings += 1;
    const content = { $case: "warning", text: incomplete([reason]) } as const;
    const { serviceId } = task;
    const warning = { timestamp: "", nodeId, serviceId, taskId: taskId || task.id || serviceId, content };
    // A service without tasks lends its ID to the warning.
    if (this.#options.read.retained && !this.#modules.store.table("task").get(warning.taskId))
      this.#modules.deletedTasks.add({ id: warning.taskId, serviceId, nodeId, slot: 0 });
    void this.#stream.attach(`warning ${this.#warnings}`, [[warning]]);
  }

  #addReason(reason: string): void {
    if (this.#reasons.size < reasonsMax) this.#reasons.add(reason);
  }

  #finishIfDone(): void {
    if (this.follows) return;
    for (const { state } of this.#nodes.values()) if (state !== "done") return;
    this.#stream.finish();
  }
}

function reasonOf({ taskId, message }: LogFailure): string {
  return taskId === "" ? message : `task ${taskId}: ${message}`;
}

function bytesOf({ content }: SwarmLine): number {
  return lineOverheadBytes + (content.$case === "line" ? content.line.data.length + content.line.details.length : 0);
}
