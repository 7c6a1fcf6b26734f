// Brings a session back to a better address once that works again, without risking the address in use.
//
// WireGuard has one address for each peer, and follows the peer's latest packet. A trial with the session itself would
// therefore drop traffic whenever the address is still dead. So a node tests the address with a handshake under
// another key, which the peer lists as a peer of its own, the *scout*.
//
// - A node lists its scout only while it has a detour itself, as both ends of such a session do.
// - The scout has no allowed addresses, so nothing passes the tunnel under its key.
// - A session moves after two responses in a row. A packet that is still on the old path can move it back. Both paths
//   work at that point, so nothing is lost, and the next test moves it again.
//
// For example, a private network fails, and a session falls back to the public addresses. The private address is tested
// after 10, 20 and 40 s. The third test gets a response, as does another 10 s later, and the session returns.

import { type Clock, exponentialMs, type Log, messageOf, splitHostPort } from "../../../base/index.ts";
import type { Batch } from "../batch.ts";
import { movePeer, type Session, setScout } from "./commands.ts";
import { scoutHandshake, scoutKeyOf } from "./handshake.ts";

/** The longest time between two tests of a better address for a tunnel. */
const waitMaxMs = 300_000;
const waits = { firstMs: 10_000, maxMs: waitMaxMs };
const responsesNeeded = 2;
/** Tests at one time. Each takes at most a second. */
const testsMax = 4;

/** A working session whose peer has better addresses. */
export interface Detour {
  readonly key: string;
  readonly name: string | undefined;
  /** With port, the best first. */
  readonly better: readonly string[];
}

interface OwnEnd {
  readonly key: string;
  readonly port: number;
}

interface Progress {
  readonly dueMs: number;
  /** Each failure turns to the next address, and doubles the wait. */
  readonly failures: number;
  /** The responses in a row. */
  readonly responses: number;
}

/** Sends a UDP datagram from a port that may be in use. Resolves with whether a response arrived within a second. */
export type ExchangeDatagram = (datagram: {
  readonly host: string;
  readonly port: number;
  readonly sourcePort: number;
  readonly payload: Buffer;
  readonly isResponse: (payload: Buffer) => boolean;
}) => Promise<boolean>;

export interface ScoutModules {
  readonly call: (batch: Batch) => Promise<string | undefined>;
  /** Absent: no address passes its test. */
  readonly exchangeDatagram?: ExchangeDatagram | undefined;
  /** Absent: WireGuard's, with a random key. */
  readonly startHandshake?: typeof scoutHandshake | undefined;
  readonly clock: Clock;
  readonly log: Log;
}

export class Scout {
  readonly #modules: ScoutModules;
  /** By the peer's key. */
  #progress = new Map<string, Progress>();

  constructor(modules: ScoutModules) {
    this.#modules = modules;
  }

  /** Call it after each reading of the sessions. */
  async follow(detours: readonly Detour[], own: OwnEnd, sessions: ReadonlyMap<string, Session>): Promise<void> {
    const nowMs = this.#modules.clock.monotonic();
    const first = { dueMs: nowMs + waits.firstMs, failures: 0, responses: 0 };
    const all = detours.map((detour) => ({ detour, progress: this.#progress.get(detour.key) ?? first }));
    this.#progress = new Map(all.map(({ detour, progress }) => [detour.key, progress]));
    await this.#listScout(scoutKeyOf(own.key), detours.length > 0, sessions);
    const due = all
      .filter(({ progress }) => progress.dueMs <= nowMs)
      .sort((a, b) => a.progress.dueMs - b.progress.dueMs);
    await Promise.all(due.slice(0, testsMax).map(({ detour, progress }) => this.#test(detour, progress, own)));
  }

  /** A used scout is replaced. WireGuard remembers its latest timestamp, and would ignore nodes with an earlier clock. */
  async #listScout(key: string, isWanted: boolean, sessions: ReadonlyMap<string, Session>): Promise<void> {
    const session = sessions.get(key);
    // Nothing is to be done if a wanted scout is listed and still unused, or if an unwanted one is absent.
    if (isWanted ? session?.receivedBytes === 0 : session === undefined) return;
    for (const batch of setScout(key, isWanted)) await this.#modules.call(batch);
  }

  async #test({ key, name, better }: Detour, before: Progress, own: OwnEnd): Promise<void> {
    const { call, clock, log } = this.#modules;
    const endpoint = better[before.failures % better.length] ?? "";
    const startedAtMs = clock.monotonic();
    const responds = await this.#greet(key, endpoint, own).catch((error: unknown) => {
      log.debug("cannot test an address for the tunnel", { address: endpoint, error: messageOf(error) });
      return false;
    });
    const failures = before.failures + Number(!responds);
    const responses = responds ? before.responses + 1 : 0;
    const waitMs = responds ? waits.firstMs : exponentialMs(waits, failures + 1);
    this.#progress.set(key, { failures, responses, dueMs: startedAtMs + waitMs });
    if (responses < responsesNeeded) return;
    if (responses === responsesNeeded)
      log.info("the tunnel to a node returns to a better address", { node: name, address: endpoint });
    await call(movePeer(key, endpoint));
  }

  async #greet(key: string, endpoint: string, own: OwnEnd): Promise<boolean> {
    const { exchangeDatagram, clock, startHandshake = scoutHandshake } = this.#modules;
    const { host = "", port = 0 } = splitHostPort(endpoint, 0) ?? {};
    const { initiation: payload, isResponse } = startHandshake(key, clock.now());
    return (await exchangeDatagram?.({ host, port, sourcePort: own.port, payload, isResponse })) ?? false;
  }
}
