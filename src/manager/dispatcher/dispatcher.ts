// The dispatcher on the leader. It sends changes of the store to sessions, tracks which nodes are alive, and stores
// the agents' reports.
//
// Three activities run while this manager leads:
//
// - The control loop passes each change of the store to the sessions that it concerns. It only *touches* them: a
//   session computes what its agent lacks when it can next send (DP2). The same loop writes nodes' rows and task
//   statuses.
// - The liveness check runs at least every 250 ms. It decides in memory, and marks the rows that no longer match as
//   dirty.
// - A scan once a minute finds the nodes that have been Down for a day, whose tasks are then orphaned.
//
// For example, a worker loses its power:
//
// 1. Its stream breaks or falls silent. That alone changes nothing (DP1).
// 2. Its grace period ends. The check ends its session, and marks its row as dirty.
// 3. The loop writes the node as Down, unless it has returned by the time of that transaction (DP5). The orchestrator
//    takes over from there.

import { Ages, childController, type Gauge, millis, type Random, sleep, Wake, wallTime } from "../../base/index.ts";
import type {
  AgentMessage,
  DiskSpace,
  ManagerMessage,
  ManagerPeer,
  UsageReport,
} from "../../gen/skep/v1/dispatcher.ts";
import type { ExecOffer } from "../../gen/skep/v1/exec.ts";
import { type Attachment, type Node, NodeState, type Service, type Task } from "../../gen/skep/v1/objects.ts";
import type { Project } from "../../gen/skep/v1/projects.ts";
import {
  deepEqual,
  desiredStateOnNode,
  hasStaging,
  isServing,
  nodesToProtect,
  replicaNodesOf,
  type SessionPeer,
  stackOf,
} from "../../model/index.ts";
import {
  type LoopModules,
  lacksNode,
  type RowChange,
  runControlLoop,
  slotKeyOf,
  specOf,
  type TableName,
} from "../../store/index.ts";
import { graceMinMs } from "./grace.ts";
import { LentLogins } from "./lent-logins.ts";
import { Liveness } from "./liveness.ts";
import { type LogRequests, noLogs } from "./log-requests.ts";
import { AttachmentReports } from "./networks/attachments.ts";
import { Detach } from "./networks/detach.ts";
import { NetworkFeeds } from "./networks/feeds.ts";
import { NodeCalls } from "./node-calls.ts";
import { NodeRows } from "./node-rows.ts";
import { findNodesToOrphan, orphanBatch } from "./orphans.ts";
import { revisionToPull } from "./pre-pulls.ts";
import { heartbeatPeriodMs, reconnectSpreadMs, SessionStates } from "./session-state.ts";
import { Sessions } from "./sessions.ts";
import { SiteFeed, siteTables } from "./sites/feed.ts";
import { StatusReports } from "./status-reports.ts";
import { isAssigned } from "./task-assignment.ts";
import { VolumeRequests } from "./volumes.ts";

/** The longest wait between two liveness checks, and so the precision with which a process stall is noticed. */
const livenessTickMs = 250;
/** If a tick is this late, the process was stalled and the agents' messages are still unread. */
const stallMs = 100;
/** How often the dispatcher looks for nodes that have been down for a day. */
const orphanPeriodMs = 60_000;
/** Node rows written in one transaction. */
const nodesMax = 100;
/** The number of rows read before the loop yields to other work. */
const scannedMax = 1_000;

export interface DispatcherModules extends LoopModules {
  readonly random: Random;
  readonly leaderId?: string;
  /** The managers and their present addresses, which agents remember. */
  managers(): readonly ManagerPeer[];
  /** The logs that nodes are asked for; absent: none. */
  readonly logs?: LogRequests;
  readonly usageReported?: (nodeId: string, report: UsageReport) => void;
}

export class Dispatcher {
  readonly calls: NodeCalls;
  readonly volumes: VolumeRequests;
  readonly sites: SiteFeed;
  readonly lentLogins: LentLogins;
  readonly #modules: DispatcherModules;
  readonly #wakeup = new Wake();
  readonly #liveness: Liveness = new Liveness(
    () => reconnectSpreadMs(this.#modules.store),
    (nodeId) => graceMinMs(this.#modules.store, nodeId, this.#liveness.origins.get(nodeId), this.#modules.leaderId),
  );
  readonly #rows: NodeRows;
  readonly #reports: StatusReports;
  readonly #states: SessionStates;
  readonly #feeds: NetworkFeeds;
  readonly #detach: Detach;
  readonly #sessions: Sessions;
  readonly #sessionsCount: Gauge;
  readonly #downCount: Gauge;
  readonly #down = new Set<string>();
  /** How long each node in `#down` has been down. */
  readonly #downAges: Ages;
  /** Nodes whose row may be out of date. */
  readonly #dirtyNodes = new Set<string>();
  /** Nodes whose tasks will be orphaned. */
  readonly #nodesToOrphan = new Set<string>();

  constructor(modules: DispatcherModules) {
    this.#modules = modules;
    const { store, metrics } = modules;
    this.#downAges = new Ages(modules.clock);
    this.#rows = new NodeRows({ ...modules, liveness: this.#liveness });
    this.#reports = new StatusReports(modules);
    this.#states = new SessionStates(store, () => modules.managers());
    this.#feeds = new NetworkFeeds(store);
    this.lentLogins = new LentLogins((serviceId) => {
      const service = store.table("service").get(serviceId);
      return service && stackOf(specOf(store, service));
    }, modules.clock);
    this.sites = new SiteFeed(store, modules.clock, (nodeId) => this.#sessions.of(nodeId)?.sites);
    this.#detach = new Detach({
      ...modules,
      feeds: this.#feeds,
      hasSession: (nodeId) => this.#sessions.of(nodeId) !== undefined,
      ask: (nodeId, round) => this.#sessions.of(nodeId)?.askNetworks(round),
      release: ({ id, nodeId }) => this.#sessions.of(nodeId)?.touch(id),
    });
    this.calls = new NodeCalls({ ...modules, sessionOf: (nodeId) => this.#sessions.of(nodeId) });
    this.volumes = new VolumeRequests({ store, calls: this.calls });
    this.#sessions = new Sessions({
      ...modules,
      calls: this.calls,
      feeds: this.#feeds,
      detach: this.#detach,
      sites: this.sites,
      lentLogins: this.lentLogins,
      liveness: this.#liveness,
      rows: this.#rows,
      attachments: new AttachmentReports(modules.writer),
      reports: this.#reports,
      states: this.#states,
      logs: modules.logs ?? noLogs,
      wakeup: this.#wakeup,
    });
    this.#sessionsCount = metrics.gauge("skep_dispatcher_sessions", "Nodes with a session.");
    this.#downCount = metrics.gauge("skep_dispatcher_nodes_down", "Nodes that are DOWN.");
  }

  /** One session of an agent. It ends or throws when the session is over; `incoming` throws when the agent is gone. */
  session(
    peer: SessionPeer,
    incoming: AsyncIterable<AgentMessage>,
    signal: AbortSignal,
  ): AsyncGenerator<ManagerMessage, void, void> {
    return this.#sessions.serve(peer, incoming, signal);
  }

  /** The disks of the node's last report to this leader. */
  disksOf(nodeId: string): readonly DiskSpace[] {
    return this.#liveness.diskSpaces.get(nodeId) ?? [];
  }

  /** Asks the node to open a stream for a command. False: the node has no session that listens. */
  offerExec(nodeId: string, offer: ExecOffer): boolean {
    return this.#sessions.of(nodeId)?.request({ $case: "exec", value: offer }) ?? false;
  }

  /**
   * Runs while this manager leads. Rejects with the signal's reason, with NotLeader, or with the error that ended it.
   */
  async run(signal: AbortSignal): Promise<void> {
    const { store, clock } = this.#modules;
    const own = childController(signal);
    this.sites.follow(store, own.signal);
    const loop = {
      tables: [
        "node",
        "task",
        "cluster",
        "network",
        "service",
        "address",
        "attachment",
        "volume",
        "replicaCopies",
        "project",
        ...siteTables,
      ] satisfies TableName[],
      wakeup: this.#wakeup,
      rebuild: () => this.#rebuild(),
      onChanges: (changes: readonly RowChange[]) => this.#note(changes),
      work: (until: AbortSignal) => this.#work(until),
    };
    try {
      await Promise.race([
        runControlLoop(store, clock, loop, own.signal),
        this.#runLivenessTicks(own.signal),
        this.#scanForOrphans(own.signal),
      ]);
    } finally {
      own.abort(new Error("the dispatcher ended"));
      this.#sessions.close();
      this.#detach.close();
      this.calls.close();
    }
  }

  /** Reads all nodes and tasks: when leadership begins, and after events or writes were lost. */
  *#rebuild(): Iterable<void> {
    const { store, clock } = this.#modules;
    const nodes = store.table("node");
    for (const node of nodes.all()) {
      // A node that opened or lost a session meanwhile is known already.
      this.#liveness.expect(node, { ms: clock.monotonic(), wallMs: clock.now() }, heartbeatPeriodMs(store));
      this.#countDown(node.id, node);
      this.#dirtyNodes.add(node.id);
      yield;
    }
    for (const nodeId of this.#down) if (nodes.get(nodeId) === undefined) this.#down.delete(nodeId);
    this.#refreshStates();
    this.#feeds.clear();
    this.sites.clear();
    for (const session of this.#sessions.all()) {
      session.touchAll();
      this.#sessions.endRemoved(session.nodeId);
      // One step: the tasks of one node were checked.
      yield;
    }
    yield* this.#detach.rebuild();
    this.#downCount.set(this.#down.size);
  }

  /** The node's clock minus this manager's. Undefined: it is not measured yet. */
  clockOffsetOf(nodeId: string): number | undefined {
    return this.#liveness.clocks.of(nodeId);
  }

  #note(changes: readonly RowChange[]): void {
    for (const change of changes) {
      if (change.table === "task") this.#noteTask(change.row, change.previous);
      else if (change.table === "attachment") this.#noteAttachment(change.row, change.previous);
      else if (change.table === "service") this.#noteService(change.id, change.row, change.previous);
      else if (change.table === "node") this.#noteNode(change.id, change.row, change.previous);
      else if (change.table === "project") this.#noteProject(change.id, change.row, change.previous);
      else if (change.table === "volume") this.#noteCopies(change, (row) => [row.home, ...nodesToProtect(row)]);
      else if (change.table === "replicaCopies") this.#noteCopies(change, replicaNodesOf);
      else if (change.table === "cluster" && change.row?.level !== change.previous?.level) this.#noteLevel();
    }
    if (changes.some(concernsDiskPressure)) this.#noteDiskLimit();
    for (const [nodeId, networkIds] of this.#feeds.note(changes)) {
      this.#sessions.of(nodeId)?.touchNetworks(networkIds);
    }
    this.#detach.note(changes);
    if (this.sites.note(changes)) for (const session of this.#sessions.all()) session.touchSites();
    if (changes.some(concernsSessionState)) this.#refreshStates();
    this.#downCount.set(this.#down.size);
  }

  /** A node learns from its session's state which copies of volumes it must protect, and when it no longer has to. */
  #noteCopies<Row>(
    { row, previous }: { readonly row?: Row | undefined; readonly previous?: Row | undefined },
    nodesOf: (row: Row) => readonly string[],
  ): void {
    for (const each of [row, previous])
      for (const nodeId of each ? nodesOf(each) : []) this.#sessions.of(nodeId)?.touchState();
  }

  /**
   * The swarm's format level rose, because all managers were upgraded. Node rows are written again, with the fields
   * that had to be left out for older managers.
   */
  #noteLevel(): void {
    for (const { id } of this.#modules.store.table("node").all()) this.#sessions.of(id)?.touchPrePulls();
    for (const nodeId of this.#rows.deferredNodeIds()) this.#dirtyNodes.add(nodeId);
    for (const nodeId of this.#liveness.clocks.skewedNodeIds()) this.#dirtyNodes.add(nodeId);
    this.#wakeup.notify();
  }

  #noteDiskLimit(): void {
    for (const nodeId of this.#liveness.diskSpaces.keys()) this.#dirtyNodes.add(nodeId);
    this.#wakeup.notify();
  }

  /** Passes on a change that the agent needs. Nine changes in ten are statuses, and the agent knows those already. */
  #noteTask(task: Task | undefined, previous: Task | undefined): void {
    this.#noteSuccessor(task, previous);
    const nodeId = (task ?? previous)?.nodeId;
    if (!nodeId || !differsForAgent(task, previous, nodeId)) return;
    const taskId = (task ?? previous)?.id;
    if (taskId !== undefined) this.#sessions.of(nodeId)?.touch(taskId);
  }

  /** While a replacement task (the candidate) finds no node, the old task's node pulls its image in advance. */
  #noteSuccessor(task: Task | undefined, previous: Task | undefined): void {
    const row = task ?? previous;
    // Whether the predicate's result has changed, in either direction.
    const hasFlipped = (is: (task: Task) => boolean): boolean => (!!task && is(task)) !== (!!previous && is(previous));
    const isCandidate = hasFlipped(lacksNode);
    if (row === undefined || !(isCandidate || hasFlipped(isServing))) return;
    const slot = [...this.#modules.store.table("task").by("slot", slotKeyOf(row))];
    // The pulls change when a candidate starts or stops lacking a node, or when the task beside it starts or stops
    // serving.
    if (isCandidate || slot.some(lacksNode)) for (const { nodeId } of slot) this.#sessions.of(nodeId)?.touchPrePulls();
  }

  #noteService(id: string, row: Service | undefined, previous: Service | undefined): void {
    if (revisionToPull(row) === revisionToPull(previous)) return;
    for (const { nodeId } of this.#modules.store.table("task").by("service", id))
      this.#sessions.of(nodeId)?.touchPrePulls();
  }

  /** The tasks that share a synced directory follow its deploys, even if their own service is unchanged. */
  #noteProject(name: string, row: Project | undefined, previous: Project | undefined): void {
    if (deepEqual(row?.files ?? [], previous?.files ?? [])) return;
    const { store } = this.#modules;
    for (const service of store.table("service").all()) {
      if (stackOf(specOf(store, service)) !== name) continue;
      for (const { id, nodeId } of store.table("task").by("service", service.id)) this.#sessions.of(nodeId)?.touch(id);
    }
  }

  #noteAttachment(row: Attachment | undefined, previous: Attachment | undefined): void {
    const refused = [row, previous].find((each) => each?.refusal);
    if (refused) this.#sessions.of(refused.nodeId)?.touchAttachments();
  }

  #noteNode(nodeId: string, node: Node | undefined, previous: Node | undefined): void {
    if (!deepEqual(node?.spec, previous?.spec)) this.#sessions.of(nodeId)?.touchPrePulls();
    this.#countDown(nodeId, node);
    this.#sessions.of(nodeId)?.touchSites();
    if (node) this.#sessions.of(nodeId)?.touchState();
    else {
      this.#liveness.forget(nodeId);
      this.#sessions.endRemoved(nodeId);
    }
  }

  #countDown(nodeId: string, node: Node | undefined): void {
    if (node?.status?.state === NodeState.DOWN) {
      this.#down.add(nodeId);
      this.#downAges.of(nodeId, millis(node.status.since));
    } else {
      this.#down.delete(nodeId);
      this.#downAges.forget(nodeId);
    }
  }

  #refreshStates(): void {
    if (!this.#states.refresh()) return;
    for (const session of this.#sessions.all()) session.touchState();
  }

  /** Stores what is known of nodes and tasks. News that comes meanwhile waits for the next round. */
  async #work(signal: AbortSignal): Promise<void> {
    // All writes have ended before the next round begins, even if one failed.
    const results = await Promise.allSettled([this.#storeNodes(signal), this.#reports.store(), this.#orphan()]);
    for (const result of results) if (result.status === "rejected") throw result.reason;
    if (this.#dirtyNodes.size > 0 || this.#nodesToOrphan.size > 0 || !this.#reports.isEmpty) this.#wakeup.notify();
  }

  /** Writes a bounded number of the dirty rows that really differ. The rest stay dirty for the next round. */
  async #storeNodes(signal: AbortSignal): Promise<void> {
    const { store } = this.#modules;
    const stale: string[] = [];
    let scanned = 0;
    for (const nodeId of this.#dirtyNodes) {
      if (stale.length >= nodesMax || scanned >= scannedMax) break;
      scanned += 1;
      this.#dirtyNodes.delete(nodeId);
      if (this.#rows.isStale(store, nodeId)) stale.push(nodeId);
    }
    // If nothing is written, nothing here waits, so the loop yields to other work.
    if (scanned >= scannedMax) await store.turns.next(signal);
    const results = await Promise.allSettled(stale.map((nodeId) => this.#rows.write(nodeId)));
    for (const result of results) if (result.status === "rejected") throw result.reason;
  }

  async #orphan(): Promise<void> {
    const [nodeId] = this.#nodesToOrphan;
    if (nodeId === undefined) return;
    const { writer, clock, log } = this.#modules;
    const count = await writer.update((tx) => orphanBatch(tx, nodeId, wallTime(clock.now()), this.#downAges));
    if (count === 0) this.#nodesToOrphan.delete(nodeId);
    // @log The node has been Down for a day. Its replaced tasks are now ORPHANED.
    else log.warn("tasks marked as orphaned", { node: nodeId, count, reason: "its node is down for 24 h" });
  }

  /** Checks liveness periodically: nodes and engines may have been silent for too long. */
  async #runLivenessTicks(signal: AbortSignal): Promise<never> {
    const { clock } = this.#modules;
    let waitMs = 0;
    let nowMs = clock.monotonic();
    for (;;) {
      // A stall may also begin during a check, so the time counts from the start of the last one.
      const beforeMs = nowMs;
      await sleep(clock, waitMs, signal);
      nowMs = clock.monotonic();
      this.#compensateStall(nowMs, nowMs - beforeMs, waitMs);
      waitMs = this.#checkLiveness(nowMs);
      this.#refreshStates();
      this.#sessionsCount.set(this.#sessions.size);
    }
  }

  /** After a stall of this process, messages of the nodes are still unread. So the stall does not count as silence. */
  #compensateStall(nowMs: number, passedMs: number, waitMs: number): void {
    if (passedMs - waitMs < stallMs) return;
    // @log This manager stalled for `stallMs`. No node is marked Down because of it. Check swap, disk and CPU load.
    this.#modules.log.warn("dispatcher stalled", { stallMs: Math.round(passedMs - waitMs) });
    this.#liveness.shift(passedMs);
    this.#liveness.awaitReconnects(nowMs, passedMs, heartbeatPeriodMs(this.#modules.store));
  }

  /** Returns how long to wait before the next check. */
  #checkLiveness(nowMs: number): number {
    const { changed, nextMs } = this.#liveness.evaluate(nowMs);
    for (const nodeId of changed) {
      if (this.#liveness.isLost(nodeId)) this.#sessions.endLost(nodeId);
      if (!this.#rows.isStale(this.#modules.store, nodeId)) continue;
      this.#dirtyNodes.add(nodeId);
      this.#wakeup.notify();
    }
    return Math.min(livenessTickMs, nextMs - nowMs);
  }

  async #scanForOrphans(signal: AbortSignal): Promise<never> {
    const { store, clock } = this.#modules;
    for (;;) {
      const scan = findNodesToOrphan(store, this.#downAges, (nodeId) => this.#nodesToOrphan.add(nodeId));
      await store.turns.run(scan, signal);
      if (this.#nodesToOrphan.size > 0) this.#wakeup.notify();
      await sleep(clock, orphanPeriodMs, signal);
    }
  }
}

function concernsDiskPressure(change: RowChange): boolean {
  if (change.table !== "cluster") return false;
  const { row, previous } = change;
  return row?.spec?.diskLimit !== previous?.spec?.diskLimit || row?.level !== previous?.level;
}

function concernsSessionState(change: RowChange): boolean {
  if (change.table === "service") return hasStaging(change.row ?? change.previous);
  return change.table === "node" || change.table === "cluster";
}

function differsForAgent(task: Task | undefined, previous: Task | undefined, nodeId: string): boolean {
  if (!task || !previous) return true;
  return (
    isAssigned(task, nodeId) !== isAssigned(previous, nodeId) ||
    desiredStateOnNode(task) !== desiredStateOnNode(previous)
  );
}
