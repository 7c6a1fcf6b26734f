// The agent: keeps a session with the leader for as long as the daemon runs, and opens a new one whenever it breaks.

import { type Clock, type Log, messageOf, ProblemLog, type Random, sleep, untilAborted, Wake } from "../base/index.js";
import type { CopiesAnswer, CopiesRequest } from "../gen/skep/v1/copies.js";
import {
  type AgentOpen,
  type Assignments,
  type EngineHealth,
  type GoodbyeReason,
  type HeldAssignment,
  type NodeStandings,
  RefusalKind,
  type SessionState,
  type UsageReport,
  type VolumePrune,
  type VolumesPruned,
} from "../gen/skep/v1/dispatcher.js";
import type { NodeDescription } from "../gen/skep/v1/objects.js";
import type { AttachExec } from "./exec.js";
import type { LeaderContact } from "./leader-contact.js";
import type { LogReadings } from "./logs/index.js";
import type { Attachments, Networks } from "./network/index.js";
import type { Reporter } from "./reporter.js";
import { Retry, type SessionEnd } from "./retry.js";
import { AgentSession, type Connection, SessionRefused } from "./session.js";
import type { TransferJobs } from "./transfer/jobs.js";

/** The newest version of the protocol that this agent can use. */
export const agentFormat = 1;
/** The leader ends the session once it has stored a goodbye. The agent waits no longer than this. */
const goodbyeMs = 500;

export interface AgentModules {
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly reporter: Reporter;
  readonly contact?: LeaderContact;
  /**
   * Opens a stream to the manager that most likely leads; rejects with a clear error. Ends when the signal is aborted.
   * A slow manager gets `patience` times the usual time.
   */
  readonly connect: (signal: AbortSignal, patience: number) => Promise<Connection>;
  /** The tasks that this node has, and its description, for a new session. */
  readonly held: () => readonly HeldAssignment[];
  readonly describe: () => NodeDescription | undefined;
  readonly engineHealth: () => EngineHealth;
  readonly networks: Pick<Networks, "held" | "apply">;
  readonly attachments: Pick<Attachments, "report" | "refused">;
  readonly assigned: (assignments: Assignments) => void;
  readonly stateChanged: (state: SessionState) => void;
  readonly nodesTold?: (standings: NodeStandings) => void;
  readonly logs: LogReadings;
  readonly transfers?: Pick<TransferJobs, "ordered" | "sessionEnded">;
  /** Runs a command that the leader offers. It may outlive the session. */
  readonly exec: (execId: string, attach: AttachExec) => void;
  readonly listCopies: (request: CopiesRequest, answer: (copies: CopiesAnswer) => void) => void;
  readonly pruneVolumes: (request: VolumePrune, answer: (pruned: VolumesPruned) => void) => void;
  /** Another manager leads; empty: none is known. */
  readonly leaderIs: (addr: string) => void;
  /** The node was removed from the cluster. */
  readonly removed: (message: string) => void;
}

export interface AgentOptions {
  /** The address at which other nodes reach this one; empty: the address that a manager sees. */
  readonly advertiseAddr: string;
}

export class Agent {
  readonly #options: AgentOptions;
  readonly #modules: AgentModules;
  #session: AgentSession | undefined;
  /** Notified when the current session ends. */
  #sessionOver = new Wake();
  #isWelcome = false;
  /** Monotonic time at which the current or last session was accepted, if it was. */
  #welcomeAtMs: number | undefined;
  /** Whether something changed between opening the session and its acceptance. The leader is told after that. */
  #isUntold = false;
  #isOver = false;
  readonly #apart: ProblemLog;

  constructor(options: AgentOptions, modules: AgentModules) {
    this.#options = options;
    this.#modules = modules;
    const texts = {
      level: "info",
      failureMessage: "session with the manager lost",
      recoveryMessage: "session with a manager restored",
    } as const;
    this.#apart = new ProblemLog(texts, modules.log);
  }

  /** Whether this node has a session that a leader accepted. */
  get isConnected(): boolean {
    return this.#isWelcome;
  }

  /**
   * Runs one session after the other, until the signal is aborted or the node was removed. In the second case it waits
   * for the signal.
   */
  async run(signal: AbortSignal): Promise<void> {
    const { clock, random } = this.#modules;
    const retry = new Retry();
    while (!this.#isOver) {
      this.#welcomeAtMs = undefined;
      const error = await this.#once(retry.patience, signal);
      signal.throwIfAborted();
      const livedMs = this.#welcomeAtMs === undefined ? 0 : clock.monotonic() - this.#welcomeAtMs;
      const waitMs = retry.after(this.#answer(error), livedMs, random);
      this.#apart.failed({ error: messageOf(error), retryMs: Math.round(waitMs) });
      await sleep(clock, waitMs, signal);
    }
    await untilAborted(signal);
  }

  /** The engine fell silent or came back, or the node's description changed. */
  tellEngine(): void {
    this.#isUntold = !this.#isWelcome;
    if (this.#isUntold) return;
    const description = this.#modules.describe();
    if (description) this.#session?.say({ $case: "description", value: description });
    this.#session?.say({ $case: "engine", value: this.#modules.engineHealth() });
  }

  /** Asks the leader for a sign of life, if there is a session. */
  probe(): void {
    if (this.#isWelcome) this.#session?.probe();
  }

  /** Without a session the question is dropped. */
  askNodes(nodeIds: readonly string[]): void {
    if (this.#isWelcome) this.#session?.say({ $case: "askNodes", value: { nodeIds } });
  }

  /** The plain containers in overlay networks changed. */
  tellAttachments(): void {
    const { report } = this.#modules.attachments;
    if (report && this.#isWelcome) this.#session?.say({ $case: "attachments", value: report });
  }

  /** Without a session the report is dropped. */
  tellUsage(report: UsageReport): void {
    if (this.#isWelcome && !this.#isOver) this.#session?.say({ $case: "usage", value: report });
  }

  /** Tells the leader why the node goes, so that it need not guess from silence. No session follows. */
  async goodbye(reason: GoodbyeReason): Promise<void> {
    this.#isOver = true;
    if (!this.#isWelcome) return;
    this.#session?.say({ $case: "goodbye", value: { reason } });
    await this.#sessionOver.waitAtMost(this.#modules.clock, goodbyeMs, new AbortController().signal);
  }

  /** Runs one session. Resolves with the reason for its end. */
  async #once(patience: number, signal: AbortSignal): Promise<unknown> {
    const { reporter, logs } = this.#modules;
    this.#sessionOver = new Wake();
    try {
      const connection = await this.#modules.connect(signal, patience);
      const session = this.#makeSession(connection);
      this.#session = session;
      return await session.run({ $case: "open", value: this.#open() }, { patience, signal });
    } catch (error) {
      return error;
    } finally {
      reporter.detach();
      this.#modules.contact?.lost();
      logs.endAll();
      this.#modules.transfers?.sessionEnded();
      this.#session = undefined;
      this.#isWelcome = false;
      this.#sessionOver.notify();
    }
  }

  #makeSession(connection: Connection): AgentSession {
    const { clock, reporter, networks, assigned, stateChanged, logs, log } = this.#modules;
    const session: AgentSession = new AgentSession(connection, clock, {
      heard: () => this.#modules.contact?.heard(),
      welcomed: ({ sessionId }) => {
        this.#isWelcome = true;
        this.#welcomeAtMs = clock.monotonic();
        if (this.#isUntold) this.tellEngine();
        this.#modules.attachments.refused({ refusals: {} });
        this.tellAttachments();
        this.#apart.recovered({ sessionId });
        log.debug("session with the manager opened", { sessionId });
        reporter.attach((report) => session.say({ $case: "statuses", value: report }));
      },
      networksChanged: (change) =>
        networks.apply(change, () => session.say({ $case: "networksDone", value: { number: change.number } })),
      attachmentsRefused: (refusals) => this.#modules.attachments.refused(refusals),
      assigned,
      acknowledged: (number) => reporter.acknowledge(number),
      stateChanged,
      pruneAsked: (request) =>
        this.#modules.pruneVolumes(request, (value) => session.say({ $case: "volumesPruned", value })),
      copiesAsked: (request) => this.#modules.listCopies(request, (value) => session.say({ $case: "copies", value })),
      nodesTold: (standings) => this.#modules.nodesTold?.(standings),
      execOffered: (execId) => {
        if (connection.attach) this.#modules.exec(execId, connection.attach);
      },
      transferOrdered: (order) =>
        this.#modules.transfers?.ordered(order, {
          report: (value) => session.say({ $case: "transfer", value }),
          pipe: connection.pipe,
        }),
      logsWanted: ({ subscriptions }) => {
        if (connection.publish) logs.want(subscriptions, connection.publish.bind(connection));
      },
    });
    return session;
  }

  #open(): AgentOpen {
    this.#isUntold = false;
    return {
      format: agentFormat,
      description: this.#modules.describe(),
      tasks: this.#modules.held(),
      advertiseAddr: this.#options.advertiseAddr,
      engine: this.#modules.engineHealth(),
      networks: this.#modules.networks.held,
    };
  }

  /** Acts on a refusal. Returns how the session ended. */
  #answer(error: unknown): SessionEnd {
    if (!(error instanceof SessionRefused)) return "failed";
    const { kind, message, leaderAddr } = error.refusal;
    switch (kind) {
      case RefusalKind.NOT_LEADER:
        this.#modules.leaderIs(leaderAddr);
        return leaderAddr === "" ? "leaderless" : "sent on";
      case RefusalKind.NODE_REMOVED:
        this.#isOver = true;
        this.#modules.removed(message);
        return "sent on";
      case RefusalKind.UNSPECIFIED:
      case RefusalKind.SUPERSEDED:
      case RefusalKind.PROTOCOL:
      case RefusalKind.NODE_UNKNOWN:
        return "failed";
      default:
        return kind satisfies never;
    }
  }
}
