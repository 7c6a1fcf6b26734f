// This member's links to the other members of the Raft cluster. They implement the network that src/raft needs.

import { type Counter, type Environment, ThrottledLog, type Timer } from "../../base/index.ts";
import type { Message } from "../../gen/skep/raft/v1/messages.ts";
import type { Credentials } from "../connection/credentials.ts";
import { RaftLink } from "./link.ts";
import { type LinkProbe, probePeer } from "./link-probe.ts";
import { sendSnapshot } from "./snapshot-sender.ts";

/** How often addresses, certificates and the list of peers are checked. */
const reconcileIntervalMs = 1_000;
/** A link to a node that is no peer (any more) is closed after this long without a message. */
const idleMs = 10_000;
/** Link problems are logged at most this often: a manager may be down for days. */
const warningIntervalMs = 60_000;

export interface RaftLinksOptions {
  /** The member that owns these links. */
  readonly raftId: number;
}

export interface RaftLinksModules extends Omit<Environment, "random"> {
  /** The host:port of a member, read at every dial; undefined while it is unknown. */
  addressOf(raftId: number): string | undefined;
  /**
   * The other members, as far as this one knows, read once a second. Links to them are kept open, so that an election
   * need not dial first.
   */
  peers(): readonly number[];
  /** The current credentials, read for each new connection. */
  readonly credentials: () => Credentials;
  /** A message to this member was dropped. Never called from within `send`. */
  unreachable(raftId: number): void;
  /**
   * The link to this member broke. If it then cannot be made, that is reported once more, and also once at the
   * beginning.
   */
  connectionBroken(raftId: number): void;
  /** Another member says that the owner of these links was removed for good. It is called repeatedly. */
  removed?(by: number): void;
  /** Another member runs, and does not accept the owner of these links. It is called at each attempt. */
  refused?(by: number, reason: string): void;
}

export class RaftLinks {
  readonly #options: RaftLinksOptions;
  readonly #modules: RaftLinksModules;
  readonly #links = new Map<number, RaftLink>();
  readonly #messages: Counter;
  readonly #bytes: Counter;
  readonly #dropped: Counter;
  #timer: Timer;
  #isClosed = false;

  constructor(options: RaftLinksOptions, modules: RaftLinksModules) {
    this.#options = options;
    this.#modules = modules;
    const { metrics, clock } = modules;
    this.#messages = metrics.counter("skep_raft_link_messages_total", "Raft messages sent.", ["peer"]);
    this.#bytes = metrics.counter("skep_raft_link_bytes_total", "Bytes of Raft messages sent.", ["peer"]);
    // @metric Raft resends them as needed. `peer` is a manager's Raft ID.
    this.#dropped = metrics.counter("skep_raft_link_dropped_total", "Raft messages that could not be sent.", ["peer"]);
    this.#timer = clock.after(0, () => this.#reconcile());
  }

  /**
   * Takes messages for other members and keeps the order for each. Messages that cannot be sent are dropped and
   * reported with `unreachable`.
   */
  send(messages: readonly Message[]): void {
    if (this.#isClosed) return;
    const links = new Set<RaftLink>();
    for (const message of messages) {
      const link = this.#linkTo(message.to);
      link.enqueue(message);
      links.add(link);
    }
    for (const link of links) link.flush();
  }

  /**
   * Sends a snapshot on its own connection, as fast as the other side takes it. Resolves once the other side has all of
   * it on disk, or does not need it.
   */
  sendSnapshot(message: Message, chunks: AsyncIterable<Uint8Array>, signal: AbortSignal): Promise<void> {
    const { clock, credentials } = this.#modules;
    const addr = (): string | undefined => this.#modules.addressOf(message.to);
    return sendSnapshot(message, chunks, signal, { clock, credentials, addr });
  }

  /** Finds out with a plain connect whether the member's process is gone. */
  async probe(raftId: number): Promise<LinkProbe> {
    const { clock, credentials } = this.#modules;
    const addr = this.#modules.addressOf(raftId);
    return addr === undefined ? "unknown" : await probePeer({ addr, credentials: credentials() }, clock);
  }

  /** Ends all links so that the others see no break. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#timer.cancel();
    const links = [...this.#links.values()];
    this.#links.clear();
    await Promise.all(links.map((link) => link.close()));
  }

  #reconcile(): void {
    const peers = new Set(this.#modules.peers());
    for (const raftId of peers) this.#linkTo(raftId).ensureConnected();
    for (const [raftId, link] of this.#links) {
      if (peers.has(raftId) || link.idleMs < idleMs) continue;
      this.#links.delete(raftId);
      void link.close();
    }
    this.#timer = this.#modules.clock.after(reconcileIntervalMs, () => this.#reconcile());
  }

  #linkTo(raftId: number): RaftLink {
    return this.#links.getOrInsertComputed(raftId, () => this.#newLink(raftId));
  }

  #newLink(raftId: number): RaftLink {
    const modules = this.#modules;
    const peer = { peer: String(raftId) };
    return new RaftLink(
      { from: this.#options.raftId, to: raftId },
      {
        clock: modules.clock,
        credentials: modules.credentials,
        log: modules.log,
        addr: () => modules.addressOf(raftId),
        warningLog: new ThrottledLog(modules, warningIntervalMs),
        broken: () => modules.connectionBroken(raftId),
        removed: () => modules.removed?.(raftId),
        refused: (reason) => modules.refused?.(raftId, reason),
        dropped: (messages) => {
          this.#dropped.add(messages, peer);
          modules.unreachable(raftId);
        },
        sent: (messages, bytes) => {
          this.#messages.add(messages, peer);
          this.#bytes.add(bytes, peer);
        },
      },
    );
  }
}
