// The sessions of this leader: admits agents, and handles their messages.
//
// A stream goes through these steps, and a refusal ends it with a message that tells the agent why:
//
// 1. The agent's first message lists the tasks that it knows.
// 2. It is refused if this manager no longer leads, if the node was removed or is too old, or if the host reports that
//    it is a duplicate.
// 3. If another host may hold the node's session, claims.ts tests that one first (DP4).
// 4. The new session supersedes the node's earlier one. The node's row is written before anything is sent.
// 5. Messages flow both ways until a goodbye, an error, or the end of this leadership.
//
// The end of a session does not mark its node Down (DP1): liveness.ts decides that. An error while handling an agent's
// message ends only that session, and the agent's next one starts again from step 1.

import {
  type Counter,
  messageOf,
  newId,
  orTimeout,
  type Random,
  SwarmError,
  splitHostPort,
  ThrottledLog,
  type Wake,
} from "../../base/index.ts";
import {
  type AgentGoodbye,
  type AgentHeartbeat,
  type AgentMessage,
  type AgentOpen,
  type DiskReport,
  GoodbyeReason,
  type ManagerMessage,
  type Refusal,
  type UsageReport,
} from "../../gen/skep/v1/dispatcher.ts";
import { NodeState } from "../../gen/skep/v1/objects.ts";
import { isNodeAnswer, reportedDisksMax, type SessionPeer } from "../../model/index.ts";
import { isLeadershipLost, type LoopModules } from "../../store/index.ts";
import { Claims } from "./claims.ts";
import { neededImages } from "./images.ts";
import type { LentLogins } from "./lent-logins.ts";
import type { Liveness } from "./liveness.ts";
import type { LogRequests } from "./log-requests.ts";
import type { AttachmentReports } from "./networks/attachments.ts";
import type { Detach } from "./networks/detach.ts";
import type { NetworkFeeds } from "./networks/feeds.ts";
import { lostVisitors } from "./networks/visitors.ts";
import type { NodeCalls } from "./node-calls.ts";
import type { NodeRows } from "./node-rows.ts";
import { heartbeatFailure } from "./presence.ts";
import {
  duplicateRefusal,
  nodeRefusal,
  nodeStatesFor,
  notLeading,
  refusalFor,
  releaseRefusal,
  superseded,
  tooOld,
  undecided,
} from "./refusals.ts";
import { SendLimiter } from "./send-limiter.ts";
import { Session } from "./session.ts";
import { heartbeatPeriodMs, type SessionStates } from "./session-state.ts";
import type { SiteFeed } from "./sites/feed.ts";
import type { StatusReports } from "./status-reports.ts";

/** The first message of an agent must come within this time. It is long, so that a slow agent keeps its handshake. */
const openTimeoutMs = 30_000;
/**
 * The maximum number of open streams, including those that have not identified themselves.
 * @limit Nodes: connected nodes
 */
export const sessionsMax = 10_000;

export interface SessionsModules extends Omit<LoopModules, "writer"> {
  readonly random: Random;
  readonly liveness: Liveness;
  readonly rows: NodeRows;
  readonly reports: StatusReports;
  readonly states: SessionStates;
  readonly logs: LogRequests;
  readonly usageReported?: (nodeId: string, report: UsageReport) => void;
  readonly calls: NodeCalls;
  readonly feeds: NetworkFeeds;
  readonly attachments: AttachmentReports;
  readonly detach: Detach;
  readonly sites: SiteFeed;
  readonly lentLogins: LentLogins;
  /** Notified when there is something to store. */
  readonly wakeup: Wake;
}

export class Sessions {
  readonly #modules: SessionsModules;
  readonly #byNode = new Map<string, Session>();
  readonly #assignments: Counter;
  readonly #lateHeartbeats: Counter;
  readonly #limiter: SendLimiter;
  readonly #claims: Claims;
  #streams = 0;
  #isClosed = false;

  readonly #rejectionLog: ThrottledLog;

  constructor(modules: SessionsModules) {
    this.#modules = modules;
    this.#rejectionLog = new ThrottledLog(modules);
    this.#claims = new Claims({ ...modules, sessionOf: (nodeId) => this.of(nodeId) });
    const { metrics, clock } = modules;
    this.#limiter = new SendLimiter(clock, () => this.#byNode.size);
    modules.logs.onChange((nodeId) => this.#byNode.get(nodeId)?.touchLogs());
    this.#assignments = metrics.counter(
      "skep_dispatcher_assignments_total",
      "Task assignments sent, removals included.",
    );
    this.#lateHeartbeats = metrics.counter(
      "skep_dispatcher_heartbeats_late_total",
      "Heartbeats that arrived at least one period late.",
    );
  }

  get size(): number {
    return this.#byNode.size;
  }

  /** The open sessions. */
  all(): Iterable<Session> {
    return this.#byNode.values();
  }

  of(nodeId: string): Session | undefined {
    return this.#byNode.get(nodeId);
  }

  /** Ends a session. The node was marked DOWN. If it lives, its next session shows that. */
  endLost(nodeId: string): void {
    this.#byNode.get(nodeId)?.fail(new SwarmError("Unavailable", heartbeatFailure));
  }

  /** Ends the session of a node whose row is gone. */
  endRemoved(nodeId: string): void {
    const refusal = nodeRefusal(nodeId, this.#modules.store);
    if (refusal) this.#byNode.get(nodeId)?.refuse(refusal);
  }

  /** leading → not leading. */
  close(): void {
    this.#isClosed = true;
    for (const session of this.#byNode.values()) session.refuse(notLeading);
  }

  /** Serves one stream, from its first message to its end. */
  async *serve(
    peer: SessionPeer,
    incoming: AsyncIterable<AgentMessage>,
    signal: AbortSignal,
  ): AsyncGenerator<ManagerMessage, void, void> {
    const messages = incoming[Symbol.asyncIterator]();
    this.#streams += 1;
    try {
      if (this.#streams > sessionsMax) throw tooMany();
      const open = await this.#readOpen(messages);
      let refusal = open.isDuplicate ? await this.#noteDuplicate(peer) : this.#refusalFor(peer, open);
      if (!refusal && this.#claims.isContested(peer, open)) refusal = await this.#refusalOfClaim(peer, open, signal);
      if (refusal === tooOld) await this.#noteTooOld(peer.nodeId, open);
      if (refusal) yield { message: { $case: "refusal", value: refusal } };
      else yield* this.#serveNode(peer, open, messages, signal);
    } catch (error) {
      // Any write for the node may be under way when this manager steps down.
      if (!isLeadershipLost(error)) throw error;
      yield { message: { $case: "refusal", value: notLeading } };
    } finally {
      this.#streams -= 1;
      // The iterator may be waiting for a message that never comes, so its end is not awaited.
      void messages.return?.().then(undefined, () => undefined);
    }
  }

  async *#serveNode(
    peer: SessionPeer,
    open: AgentOpen,
    messages: AsyncIterator<AgentMessage>,
    signal: AbortSignal,
  ): AsyncGenerator<ManagerMessage, void, void> {
    const { log } = this.#modules;
    const session = this.#admit(peer, open);
    try {
      await this.#welcome(session, peer, open);
      void this.#read(session, messages);
      log.info("session opened", { node: peer.nodeId, address: peer.address, known: open.tasks.length });
      yield* session.messages(signal);
      log.info("session closed", { node: peer.nodeId });
    } catch (error) {
      log.info("session closed", { node: peer.nodeId, reason: messageOf(error) });
      throw error;
    } finally {
      session.finish();
      // A newer session may have taken its place.
      if (this.#byNode.get(peer.nodeId) === session) this.#byNode.delete(peer.nodeId);
    }
  }

  #refusalFor({ nodeId, address }: SessionPeer, open: AgentOpen): Refusal | undefined {
    if (this.#isClosed) return notLeading;
    const refusal = refusalFor(nodeId, open, this.#modules.store);
    // @log A node could not join, connect or renew its certificate.
    if (refusal) this.#rejectionLog.warn("session refused", { node: nodeId, address, reason: refusal.message });
    return refusal;
  }

  async #refusalOfClaim(peer: SessionPeer, open: AgentOpen, signal: AbortSignal): Promise<Refusal | undefined> {
    const result = await this.#claims.decide(peer, open, signal);
    // The decision took time, in which the node may have been removed or this leadership may have ended.
    if (result === "granted") return this.#refusalFor(peer, open);
    if (result === "undecided") return undecided;
    // The problem waits for the host's report, because this claim may be a late message of a daemon that has ended.
    return duplicateRefusal(peer.nodeId, this.#modules.store);
  }

  async #noteDuplicate({ nodeId, address }: SessionPeer): Promise<Refusal> {
    const { liveness, clock, store, rows } = this.#modules;
    if (this.#isClosed) return notLeading;
    // @log The host at `address` has the files of a running node. `skep system status` there shows the fix.
    this.#rejectionLog.warn("duplicate of a node refused", { node: nodeId, address });
    liveness.duplicates.note(nodeId, address, clock.monotonic());
    await rows.write(nodeId);
    return duplicateRefusal(nodeId, store);
  }

  /** Notes a refused agent. Its node keeps its tasks while it keeps trying, so that no second copy starts. */
  async #noteTooOld(nodeId: string, { description }: AgentOpen): Promise<void> {
    const { liveness, clock, store, rows } = this.#modules;
    const isReady = store.table("node").get(nodeId)?.status?.state === NodeState.READY;
    liveness.refuse(nodeId, clock.monotonic(), isReady);
    await rows.write(nodeId, { description });
  }

  async #readOpen(messages: AsyncIterator<AgentMessage>): Promise<AgentOpen> {
    const timeoutError = () =>
      new SwarmError("DeadlineExceeded", `the agent sent nothing for ${openTimeoutMs / 1000} s`);
    const step = await orTimeout(this.#modules.clock, openTimeoutMs, messages.next(), timeoutError);
    const message = step.done ? undefined : step.value.message;
    if (message?.$case === "open") return message.value;
    throw new SwarmError("InvalidArgument", "a session must begin with the agent's list of tasks");
  }

  /** no session, or an older one → this one. From now on the node is present. */
  #admit({ nodeId, address }: SessionPeer, open: AgentOpen): Session {
    const { store, clock, random, states, logs, liveness, feeds, detach, sites, lentLogins } = this.#modules;
    this.#byNode.get(nodeId)?.refuse(superseded);
    liveness.open(nodeId, clock.monotonic(), heartbeatPeriodMs(store), open.engine);
    liveness.origins.set(nodeId, address);
    this.#noteDisks(nodeId, open.disks);
    const session = new Session(newId(random), nodeId, open, {
      view: store,
      clock,
      clusterId: store.cluster?.id ?? "",
      state: states.of(nodeId),
      logs: () => logs.of(nodeId),
      assignmentsSent: (count) => this.#assignments.add(count),
      limiter: this.#limiter,
      feeds,
      detach,
      sites,
      lentLogins,
    });
    this.#byNode.set(nodeId, session);
    detach.connected(nodeId);
    return session;
  }

  /** First stores what the agent says of its node, then counts the node as present. Its grace begins again then. */
  async #welcome(session: Session, peer: SessionPeer, open: AgentOpen): Promise<void> {
    const { rows, liveness, clock } = this.#modules;
    const addr =
      open.advertiseAddr === "" ? peer.address : (splitHostPort(open.advertiseAddr, 0)?.host ?? open.advertiseAddr);
    const isNode = await rows.write(session.nodeId, { description: open.description, addr, seenAddr: peer.address });
    if (!isNode) this.endRemoved(session.nodeId);
    if (!session.isOver) liveness.recordActivity(session.nodeId, clock.monotonic());
  }

  /** Never rejects: an error ends the session. */
  async #read(session: Session, messages: AsyncIterator<AgentMessage>): Promise<void> {
    try {
      for (;;) {
        const step = await messages.next();
        if (session.isOver) return;
        if (step.done) return session.finish();
        if (step.value.message) await this.#handleMessage(session, step.value.message);
      }
    } catch (error) {
      session.fail(error);
    }
  }

  /**
   * Only a goodbye is awaited, so a heartbeat behind any other message is handled at once. Every message shows that the
   * node lives.
   */
  #handleMessage(session: Session, message: NonNullable<AgentMessage["message"]>): Promise<void> | void {
    this.#modules.liveness.recordActivity(session.nodeId, this.#modules.clock.monotonic());
    if (isNodeAnswer(message)) return this.#modules.calls.answered(session.nodeId, message);
    switch (message.$case) {
      case "open":
        return session.fail(new SwarmError("InvalidArgument", "the session is already open"));
      case "heartbeat":
        return this.#handleHeartbeat(session, message.value);
      case "statuses": {
        const isWithinLimits = session.reported() && this.#modules.reports.add(session, message.value);
        if (!isWithinLimits) session.fail(new SwarmError("ResourceExhausted", "too many task statuses at once"));
        return this.#modules.wakeup.notify();
      }
      case "description":
        if (releaseRefusal(message.value)) return session.refuse(tooOld);
        return this.#storeNode(session, { description: message.value });
      case "engine":
        this.#modules.liveness.engine(
          session.nodeId,
          this.#modules.clock.monotonic(),
          message.value,
          heartbeatPeriodMs(this.#modules.store),
        );
        return this.#storeNode(session, {});
      case "sites":
        session.sitesReported(message.value);
        return this.#modules.sites.requests.add(session.nodeId, message.value);
      case "disks":
        if (this.#noteDisks(session.nodeId, message.value)) this.#storeNode(session, {});
        return;
      case "askImages":
        return void session.request({ $case: "neededImages", value: neededImages(this.#modules.store, message.value) });
      case "askVisitors": {
        const value = lostVisitors(this.#modules.store, session.nodeId, message.value);
        return void session.request({ $case: "lostVisitors", value });
      }
      case "networksDone":
        return session.networksDone(message.value.number);
      case "attachments":
        this.#modules.attachments.store(session.nodeId, message.value).catch((error: unknown) => session.fail(error));
        return;
      case "askNodes": {
        const value = nodeStatesFor(message.value, this.#modules.store, (nodeId) => this.#byNode.has(nodeId));
        return void session.request({ $case: "nodes", value });
      }
      case "usage":
        return this.#modules.usageReported?.(session.nodeId, message.value);
      case "goodbye":
        return this.#goodbye(session, message.value);
      default:
        return message satisfies never;
    }
  }

  /** True if the node's status changes. */
  #noteDisks(nodeId: string, report: DiskReport | undefined): boolean {
    const { liveness, rows, store } = this.#modules;
    liveness.diskSpaces.set(nodeId, report?.disks.slice(0, reportedDisksMax) ?? []);
    return liveness.disks(nodeId, report?.fault ?? "") || rows.isStale(store, nodeId);
  }

  #handleHeartbeat(session: Session, { number, wallMs }: AgentHeartbeat): void {
    const { liveness, clock, store } = this.#modules;
    const periodMs = Math.max(session.beat(number), heartbeatPeriodMs(store));
    const silentMs = liveness.beat(session.nodeId, clock.monotonic(), periodMs);
    if (silentMs !== undefined && silentMs >= 2 * periodMs) this.#lateHeartbeats.add();
    this.#modules.rows.noteBeat(store, session.nodeId).catch((error: unknown) => session.fail(error));
    const offsetMs = wallMs === undefined ? 0 : wallMs - clock.now();
    const isNews = liveness.clocks.sample(session.nodeId, offsetMs, clock.monotonic());
    if (isNews && this.#modules.rows.isStale(store, session.nodeId)) this.#storeNode(session, {});
  }

  #storeNode(session: Session, report: Parameters<NodeRows["write"]>[1]): void {
    this.#modules.rows.write(session.nodeId, report).catch((error: unknown) => session.fail(error));
  }

  /** Stores an agent's goodbye. The session ends for the agent once its goodbye is stored. */
  async #goodbye(session: Session, { reason }: AgentGoodbye): Promise<void> {
    const { liveness, clock, rows } = this.#modules;
    const nowMs = clock.monotonic();
    if (reason === GoodbyeReason.LEAVE) liveness.leave(session.nodeId, nowMs);
    else liveness.restart(session.nodeId, nowMs, clock.now(), heartbeatPeriodMs(this.#modules.store));
    await rows.write(session.nodeId);
    session.finish();
  }
}

function tooMany(): SwarmError {
  return new SwarmError("ResourceExhausted", `this manager already has the maximum of ${sessionsMax} sessions`);
}
