// Receives snapshots from other members. If the connection breaks, the transfer is kept for a moment, so that the
// sender can continue. The member behind it sees one continuous stream of chunks.

import { asError, type Clock, messageOf, SwarmError, type Timer } from "../../base/index.ts";
import type { Message } from "../../gen/skep/raft/v1/messages.ts";
import type { SnapshotAnswer, SnapshotPart } from "../../gen/skep/raft/v1/transport.ts";
import { PieceSink } from "./snapshot-pieces.ts";

/** A sender that does not come back within this time must begin again. */
const resumeMs = 5_000;
/** The maximum number of transfers at a time, with those that wait for their sender. Raft itself takes in one. */
const transfersMax = 4;

/** The connection that serves a transfer, and the signals that end it. */
export interface SnapshotConnection {
  readonly parts: AsyncIterable<SnapshotPart>;
  /** Aborted when the other side is gone, or this server stops. */
  readonly signal: AbortSignal;
  /** Aborted when this server stops: then no sender can come back. */
  readonly closing: AbortSignal;
}

export interface SnapshotReceiverModules {
  readonly clock: Clock;
  /** Resolves once the whole snapshot is on disk here, or turned out to be unnecessary. */
  receive(message: Message, chunks: AsyncIterable<Uint8Array>): Promise<void>;
}

interface Transfer {
  readonly sink: PieceSink;
  /** Never rejects. */
  readonly outcome: Promise<"taken" | Error>;
  /** The connection that feeds the transfer or, while it has none, the timer that gives up on the sender. */
  readonly served: { readonly by: SnapshotConnection } | { readonly until: Timer };
}

export class SnapshotReceiver {
  readonly #modules: SnapshotReceiverModules;
  readonly #transfers = new Map<string, Transfer>();

  constructor(modules: SnapshotReceiverModules) {
    this.#modules = modules;
  }

  /** Answers one connection whose offer has been read. */
  async *answer(
    message: Message,
    transferId: number,
    connection: SnapshotConnection,
  ): AsyncGenerator<SnapshotAnswer, void, void> {
    const key = `${message.from} ${transferId}`;
    const transfer = this.#transfers.get(key) ?? (await this.#begin(message));
    this.#attach(key, transfer, connection);
    yield { pieces: transfer.sink.pieces, isTaken: false };
    for await (const { part } of connection.parts) {
      // A broken connection may still hold pieces, which the sender repeats on its next connection.
      const served = this.#transfers.get(key)?.served ?? { by: connection };
      if (!("by" in served) || served.by !== connection) throw new SwarmError("Unavailable", "the connection was lost");
      const outcome = await this.#take(transfer.sink, transfer.outcome, part);
      if (outcome instanceof Error) throw new SwarmError("Aborted", messageOf(outcome));
      yield { pieces: transfer.sink.pieces, isTaken: outcome === "taken" };
      if (outcome === "taken") return;
    }
  }

  /** Passes the pieces on, and yields the result of the whole transfer at its end. */
  async #take(
    sink: PieceSink,
    outcome: Transfer["outcome"],
    part: SnapshotPart["part"],
  ): Promise<"taken" | Error | undefined> {
    switch (part?.$case) {
      case "piece":
        return await Promise.race([sink.take(part.value).then(() => undefined), outcome]);
      case "end":
        sink.end(part.value.pieces === sink.pieces ? undefined : new SwarmError("Aborted", "chunks are missing"));
        return await outcome;
      case "offer":
      case undefined:
        throw new SwarmError("InvalidArgument", "a snapshot must have one offer, followed by chunks");
      default:
        return part satisfies never;
    }
  }

  async #begin(message: Message): Promise<Transfer> {
    await this.#abortDetachedTransfers();
    if (this.#transfers.size >= transfersMax) throw new SwarmError("Aborted", "too many snapshots are being received");
    const sink = new PieceSink();
    const outcome = this.#modules.receive(message, sink).then(
      () => "taken" as const,
      (error: unknown) => asError(error),
    );
    return { sink, outcome, served: { until: { cancel() {} } } };
  }

  /** Ends a transfer whose sender has not come back, to make room for a present one. */
  async #abortDetachedTransfers(): Promise<void> {
    const left = [...this.#transfers.values()].filter(({ served }) => "until" in served);
    for (const { sink } of left) sink.end(new SwarmError("Aborted", "another snapshot is being received"));
    await Promise.all(left.map(({ outcome }) => outcome));
  }

  /** waiting for its sender → served. If another connection still serves it, that one broke unnoticed. */
  #attach(key: string, { sink, outcome, served }: Transfer, by: SnapshotConnection): void {
    if ("until" in served) served.until.cancel();
    const transfer: Transfer = { sink, outcome, served: { by } };
    this.#transfers.set(key, transfer);
    const detach = (): void => {
      if (this.#transfers.get(key) === transfer) this.#detach(key, transfer, by.closing.aborted);
    };
    by.signal.addEventListener("abort", detach, { once: true });
    if (by.signal.aborted) detach();
    void outcome.then(() => {
      by.signal.removeEventListener("abort", detach);
      if (this.#transfers.get(key)?.sink === sink) this.#transfers.delete(key);
    });
  }

  /** served → waiting for its sender, for a while. */
  #detach(key: string, { sink, outcome }: Transfer, isFinal: boolean): void {
    const abandon = (): void => sink.end(new SwarmError("Unavailable", "the sender of the snapshot disconnected"));
    if (isFinal) return abandon();
    const until = this.#modules.clock.after(resumeMs, abandon);
    this.#transfers.set(key, { sink, outcome, served: { until } });
    void outcome.then(() => {
      until.cancel();
      if (this.#transfers.get(key)?.sink === sink) this.#transfers.delete(key);
    });
  }
}
