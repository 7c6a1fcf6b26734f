// Chooses the manager that an agent dials: its own while that leads, otherwise the known leader, otherwise the others
// in turn.

import { type Clock, Queue, type Random, SwarmError } from "../../base/index.ts";
import { type AgentMessage, type ManagerPeer, RefusalKind, type SessionState } from "../../gen/skep/v1/dispatcher.ts";
import {
  type Credentials,
  type DispatcherCalls,
  type ExecCalls,
  type LogsCalls,
  NotTheLeader,
  openSession,
  type PipeCalls,
} from "../../rpc/index.ts";
import { type Connection, SessionRefused } from "../../worker/index.ts";
import { hedgedDial } from "./hedged-dial.ts";
import { watchWelcome } from "./welcome-watch.ts";

/** The maximum number of managers remembered; a swarm has a handful. */
const managersMax = 32;
/** The maximum number of messages from this node's agent that may wait for its own dispatcher. */
const localQueueMax = 10_000;
/** If a manager has not answered by then, the next one is dialled, too: its machine may be gone. */
const hedgeDelayMs = 250;
/** In a large swarm, that delay grows by this share of the reconnect spread. */
const hedgeSpreadShare = 0.1;
/** The waits within a dial double with each dial that brought no session, up to this many times. */
const doublingsMax = 3;

interface LocalLeader {
  readonly dispatcher: DispatcherCalls;
  readonly logs: LogsCalls;
  readonly execs: ExecCalls;
  readonly transfers: PipeCalls;
  readonly address: string;
}

export interface ConnectorModules {
  readonly clock: Clock;
  readonly random: Random;
  readonly credentials: () => Credentials;
  /** The part of this process that serves agents while this node leads, and its address. */
  readonly local: () => LocalLeader | undefined;
  /** What this node's own manager knows: its address and the leader's; "" for none. */
  readonly own: () => { readonly addr: string; readonly leaderAddr: string };
  /** Called when the managers change, so that they are remembered for the next start. */
  readonly changed: (addrs: readonly string[]) => void;
  /** Opens a session; `openSession` when absent. */
  readonly open?: typeof openSession;
}

export class Connector {
  readonly #modules: ConnectorModules;
  #managers: readonly string[];
  #leader: string | undefined;
  /** The manager of the last session. */
  #last: string | undefined;
  /** The reconnect spread: in a large swarm, the time over which nodes spread their dials. The leader sets it. */
  #spreadMs = 0;
  /** The dials since a leader last sent its state. */
  #dials = 0;

  constructor(managers: readonly string[], modules: ConnectorModules) {
    this.#managers = managers;
    this.#modules = modules;
  }

  /** The managers in the order in which they would be tried. */
  get managers(): readonly string[] {
    return this.#managers;
  }

  /** The manager of the last session. */
  get last(): string | undefined {
    return this.#last;
  }

  /** The manager that was asked does not lead, and named the leader; "" when it knows none. */
  leaderIs(addr: string): void {
    this.#leader = addr === "" ? undefined : addr;
    if (this.#last !== undefined && addr === "") this.#moveToEnd(this.#last);
  }

  /** Adds a manager that this node has not heard of. The leader's next list replaces it. */
  add(addr: string): void {
    this.#managers = [...new Set([addr, ...this.#managers])].slice(0, managersMax);
    this.#modules.changed(this.#managers);
  }

  /** The leader sent its state. */
  follow({ managers, reconnectSpreadMs = 0 }: Pick<SessionState, "managers" | "reconnectSpreadMs">): void {
    this.#spreadMs = reconnectSpreadMs;
    this.#dials = 0;
    this.setManagers(managers);
  }

  /**
   * The leader sent the list of managers. Each node begins its list with a different manager, so that not all nodes ask
   * the same manager next.
   */
  setManagers(peers: readonly ManagerPeer[]): void {
    const addrs = peers.map(({ addr }) => addr).filter((addr) => addr !== "");
    if (addrs.length === 0) return;
    const known = addrs.slice(0, managersMax);
    const isSame = known.length === this.#managers.length && known.every((addr) => this.#managers.includes(addr));
    if (isSame) return;
    const first = Math.floor(this.#modules.random.next() * known.length);
    this.#managers = [...known.slice(first), ...known.slice(0, first)];
    this.#modules.changed(this.#managers);
  }

  /**
   * Opens a session with the most likely leader that answers. A manager that does not respond, or does not lead, goes
   * to the end of the list. A slow one gets `delayFactor` times the usual time. Rejects with SessionRefused when
   * managers answered and knew no leader.
   */
  async connect(signal: AbortSignal, delayFactor: number): Promise<Connection> {
    const { clock, credentials, local } = this.#modules;
    const own = local();
    if (own) return localConnection(own, credentials(), signal);
    // This node may be elected while it dials. No other manager can accept it then, and a frozen one never refuses.
    const dialling = new AbortController();
    const checkOwnLeadership = (): void => {
      if (local()) dialling.abort(new SwarmError("Unavailable", "this node's own manager is now the leader"));
      else next = clock.after(hedgeDelayMs, checkOwnLeadership);
    };
    let next = clock.after(hedgeDelayMs, checkOwnLeadership);
    try {
      return await this.#dial(AbortSignal.any([signal, dialling.signal]), delayFactor);
    } catch (error) {
      const elected = signal.aborted ? undefined : local();
      if (elected === undefined) throw error;
      return localConnection(elected, credentials(), signal);
    } finally {
      next.cancel();
    }
  }

  async #dial(signal: AbortSignal, delayFactor: number): Promise<Connection> {
    const { clock, credentials, open = openSession } = this.#modules;
    const spreadMs = this.#spreadMs * 2 ** Math.min(this.#dials, doublingsMax);
    const { addrs, holdMs } = this.#nextDial();
    this.#dials += 1;
    if (addrs.length === 0) throw new SwarmError("Unavailable", "no other manager of the swarm is known");
    // Set once a manager responds that it knows no leader, which says more than another manager's silence.
    let isLeaderless = false;
    const redirect = new AbortController();
    try {
      const { addr, opened } = await hedgedDial(addrs, {
        clock,
        hedgeDelayMs: delayFactor * hedgeDelayMs + hedgeSpreadShare * spreadMs,
        spreadMs,
        holdMs,
        signal: AbortSignal.any([signal, redirect.signal]),
        open: (each, until) =>
          open(
            { addr: each, credentials: credentials() },
            { clock, signal: until, currentCredentials: credentials, extraMs: spreadMs },
          ),
        failed: (each, error) => {
          isLeaderless ||= error instanceof NotTheLeader && error.leaderAddr === "";
          return this.#onDialFailed(each, error);
        },
      });
      this.#last = addr;
      // The manager may freeze before its first message. Until that arrives, the others are asked who leads.
      return watchWelcome(opened, {
        clock,
        signal,
        spreadMs,
        addr,
        others: this.#candidates().filter((each) => each !== addr),
        leaderAt: (other, until) => this.#leaderAt(other, until),
        end: (reason) => redirect.abort(reason),
      });
    } catch (error) {
      throw isLeaderless && !signal.aborted ? noLeaderError() : error;
    }
  }

  /**
   * When a session ends in a large swarm, its manager is dialled at once, because only this node may have lost it. If
   * that manager is gone, all nodes have lost it. So each asks the others at a random moment within the spread.
   */
  #nextDial(): { readonly addrs: readonly string[]; readonly holdMs: number } {
    const { own, random } = this.#modules;
    // Only a worker's first dial is spread. A worker has no manager address of its own.
    const isSpread = this.#dials === 0 && this.#spreadMs > 0 && own().addr === "";
    if (!isSpread || this.#last === undefined) return { addrs: this.#candidates(), holdMs: 0 };
    return { addrs: [...new Set([this.#last, ...this.#candidates()])], holdMs: random.next() * this.#spreadMs };
  }

  /** The leader according to the manager at `addr`; "" if it knows none, or does not respond. */
  async #leaderAt(addr: string, signal: AbortSignal): Promise<string> {
    const { clock, credentials, open = openSession } = this.#modules;
    try {
      void (await open({ addr, credentials: credentials() }, { clock, signal })).close();
      return addr;
    } catch (error) {
      return error instanceof NotTheLeader ? error.leaderAddr : "";
    }
  }

  /** The managers to dial. A manager that does not lead cannot serve its own agent. */
  #candidates(): readonly string[] {
    const { addr: ownAddr, leaderAddr } = this.#modules.own();
    const preferred = [leaderAddr, this.#leader ?? "", ...this.#managers];
    return [...new Set(preferred)].filter((addr) => addr !== "" && addr !== ownAddr);
  }

  /**
   * Returns the leader that the manager named, "" for none. This node's own manager does not count, because its agent
   * cannot dial it.
   */
  #onDialFailed(addr: string, error: unknown): string | undefined {
    if (this.#leader === addr) this.#leader = undefined;
    this.#moveToEnd(addr);
    if (!(error instanceof NotTheLeader)) return undefined;
    const leaderAddr = error.leaderAddr === this.#modules.own().addr ? "" : error.leaderAddr;
    if (leaderAddr !== "") this.#leader = leaderAddr;
    return leaderAddr;
  }

  #moveToEnd(addr: string): void {
    if (this.#managers.includes(addr)) this.#managers = [...this.#managers.filter((each) => each !== addr), addr];
  }
}

function noLeaderError(): SessionRefused {
  return new SessionRefused({
    kind: RefusalKind.NOT_LEADER,
    message: "no manager knows the current leader",
    leaderAddr: "",
  });
}

/** The session of a manager with its own agent: the same messages without a network. */
function localConnection(
  { dispatcher, logs, execs, transfers, address }: LocalLeader,
  { nodeId, role }: Credentials,
  signal: AbortSignal,
): Connection {
  const toManager = new Queue<AgentMessage>("messages to the local manager", localQueueMax);
  const closed = new AbortController();
  const end = (reason: unknown): void => {
    closed.abort(reason);
    toManager.end();
  };
  signal.addEventListener("abort", () => end(signal.reason), { once: true, signal: closed.signal });
  return {
    send: async (message) => toManager.push(message),
    messages: dispatcher.session({ nodeId, role, address, isLeader: true }, toManager, closed.signal),
    publish: (batches, until) => logs.publish(nodeId, batches, AbortSignal.any([until, closed.signal])),
    attach: (reports) => execs.attach(nodeId, reports),
    pipe: (jobId, outgoing) => transfers.attach(nodeId, jobId, outgoing),
    close: () => end(new SwarmError("Unavailable", "the session was closed")),
  };
}
