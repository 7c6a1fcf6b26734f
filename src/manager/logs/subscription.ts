// One request for logs: the nodes that are asked, how far each has come, their lines in one order, and what is missing.

import { type Clock, MergedStream, orAborted, SwarmError, secondsAfter, type Timer, within } from "../../base/index.ts";
import type { LogBatch, LogFailure, LogLine, LogSubscription } from "../../gen/skep/v1/logs.ts";
import { NodeState } from "../../gen/skep/v1/objects.ts";
import { type LogPart, logLineBytes, nodeName, type SwarmLine, slotDetail } from "../../model/index.ts";
import type { RowChange, Store } from "../../store/index.ts";
import type { DeletedTasks } from "./deleted-tasks.ts";
import { isSelected, type LogSubject, mayLackLines, mayPublish, targetsOf } from "./targets.ts";
import { incomplete, texts } from "./texts.ts";

/** How long a line waits for silent nodes. A client that follows wants lines soon; the others want them in order. */
const followWindowMs = 250;
const historyWindowMs = 1_000;
/** A node that searches may find nothing for a long time. */
const searchWindowMs = 60_000;
/** How long the first lines wait for nodes that have not begun. */
const expectMs = 1_000;
/** A node that is alive begins within this time. */
const firstResponseMs = 5_000;
/** Without `follow`, a node sends something every second. One that is silent for this long is given up. */
const idleTimeoutMs = 5_000;
/** The maximum number of bytes of lines that wait for their order, for the whole request. */
const bufferedBytesMax = 2 * 1024 * 1024;
/** The maximum number of reasons for missing lines that are kept. */
const reasonsMax = 1_000;
/** Finds the task's slot at the end of a line's details, which are comma-separated `key=value` pairs. */
const slotPattern = new RegExp(`(?:^|,)${slotDetail}=(\\d{1,9})$`);

type SubscriptionOptions = LogSubject & { readonly id: string };

interface SubscriptionModules {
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
  readonly taskId: string;
  /** `missing`: the client was told so, and the node has not come back since. */
  state: "open" | "done" | "missing";
  /** Runs until the node answers. */
  readonly responseTimer: Timer;
  /** The number of streams the node has opened: only the newest counts. */
  streams: number;
  /** The time of the node's last line. */
  last?: string;
}

export class Subscription {
  readonly #options: SubscriptionOptions;
  readonly #follows: boolean;
  readonly #modules: SubscriptionModules;
  readonly #serviceId: string;
  readonly #stream: MergedStream<SwarmLine>;
  readonly #nodes = new Map<string, NodeStream>();
  readonly #reasons = new Set<string>();
  readonly #closed = new AbortController();
  #warnings = 0;

  constructor(options: SubscriptionOptions, modules: SubscriptionModules) {
    this.#options = options;
    this.#modules = modules;
    const { id } = options.selector;
    this.#serviceId = modules.store.table("task").get(id)?.serviceId ?? id;
    const { follow, filter, retained } = options.read;
    this.#follows = follow;
    const windowMs = follow ? followWindowMs : filter || retained ? searchWindowMs : historyWindowMs;
    const order = { windowMs, expectMs, bytesMax: bufferedBytesMax, bytesOf: logLineBytes };
    this.#stream = new MergedStream<SwarmLine>(order, modules.clock);
  }

  /** Whether a change may have added or removed a node that this request follows. */
  dependsOn({ table, id, row, previous }: RowChange): boolean {
    if (table === "node") return this.#nodes.has(id) && !this.#isNodeUp(id);
    if (table !== "task" || row?.nodeId === previous?.nodeId) return false;
    return [row, previous].some((task) => task && isSelected(task, this.#options.selector));
  }

  /** Asks all nodes that have lines. */
  begin(): void {
    const { nodes, unscheduled } = targetsOf(this.#modules.store, this.#options);
    for (const nodeId of nodes.keys()) this.#stream.expect(nodeId);
    for (const { node, text } of this.#options.selector.gaps ?? [])
      this.#reportMissing(node ? `node ${node.name}: ${text}` : text, node?.id ?? "unknown");
    for (const [nodeId, taskId] of nodes) this.#requestFrom(nodeId, taskId);
    if (this.#follows) return;
    for (const taskId of unscheduled) this.#addReason(texts.unscheduled(taskId));
    this.#finishIfDone();
  }

  /** Gives up the nodes of a followed request that are down, and asks others if its tasks have moved. */
  retarget(): void {
    if (!this.#follows || this.#closed.signal.aborted) return;
    const { nodes, isGone } = targetsOf(this.#modules.store, this.#options);
    for (const [nodeId, taskId] of nodes) if (!this.#nodes.has(nodeId)) this.#requestFrom(nodeId, taskId);
    for (const nodeId of this.#nodes.keys()) {
      if (!this.#isNodeUp(nodeId)) this.#giveUp(nodeId, texts.unavailable(nodeId));
      if (!nodes.has(nodeId)) this.#drop(nodeId);
    }
    if (isGone) this.#stream.finish();
  }

  /** What the node should still publish, if anything. A node that comes back continues where it stopped. */
  requestTo(nodeId: string): LogSubscription | undefined {
    const node = this.#nodes.get(nodeId);
    if (!node || this.#isDone(node)) return undefined;
    const { id, selector, read } = this.#options;
    const [serviceId, taskId] = selector.kind === "service" ? [selector.id, ""] : ["", selector.id];
    const options = node.last === undefined ? read : { ...read, tail: undefined, since: secondsAfter(node.last) };
    return { id, serviceId, taskId, namesakeIds: selector.namesakeIds ?? [], options };
  }

  /**
   * Takes what a node publishes. Resolves when the node sent everything, or no more is wanted. Rejects when the stream
   * broke, or the node sent what it must not.
   */
  async publish(nodeId: string, first: LogBatch | undefined, rest: AsyncIterator<LogBatch>, signal: AbortSignal) {
    const node = this.#nodes.get(nodeId);
    if (!node) throw new SwarmError("PermissionDenied", `node ${nodeId} was not asked for these logs`);
    if (this.#isDone(node)) return;
    node.responseTimer.cancel();
    node.state = "open";
    const number = ++node.streams;
    const isCurrent = (): boolean => this.#nodes.get(nodeId) === node && node.streams === number;
    const either = AbortSignal.any([signal, this.#closed.signal]);
    const next = () => nextBatch(rest, either, this.#follows ? undefined : this.#modules.clock);
    try {
      await this.#stream.attach(nodeId, this.#linesOf(nodeId, node, first, next));
      if (isCurrent() && node.state === "open") node.state = "done";
    } catch (error) {
      if (this.#closed.signal.aborted || !isCurrent()) return;
      this.#giveUp(nodeId, texts.disconnected(nodeId));
      throw error;
    } finally {
      this.#finishIfDone();
    }
  }

  /** The lines for the client, to be read once. When it stops reading, the whole request ends. */
  async *parts(signal: AbortSignal): AsyncGenerator<LogPart, void, void> {
    try {
      for await (const lines of this.#stream.read(signal)) yield { kind: "lines", lines };
      if (this.#reasons.size > 0) yield { kind: "incomplete", text: incomplete([...this.#reasons]) };
    } finally {
      this.end();
    }
  }

  /** Ends the request, with this reason as its last line. Lines that are here already still go out. */
  end(reason?: string): void {
    if (reason) this.#addReason(reason);
    if (this.#closed.signal.aborted) return;
    this.#closed.abort(new SwarmError("Aborted", "the log subscription has ended"));
    for (const nodeId of [...this.#nodes.keys()]) this.#drop(nodeId);
    this.#stream.finish();
    this.#modules.onEnd();
  }

  /** A request that follows takes a node back whenever it publishes again. */
  #isDone({ state }: NodeStream): boolean {
    return state !== "open" && !this.#follows;
  }

  #isNodeUp(nodeId: string): boolean {
    const node = this.#modules.store.table("node").get(nodeId);
    return node !== undefined && node.status?.state !== NodeState.DOWN;
  }

  /** A node that is known to be down is not waited for. */
  #requestFrom(nodeId: string, taskId: string): void {
    const giveUp = (): void => this.#giveUp(nodeId, texts.unavailable(nodeId));
    const responseTimer = this.#modules.clock.after(firstResponseMs, giveUp);
    this.#nodes.set(nodeId, { taskId, responseTimer, state: "open", streams: 0 });
    if (!this.#isNodeUp(nodeId)) giveUp();
    else this.#modules.touched(nodeId);
  }

  /** Tells the client, once. */
  #giveUp(nodeId: string, reason: string): void {
    const node = this.#nodes.get(nodeId);
    if (!node || node.state === "missing") return;
    node.responseTimer.cancel();
    node.state = "missing";
    this.#stream.end(nodeId);
    this.#reportMissing(reason, nodeId, node.taskId);
    this.#modules.touched(nodeId);
    this.#finishIfDone();
  }

  #drop(nodeId: string): void {
    this.#nodes.get(nodeId)?.responseTimer.cancel();
    this.#nodes.delete(nodeId);
    this.#stream.end(nodeId);
    this.#modules.touched(nodeId);
  }

  /** Ends when the node has sent everything. Throws when the node is silent, or sends what it must not (L1, L2). */
  async *#linesOf(nodeId: string, node: NodeStream, first: LogBatch | undefined, next: () => Promise<typeof first>) {
    const admitted = new Set<string>();
    const passes = (line: LogLine) =>
      admitted.has(line.taskId) || (this.#admit(line, nodeId) && admitted.add(line.taskId));
    for (let batch = first; batch; batch = await next()) {
      for (const failure of batch.failures) this.#reportFailure(failure, nodeId, node);
      const lines = batch.lines.filter(passes);
      for (const { timestamp } of lines) if (node.last === undefined || timestamp > node.last) node.last = timestamp;
      yield lines.map((line): SwarmLine => ({ ...line, nodeId, serviceId: this.#serviceId }));
    }
  }

  /** Decides about a task by its first line. */
  #admit({ taskId, details }: LogLine, nodeId: string): boolean {
    if (!mayPublish(this.#modules.store, this.#options, nodeId, taskId)) return false;
    this.#keepKnown(taskId, nodeId, Number(slotPattern.exec(details)?.[1] ?? 0));
    return true;
  }

  /** The task of a retained line may be deleted by the time that the client looks it up. */
  #keepKnown(id: string, nodeId: string, storedSlot: number): void {
    const { store, deletedTasks } = this.#modules;
    const slot = store.table("task").get(id)?.slot ?? storedSlot;
    if (this.#options.read.retained) deletedTasks.add({ id, serviceId: this.#serviceId, nodeId, slot });
  }

  #reportFailure({ taskId, message, retainedSinceMs }: LogFailure, nodeId: string, stream: NodeStream): void {
    const { store } = this.#modules;
    const node = this.#options.read.retained ? store.table("node").get(nodeId) : undefined;
    // The node only says since when it has kept the logs of removed containers. That matters only if the request may
    // reach further back.
    if (retainedSinceMs !== undefined && !(node && mayLackLines(store, this.#options, node, retainedSinceMs))) return;
    const subject = taskId ? `task ${taskId}: ` : node ? `node ${nodeName(node)}: ` : "";
    this.#reportMissing(subject + message, nodeId, taskId || stream.taskId);
  }

  /** Says that lines are missing. A client ends at an error, so one that follows gets a line on stderr instead. */
  #reportMissing(reason: string, nodeId: string, ownerId = ""): void {
    if (!this.#follows) return this.#addReason(reason);
    if (!this.#options.read.stderr) return;
    const serviceId = this.#serviceId;
    // A service without tasks lends its ID to the warning.
    const taskId = ownerId || serviceId;
    this.#keepKnown(taskId, nodeId, 0);
    const warning = { timestamp: "", isStderr: true, data: Buffer.from(incomplete([reason])), details: "" };
    void this.#stream.attach(`warning ${++this.#warnings}`, [[{ ...warning, nodeId, serviceId, taskId }]]);
  }

  #addReason(reason: string): void {
    if (this.#reasons.size < reasonsMax) this.#reasons.add(reason);
  }

  #finishIfDone(): void {
    if (!this.#follows && this.#nodes.values().every((node) => this.#isDone(node))) this.#stream.finish();
  }
}

/** Undefined: the node has sent everything. With a clock, it rejects if the node is silent for too long. */
export async function nextBatch(batches: AsyncIterator<LogBatch>, signal: AbortSignal, clock: Clock | undefined) {
  const next = () => orAborted(batches.next(), signal);
  const step = await (clock ? within(clock, idleTimeoutMs, next) : next());
  return step.done ? undefined : step.value;
}
