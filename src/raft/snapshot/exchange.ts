// Exchanges snapshots between members. It sends the newest one, and stores a received one beside its own before it
// replaces that. A snapshot that is being sent stays the same, even if a newer snapshot is made meanwhile. The open
// file is sent to its end (raft-bugs 32).

import { invariant, type Log, messageOf, SwarmError } from "../../base/index.ts";
import type { Message } from "../../gen/skep/raft/v1/messages.ts";
import type { SnapshotMeta } from "../../gen/skep/raft/v1/raft.ts";
import { restoreSnapshot } from "../load.ts";
import type { RaftLog } from "../log/log.ts";
import type { Transport } from "../transport.ts";
import type { StateMachine } from "../types.ts";
import type { Snapshots } from "./snapshots.ts";

export interface ExchangeModules {
  readonly snapshots: Snapshots;
  readonly raftLog: RaftLog;
  readonly stateMachine: StateMachine;
  readonly transport: Transport;
  readonly log: Log;
}

export class SnapshotExchange {
  readonly #modules: ExchangeModules;
  readonly #abort = new AbortController();
  /** Ends all transfers under way; undefined when there are none. */
  #sending: AbortController | undefined;
  #isReceiving = false;
  /** A received snapshot that is completely on disk, beside the member's own. */
  #received: SnapshotMeta | undefined;

  constructor(modules: ExchangeModules) {
    this.#modules = modules;
  }

  /** Sends the newest snapshot instead of the one that `message` names. Returns whether it was taken. Never rejects. */
  async send(message: Message): Promise<boolean> {
    const { snapshots, transport, log } = this.#modules;
    this.#sending ??= new AbortController();
    const { signal } = this.#sending;
    try {
      const opened = await snapshots.open();
      invariant(opened, "a snapshot that was announced is there", { to: message.to });
      const body = { $case: "snapshot", value: { meta: opened.meta } } as const;
      try {
        await transport.sendSnapshot({ ...message, body }, opened.chunks, signal);
      } finally {
        await opened.close();
      }
      log.info("raft snapshot sent", { to: message.to, index: opened.meta.position?.index });
      return true;
    } catch (error) {
      // @log Skep retries. If this recurs, fix the cause that the line gives.
      if (!signal.aborted) log.warn("sending a raft snapshot failed", { to: message.to, error: messageOf(error) });
      return false;
    }
  }

  /** Stores a received snapshot beside this member's own snapshot. Only one at a time: a refused sender tries again. */
  async receive(meta: SnapshotMeta, chunks: AsyncIterable<Uint8Array>): Promise<void> {
    if (this.#isReceiving) throw new SwarmError("Unavailable", "another snapshot is being received");
    this.#isReceiving = true;
    this.#received = undefined;
    try {
      await this.#modules.snapshots.receive(meta, chunks, this.#abort.signal);
      this.#received = meta;
    } finally {
      this.#isReceiving = false;
    }
  }

  /**
   * Makes the received snapshot the member's own, and its state. After a failure neither is complete, so the member
   * must end.
   */
  async install(meta: SnapshotMeta): Promise<void> {
    const { snapshots, raftLog, stateMachine, log } = this.#modules;
    const { position } = meta;
    invariant(position && this.#received === meta, "what is installed is what was received", { ...position });
    await snapshots.install();
    this.#received = undefined;
    raftLog.startAfter(position);
    await restoreSnapshot(snapshots, stateMachine);
    log.info("raft snapshot installed", { index: position.index });
  }

  /** Stops sending when this member does not lead, so that the next leader's snapshot need not wait. */
  stopSending(): void {
    this.#sending?.abort(new Error("this member is no longer the leader"));
    this.#sending = undefined;
  }

  stop(): void {
    this.stopSending();
    this.#abort.abort(new Error("the member is stopping"));
  }
}
