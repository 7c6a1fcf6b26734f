// One session on the leader's side, which sends the most urgent message first. Nothing is queued: each message is made
// from the current state when the stream can take it. So a slow agent costs no more than a fast one.

import { asError, type Clock, millis, SwarmError, type Timer, Wake } from "../../base/index.ts";
import type {
  AgentOpen,
  AttachmentRefusals,
  ManagerMessage,
  PrePull,
  Refusal,
  SessionState,
} from "../../gen/skep/v1/dispatcher.ts";
import type { LogSubscriptions } from "../../gen/skep/v1/logs.ts";
import type { SiteReport } from "../../gen/skep/v1/sites.ts";
import { deepEqual } from "../../model/index.ts";
import type { View } from "../../store/index.ts";
import type { LentLogins } from "./lent-logins.ts";
import { refusalsOf } from "./networks/attachments.ts";
import type { Detach } from "./networks/detach.ts";
import type { NetworkFeeds } from "./networks/feeds.ts";
import { NetworkSet } from "./networks/network-set.ts";
import { prePullsFor } from "./pre-pulls.ts";
import type { Sender, SendLimiter } from "./send-limiter.ts";
import type { SiteFeed } from "./sites/feed.ts";
import { SiteSet } from "./sites/site-set.ts";
import { taskAddresses } from "./task-assignment.ts";
import { TaskSet, touchedMax } from "./task-set.ts";

/**
 * The maximum number of reports that an agent may have under way. A correct agent waits for each one before it sends
 * the next.
 */
const reportsMax = 16;
/** The most requests of users that wait for an agent that does not read. */
const requestsMax = 100;
/** The time for which a node keeps the old service of a route reachable while its proxy reloads. */
const switchMs = 5_000;

export type ManagerPayload = NonNullable<ManagerMessage["message"]>;

export interface SessionContext {
  readonly view: View;
  readonly clock: Clock;
  readonly clusterId: string;
  /** The cluster's state for this agent. The object stays the same while nothing changed. */
  readonly state: () => SessionState;
  /** The logs that the node is asked for. The object stays the same while nothing changed. */
  readonly logs: () => LogSubscriptions;
  readonly assignmentsSent: (count: number) => void;
  readonly limiter: SendLimiter;
  readonly feeds: NetworkFeeds;
  readonly detach: Detach;
  readonly sites: SiteFeed;
  readonly lentLogins: LentLogins;
}

type SessionEnd =
  | { readonly kind: "refused"; readonly refusal: Refusal }
  | { readonly kind: "failed"; readonly error: Error }
  | { readonly kind: "over" };

export class Session implements Sender {
  readonly id: string;
  readonly nodeId: string;
  readonly instanceId: string | undefined;
  readonly sites: SiteSet;
  readonly #context: SessionContext;
  readonly #tasks: TaskSet;
  readonly #networks: NetworkSet;
  readonly #wakeup = new Wake();
  readonly #requests: ManagerPayload[] = [];
  #end: SessionEnd | undefined;
  #beat = { received: 0, answered: 0, sentPeriodMs: 0 };
  #reports = { received: 0, stored: 0, acknowledged: 0, waiting: 0 };
  #sentState: SessionState | undefined;
  #isStateTouched = false;
  #sentLogs: LogSubscriptions | undefined;
  #isLogsTouched = true;
  #sentRefusals: AttachmentRefusals = { refusals: {} };
  #isAttachmentsTouched = true;
  #sentPrePulls: readonly PrePull[] = [];
  #isPrePullsTouched = true;
  #isSitesTouched = true;
  /** Whether a route has passed to a service that has no load balancer port for the proxy yet. */
  #awaitsPort = false;
  /** Set while the proxy switches a route. Network changes are held back while `isAwaited`, for at most `switchMs`. */
  #switching: { readonly timer: Timer; readonly isAwaited: boolean } | undefined;
  /** Whether it is this session's turn to send messages that can wait. */
  #hasSendPermit = false;

  constructor(id: string, nodeId: string, open: AgentOpen, context: SessionContext) {
    this.id = id;
    this.nodeId = nodeId;
    this.instanceId = open.instanceId;
    this.#context = context;
    this.sites = new SiteSet(open.hasSites ?? false);
    this.#networks = new NetworkSet(nodeId, open.networks, context.feeds);
    this.#tasks = new TaskSet(
      nodeId,
      open.tasks,
      context.view,
      (task) =>
        taskAddresses(context.view, task).every(({ networkId, ip }) => this.#networks.knows(networkId, ip, task.id)),
      (task) => context.detach.delaysStop(task),
      (assignment) => context.lentLogins.forTask(assignment),
    );
  }

  get isOver(): boolean {
    return this.#end !== undefined;
  }

  /**
   * A heartbeat came. Returns the time, in milliseconds, within which the next one is expected. While the agent is
   * still to receive a shorter period, the longer one counts.
   */
  beat(number: number): number {
    const sentPeriodMs = millis(this.#sentState?.heartbeatPeriod);
    const periodMs = Math.max(sentPeriodMs, this.#beat.sentPeriodMs);
    const { received, answered } = this.#beat;
    this.#beat = { received: Math.max(received, number), answered, sentPeriodMs };
    this.#context.limiter.answer(this);
    return periodMs;
  }

  /** The messages for the agent, until the session ends. Throws the reason if that is a failure. */
  async *messages(signal: AbortSignal): AsyncGenerator<ManagerMessage, void, void> {
    if (!this.#end) yield { message: this.#welcome() };
    const notify = (): void => this.#wakeup.notify();
    signal.addEventListener("abort", notify, { once: true });
    for (;;) {
      if (this.#end) break;
      signal.throwIfAborted();
      const message = this.#next();
      if (message) yield { message };
      else await this.#wakeup.next();
    }
    signal.removeEventListener("abort", notify);
    if (this.#end.kind === "refused") yield { message: { $case: "refusal", value: this.#end.refusal } };
    if (this.#end.kind === "failed") throw this.#end.error;
  }

  /** Called by `limiter` when it is this session's turn. */
  onSendAllowed(): void {
    this.#hasSendPermit = true;
    this.#wakeup.notify();
  }

  onAckAllowed(): void {
    if (this.#beat.received !== this.#beat.answered) this.#wakeup.notify();
  }

  /** A report came. False: the agent has more reports under way than allowed. */
  reported(): boolean {
    this.#reports.waiting += 1;
    return this.#reports.waiting <= reportsMax;
  }

  /** Notes that everything up to report `number` is stored. */
  acknowledge(number: number): void {
    this.#reports.waiting -= 1;
    this.#reports.stored = Math.max(this.#reports.stored, number);
    this.#wakeup.notify();
  }

  /** Marks a task for comparison. Something in the task that its agent must know may have changed. */
  touch(taskId: string): void {
    if (!this.#tasks.touch(taskId)) {
      this.fail(
        new SwarmError(
          "ResourceExhausted",
          `more than ${touchedMax} task changes are queued because the agent is not reading`,
        ),
      );
    }
    this.#wakeup.notify();
  }

  /** Marks networks for comparison. Something of these overlay networks may have changed. */
  touchNetworks(networkIds: Iterable<string>): void {
    let isChanged = false;
    for (const id of networkIds) if (this.#networks.touch(id)) isChanged = true;
    if (isChanged) this.#wakeup.notify();
  }

  /** Asks the agent to answer once its kernel has the current rows of its networks. */
  askNetworks(round: number): void {
    this.#networks.ask(round);
    this.#wakeup.notify();
  }

  networksDone(number: number): void {
    const round = this.#networks.answered(number);
    if (round !== undefined) this.#context.detach.answered(this.nodeId, round);
  }

  sitesReported(report: SiteReport): void {
    this.sites.reported(report);
    if (this.#switching) this.#wakeup.notify();
    this.#followProxy();
  }

  /** Marks everything for comparison. */
  touchAll(): void {
    this.#networks.touchAll();
    this.#tasks.touchAll(this.#context.view);
    this.touchState();
    this.touchAttachments();
    this.touchPrePulls();
    this.touchSites();
  }

  /** Marks the sites for comparison. The sites may have changed, or whether the node serves them. */
  touchSites(): void {
    this.#isSitesTouched = true;
    this.#wakeup.notify();
  }

  /** An update of one of the node's services began or ended, or a task's stop waits for a pull. */
  touchPrePulls(): void {
    this.#isPrePullsTouched = true;
    this.#wakeup.notify();
  }

  /** Marks the attachments for comparison. The refusals for the node's standalone containers may have changed. */
  touchAttachments(): void {
    this.#isAttachmentsTouched = true;
    this.#wakeup.notify();
  }

  touchState(): void {
    this.#isStateTouched = true;
    this.#wakeup.notify();
  }

  /** The node's log requests changed. */
  touchLogs(): void {
    this.#isLogsTouched = true;
    this.#wakeup.notify();
  }

  /** False: the agent will not get the request. */
  request(message: ManagerPayload): boolean {
    if (this.isOver || this.#requests.length >= requestsMax) return false;
    this.#requests.push(message);
    this.#wakeup.notify();
    return true;
  }

  /** session → no session, with a reason for the agent. */
  refuse(refusal: Refusal): void {
    this.#finish({ kind: "refused", refusal });
  }

  fail(error: unknown): void {
    this.#finish({ kind: "failed", error: asError(error) });
  }

  /** Ends the session. The agent has closed its stream. */
  finish(): void {
    this.#finish({ kind: "over" });
  }

  #finish(end: SessionEnd): void {
    this.#end ??= end;
    this.#context.limiter.leave(this);
    this.#switching?.timer.cancel();
    this.#wakeup.notify();
  }

  #welcome(): ManagerPayload {
    const state = this.#context.state();
    this.#sentState = state;
    return { $case: "welcome", value: { sessionId: this.id, clusterId: this.#context.clusterId, state } };
  }

  /** The next message. A heartbeat's answer never waits behind an assignment. Tasks wait for the session's turn. */
  #next(): ManagerPayload | undefined {
    return (
      this.#heartbeat() ??
      this.#stateChange() ??
      this.#requests.shift() ??
      this.#sitesChange() ??
      this.#rateLimitedMessage() ??
      this.#logsChange() ??
      this.#refusalsChange() ??
      this.#prePullsChange()
    );
  }

  /** In one turn: an acknowledgement, a part about networks, and a part about tasks once the networks are complete. */
  #rateLimitedMessage(): ManagerPayload | undefined {
    const hasMore = this.#hasNetworks || this.#tasks.hasMore;
    if (!hasMore && this.#reports.stored === this.#reports.acknowledged) return undefined;
    if (!this.#hasSendPermit) this.#context.limiter.ask(this);
    if (!this.#hasSendPermit) return undefined;
    // An acknowledgement uses up the turn only if nothing else waits.
    const acknowledgement = this.#acknowledgement();
    if (acknowledgement && hasMore) return acknowledgement;
    this.#hasSendPermit = false;
    if (acknowledgement) return acknowledgement;
    const networks = this.#networkChange();
    // The turn continues for the tasks. Otherwise a network that changes between any two turns would hold them up
    // forever.
    if (networks) this.#hasSendPermit = !this.#networks.hasMore && this.#tasks.hasMore;
    return networks ?? this.#assignments();
  }

  #heartbeat(): ManagerPayload | undefined {
    const { received, answered } = this.#beat;
    if (received === answered) return undefined;
    this.#beat = { ...this.#beat, answered: received };
    return { $case: "heartbeat", value: { number: received } };
  }

  #acknowledgement(): ManagerPayload | undefined {
    const { stored, acknowledged } = this.#reports;
    if (stored === acknowledged) return undefined;
    this.#reports.acknowledged = stored;
    return { $case: "statuses", value: { number: stored } };
  }

  #stateChange(): ManagerPayload | undefined {
    if (!this.#isStateTouched) return undefined;
    this.#isStateTouched = false;
    const state = this.#context.state();
    if (state === this.#sentState) return undefined;
    this.#sentState = state;
    return { $case: "state", value: state };
  }

  /** The changed log requests. An agent that does not know its tasks yet has no logs to read. */
  #logsChange(): ManagerPayload | undefined {
    if (!this.#isLogsTouched) return undefined;
    this.#isLogsTouched = false;
    const logs = this.#context.logs();
    if (logs === this.#sentLogs || (this.#sentLogs === undefined && logs.subscriptions.length === 0)) return undefined;
    this.#sentLogs = logs;
    return { $case: "logs", value: logs };
  }

  #sitesChange(): ManagerPayload | undefined {
    if (!this.#isSitesTouched) return undefined;
    const config = this.#context.sites.configFor(this.nodeId);
    // The configuration is held back until the route's new service has its port, or the proxy would drop the route for
    // a moment.
    this.#awaitsPort = config.awaitsPort ?? false;
    if (this.#awaitsPort) this.#followProxy();
    if (this.#awaitsPort && this.#switching?.isAwaited) return undefined;
    const change = this.sites.next(() => config);
    this.#isSitesTouched = change !== undefined;
    this.#followProxy();
    return change && { $case: "sites", value: change };
  }

  #refusalsChange(): ManagerPayload | undefined {
    if (!this.#isAttachmentsTouched) return undefined;
    this.#isAttachmentsTouched = false;
    const refusals = refusalsOf(this.#context.view, this.nodeId);
    if (deepEqual(refusals, this.#sentRefusals)) return undefined;
    this.#sentRefusals = refusals;
    return { $case: "attachments", value: refusals };
  }

  #prePullsChange(): ManagerPayload | undefined {
    if (!this.#isPrePullsTouched) return undefined;
    this.#isPrePullsTouched = false;
    const pulls = prePullsFor(this.#context.view, this.nodeId).map((pull) => this.#context.lentLogins.forPrePull(pull));
    if (deepEqual(pulls, this.#sentPrePulls)) return undefined;
    this.#sentPrePulls = pulls;
    return { $case: "prePulls", value: { pulls } };
  }

  get #hasNetworks(): boolean {
    return this.#networks.hasMore && !this.#switching?.isAwaited;
  }

  /**
   * While the proxy switches a route, the balancer must keep the old port and its tasks, or the requests that have
   * chosen that port would wait in vain. Those tasks do not stop meanwhile, because that awaits the networks.
   */
  #followProxy(): void {
    if (!this.#awaitsPort && !this.sites.isSwitching) {
      this.#switching?.timer.cancel();
      this.#switching = undefined;
    } else if (!this.#switching) {
      const timer = this.#context.clock.after(switchMs, () => {
        this.#switching = { timer, isAwaited: false };
        this.#wakeup.notify();
      });
      this.#switching = { timer, isAwaited: true };
    }
  }

  #networkChange(): ManagerPayload | undefined {
    if (!this.#hasNetworks) return undefined;
    const change = this.#networks.next();
    if (!this.#networks.hasMore) this.#tasks.touchAwaitingNetworks();
    return change && { $case: "networks", value: change };
  }

  #assignments(): ManagerPayload | undefined {
    if (!this.#tasks.hasMore) return undefined;
    const assignments = this.#tasks.next(this.#context.view);
    if (!assignments) return undefined;
    this.#context.assignmentsSent(assignments.update.length + assignments.remove.length);
    return { $case: "assignments", value: assignments };
  }
}
