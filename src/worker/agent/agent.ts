// The agent: keeps a session with the leader for as long as the daemon runs, and opens a new one whenever it breaks.

import { type Environment, messageOf, ProblemLog, sleep, untilAborted, Wake } from "../../base/index.ts";
import {
  type AgentOpen,
  type Assignments,
  type DiskReport,
  type EngineHealth,
  type GoodbyeReason,
  type ImageQuestion,
  type KnownAssignment,
  type LostVisitors,
  type NeededImages,
  type NodeStandings,
  type PrePull,
  RefusalKind,
  type SessionState,
  type UsageReport,
  type VisitorQuestion,
} from "../../gen/skep/v1/dispatcher.ts";
import type { ExecOffer } from "../../gen/skep/v1/exec.ts";
import type { NodeDescription } from "../../gen/skep/v1/objects.ts";
import type { SiteReport } from "../../gen/skep/v1/sites.ts";
import type { AttachExec } from "../exec.ts";
import type { LogReaders } from "../logs/index.ts";
import type { Attachments, Networks } from "../network/index.ts";
import type { Sites } from "../sites/sites.ts";
import type { TransferJobs } from "../volumes/transfer/jobs.ts";
import type { LeaderContact } from "./leader-contact.ts";
import type { Reporter } from "./reporter.ts";
import { handleRequest, type RequestHandlers } from "./requests.ts";
import { ReconnectPolicy, type SessionEnd } from "./retry.ts";
import { AgentSession, type Connection, SessionRefused } from "./session.ts";

/** The newest version of the protocol that this agent can use. */
export const agentFormat = 1;
/** The leader ends the session once it has stored a goodbye. The agent waits no longer than this. */
const goodbyeTimeoutMs = 500;

/** How often a duplicate tells the leader that it still exists. */
const duplicateReportMs = 15_000;

export interface AgentModules extends Omit<Environment, "metrics"> {
  readonly reporter: Reporter;
  readonly contact?: LeaderContact;
  /**
   * Opens a stream to the manager that most likely leads; rejects with a clear error. Ends when the signal is aborted.
   * A slow manager gets `timeoutFactor` times the usual time.
   */
  readonly connect: (signal: AbortSignal, timeoutFactor: number) => Promise<Connection>;
  /** The tasks that this node has, and its description, for a new session. */
  readonly known: () => readonly KnownAssignment[];
  readonly describe: () => NodeDescription | undefined;
  readonly engineHealth: () => EngineHealth;
  readonly diskReport?: () => DiskReport;
  readonly networks: Pick<Networks, "known" | "apply">;
  readonly attachments: Pick<Attachments, "report" | "refused">;
  readonly assigned: (assignments: Assignments) => void;
  readonly stateChanged: (state: SessionState) => void;
  readonly onNodeStatuses?: (standings: NodeStandings) => void;
  readonly onPrePulls?: (pulls: readonly PrePull[]) => void;
  readonly onNeededImages?: (answer: NeededImages) => void;
  readonly onLostVisitors?: (answer: LostVisitors) => void;
  readonly sites?: Pick<Sites, "hasAny" | "sessionOpened" | "apply">;
  readonly logs: LogReaders;
  readonly transfers?: Pick<TransferJobs, "sessionEnded">;
  /** Runs a command that the leader offers. It may outlive the session. */
  readonly exec: (offer: ExecOffer, attach: AttachExec) => void;
  readonly handlers: RequestHandlers;
  /** Another manager leads; empty: none is known. */
  readonly leaderIs: (addr: string) => void;
  /** The node was removed from the cluster. */
  readonly removed: (message: string) => void;
  /** Another host may be running as this node. */
  readonly contested?: () => void;
  /** Another host runs as this node. Called once. */
  readonly duplicated?: (message: string) => void;
  /** Whether the host has rebooted since its last session. */
  readonly isRebooted?: () => boolean;
}

export interface AgentOptions {
  /** The address at which other nodes reach this one; empty: the address that a manager sees. */
  readonly advertiseAddr: string;
  /** Differs at each start of the daemon. */
  readonly instanceId?: string;
  /** Set if the host is known to be a duplicate of its node. It then never gets a session. */
  readonly duplicateError?: string | undefined;
}

export class Agent {
  readonly #options: AgentOptions;
  readonly #modules: AgentModules;
  #session: AgentSession | undefined;
  /** Notified when the current session ends. */
  #sessionEnded = new Wake();
  #isAccepted = false;
  /** Monotonic time at which the current or last session was accepted, if it was. */
  #acceptedAtMs: number | undefined;
  /** Whether something changed between opening the session and its acceptance. It is reported afterwards. */
  #hasUnreportedChange = false;
  /** The last report that the current session has carried. */
  #sentDisks: DiskReport | undefined;
  #isStopped = false;
  #isDuplicate: boolean;
  #hasHadSession = false;
  readonly #disconnectLog: ProblemLog;
  readonly #retry = new ReconnectPolicy();

  constructor(options: AgentOptions, modules: AgentModules) {
    this.#options = options;
    this.#modules = modules;
    this.#isDuplicate = options.duplicateError !== undefined;
    const texts = {
      level: "info",
      failureMessage: "session with the manager lost",
      recoveryMessage: "session with a manager restored",
    } as const;
    this.#disconnectLog = new ProblemLog(texts, modules.log);
  }

  /** Whether this node has a session that a leader accepted. */
  get isConnected(): boolean {
    return this.#isAccepted;
  }

  /**
   * Runs one session after the other, until the signal is aborted or the node was removed. In the second case it waits
   * for the signal.
   */
  async run(signal: AbortSignal): Promise<void> {
    const { clock, random } = this.#modules;
    while (!this.#isStopped) {
      this.#acceptedAtMs = undefined;
      const error = await this.#runSession(signal);
      signal.throwIfAborted();
      const livedMs = this.#acceptedAtMs === undefined ? 0 : clock.monotonic() - this.#acceptedAtMs;
      // A *duplicate* is a second host with this node's identity, such as a cloned VM. It connects only to say that it
      // still exists, so the refusal is expected.
      const hasReported =
        this.#isDuplicate && error instanceof SessionRefused && error.refusal.kind === RefusalKind.DUPLICATE;
      const waitMs = hasReported
        ? duplicateReportMs
        : this.#retry.after(this.#handleSessionError(error), livedMs, random);
      this.#disconnectLog.failed({ error: messageOf(error), retryMs: Math.round(waitMs) });
      await sleep(clock, waitMs, signal);
    }
    await untilAborted(signal);
  }

  /** The engine became unresponsive or recovered, or the node's description changed. */
  reportEngine(): void {
    this.#hasUnreportedChange = !this.#isAccepted;
    if (this.#hasUnreportedChange) return;
    const description = this.#modules.describe();
    if (description) this.#session?.send({ $case: "description", value: description });
    this.#session?.send({ $case: "engine", value: this.#modules.engineHealth() });
  }

  /** The free space or the fault of a disk changed. */
  reportDisks(): void {
    const report = this.#modules.diskReport?.();
    if (!report || report === this.#sentDisks || !this.#isAccepted) return;
    this.#sentDisks = report;
    this.#session?.send({ $case: "disks", value: report });
  }

  /** Sends the leader a heartbeat, if there is a session. */
  ping(): void {
    if (this.#isAccepted) this.#session?.ping();
  }

  /** Asks the leader about other nodes. Without a session the question is dropped. */
  askNodes(nodeIds: readonly string[]): void {
    if (this.#isAccepted) this.#session?.send({ $case: "askNodes", value: { nodeIds } });
  }

  /** False: there is no session. */
  askImages(question: ImageQuestion): boolean {
    if (this.#isAccepted) this.#session?.send({ $case: "askImages", value: question });
    return this.#isAccepted;
  }

  /** Without a session the question is dropped. */
  askVisitors(question: VisitorQuestion): void {
    if (this.#isAccepted) this.#session?.send({ $case: "askVisitors", value: question });
  }

  /** The standalone containers in overlay networks changed. */
  reportAttachments(): void {
    const { report } = this.#modules.attachments;
    if (report && this.#isAccepted) this.#session?.send({ $case: "attachments", value: report });
  }

  /** Sends the usage. Without a session the report is dropped. */
  reportUsage(report: UsageReport): void {
    if (this.#isAccepted && !this.#isStopped) this.#session?.send({ $case: "usage", value: report });
  }

  /** Sends the state of the sites. Without a session the report is dropped. */
  reportSites(report: SiteReport): void {
    if (this.#isAccepted && !this.#isStopped) this.#session?.send({ $case: "sites", value: report });
  }

  /** Tells the leader why the node goes, so that it need not guess from silence. No session follows. */
  async goodbye(reason: GoodbyeReason): Promise<void> {
    this.#isStopped = true;
    if (!this.#isAccepted) return;
    this.#session?.send({ $case: "goodbye", value: { reason } });
    await this.#sessionEnded.waitAtMost(this.#modules.clock, goodbyeTimeoutMs, new AbortController().signal);
  }

  /** Runs one session. Resolves with the reason for its end. */
  async #runSession(signal: AbortSignal): Promise<unknown> {
    const { reporter, logs } = this.#modules;
    const { timeoutFactor, spreadMs } = this.#retry;
    this.#sessionEnded = new Wake();
    try {
      const connection = await this.#modules.connect(signal, timeoutFactor);
      const session = this.#makeSession(connection);
      this.#session = session;
      return await session.run({ $case: "open", value: this.#openMessage() }, { timeoutFactor, spreadMs, signal });
    } catch (error) {
      return error;
    } finally {
      reporter.detach();
      this.#modules.contact?.lost();
      logs.endAll();
      this.#modules.transfers?.sessionEnded();
      this.#session = undefined;
      this.#isAccepted = false;
      this.#sessionEnded.notify();
    }
  }

  #makeSession(connection: Connection): AgentSession {
    const { clock, reporter, networks, assigned, stateChanged, logs, log } = this.#modules;
    const session: AgentSession = new AgentSession(connection, clock, {
      onMessage: () => this.#modules.contact?.onMessage(),
      onWelcome: ({ sessionId }) => {
        this.#isAccepted = true;
        this.#hasHadSession = true;
        this.#acceptedAtMs = clock.monotonic();
        if (this.#hasUnreportedChange) this.reportEngine();
        this.reportDisks();
        // Clears the refusals and the pulls that the last session sent.
        this.#modules.attachments.refused({ refusals: {} });
        this.#modules.onPrePulls?.([]);
        this.#modules.sites?.sessionOpened();
        this.reportAttachments();
        this.#disconnectLog.recovered({ sessionId });
        log.debug("session with the manager opened", { sessionId });
        reporter.attach((report) => session.send({ $case: "statuses", value: report }));
      },
      networksChanged: (change) =>
        networks.apply(change, () => session.send({ $case: "networksDone", value: { number: change.number } })),
      attachmentsRefused: (refusals) => this.#modules.attachments.refused(refusals),
      assigned,
      acknowledged: (number) => reporter.acknowledge(number),
      stateChanged: (state) => {
        this.#retry.spreadMs = state.reconnectSpreadMs ?? 0;
        stateChanged(state);
      },
      onRequest: (request) =>
        handleRequest(this.#modules.handlers, request, {
          answer: (answer) => session.send(answer),
          pipe: connection.pipe,
        }),
      onNodeStatuses: (standings) => this.#modules.onNodeStatuses?.(standings),
      onPrePulls: (pulls) => this.#modules.onPrePulls?.(pulls),
      onNeededImages: (answer) => this.#modules.onNeededImages?.(answer),
      onLostVisitors: (answer) => this.#modules.onLostVisitors?.(answer),
      onSites: (change) => this.#modules.sites?.apply(change),
      onExecRequest: (offer) => {
        if (connection.attach) this.#modules.exec(offer, connection.attach);
      },
      onLogSubscriptions: ({ subscriptions }) => {
        if (connection.publish) logs.setSubscriptions(subscriptions, connection.publish.bind(connection));
      },
    });
    return session;
  }

  #openMessage(): AgentOpen {
    this.#hasUnreportedChange = false;
    this.#sentDisks = this.#modules.diskReport?.();
    return {
      format: agentFormat,
      description: this.#modules.describe(),
      tasks: this.#modules.known(),
      advertiseAddr: this.#options.advertiseAddr,
      engine: this.#modules.engineHealth(),
      networks: this.#modules.networks.known,
      disks: this.#sentDisks,
      ...(this.#modules.sites?.hasAny && { hasSites: true }),
      ...(this.#options.instanceId && { instanceId: this.#options.instanceId }),
      ...(!this.#hasHadSession && this.#modules.isRebooted?.() && { isRebooted: true }),
      // No leader accepts the format 0, so not even one that ignores `isDuplicate` gives this host a session.
      ...(this.#isDuplicate && { format: 0, isDuplicate: true }),
    };
  }

  /** Acts on a refusal. Returns how the session ended. */
  #handleSessionError(error: unknown): SessionEnd {
    if (!(error instanceof SessionRefused)) return "failed";
    const { kind, message, leaderAddr } = error.refusal;
    switch (kind) {
      case RefusalKind.NOT_LEADER:
        this.#modules.leaderIs(leaderAddr);
        return leaderAddr === "" ? "leaderless" : "redirected";
      case RefusalKind.NODE_REMOVED:
        this.#isStopped = true;
        this.#modules.removed(message);
        return "redirected";
      case RefusalKind.DUPLICATE:
        this.#isDuplicate = true;
        this.#modules.duplicated?.(message);
        return "redirected";
      case RefusalKind.SUPERSEDED:
        this.#modules.contested?.();
        return "failed";
      case RefusalKind.UNSPECIFIED:
      case RefusalKind.PROTOCOL:
      case RefusalKind.NODE_UNKNOWN:
        return "failed";
      default:
        return kind satisfies never;
    }
  }
}
