// Sends a file to the leader in pieces, which any connection to the API can carry. A few pieces travel at once, because
// a wait for each response would leave a long link idle.

import { singleChunk } from "../base/index.ts";
import type { Client, Query } from "./client.ts";
import type { Io } from "./io.ts";

const pieceBytes = 1024 * 1024;
/** Each upload may always have one piece on its way. So four uploads stay within the 8 MiB of a task's socket. */
const travellingMax = 4;
/** After a slower answer the link is full, and further pieces would only delay each other. */
const overlapMs = 2_000;

export interface UploadTarget {
  /** The route that takes the pieces. */
  readonly path: string;
  readonly query?: Query;
  readonly signal?: AbortSignal;
  /**
   * Present: a file of one piece asks the leader to complete the upload too. It is called if the leader has done so.
   */
  readonly onStored?: () => void;
}

/** The uploads of one command. */
export class Uploader {
  readonly #client: Client;
  readonly #io: Pick<Io, "monotonic">;
  #travelling = 0;

  constructor(client: Client, io: Pick<Io, "monotonic">) {
    this.#client = client;
    this.#io = io;
  }

  /** Resolves with the length, when the leader has taken all bytes. */
  async send(chunks: AsyncIterable<Uint8Array>, target: UploadTarget): Promise<number> {
    const sending: Promise<void>[] = [];
    // The first piece travels alone, because it opens the upload.
    let offset = 0;
    let isQuick = false;
    const mayOverlap = (): boolean => isQuick && Math.max(this.#travelling, sending.length) < travellingMax;
    for await (const { piece, isLast } of toPieces(chunks)) {
      while (sending.length > 0 && !mayOverlap()) await sending.shift();
      const startMs = this.#io.monotonic();
      this.#travelling += 1;
      const query = { ...target.query, ...(isLast && offset === 0 && target.onStored && { last: true }) };
      const sent = this.#sendPiece(piece, offset, sending.at(-1), { ...target, query }).finally(() => {
        this.#travelling -= 1;
        isQuick = this.#io.monotonic() - startMs < overlapMs;
      });
      sent.catch(() => undefined);
      sending.push(sent);
      offset += piece.length;
    }
    for (const sent of sending) await sent;
    return offset;
  }

  /** The leader takes a piece only when it has room. `previous`: the piece before, if that may be on its way. */
  async #sendPiece(piece: Uint8Array, offset: number, previous: Promise<void> | undefined, target: UploadTarget) {
    const offer = async (early?: true): Promise<boolean> => {
      const { Offset, Stored } = await this.#client.post<{ Offset: number; Stored?: boolean }>(target.path, {
        query: { ...target.query, offset, early },
        // A body of unknown length would count as the largest body against the caller's bound.
        headers: { "Content-Length": String(piece.length) },
        upload: singleChunk(piece),
        ...(target.signal && { signal: target.signal }),
      });
      if (Stored) target.onStored?.();
      return Offset >= offset + piece.length;
    };
    // The piece is offered once while the one before is still on its way. If the leader does not take it then, it is
    // offered again after that one has arrived, until the leader's `Offset` has passed its end.
    if (previous && (await offer(true))) return;
    await previous;
    while (!(await offer())) continue;
  }
}

/** Yields at least one piece. */
async function* toPieces(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<{ piece: Uint8Array; isLast: boolean }> {
  let parts: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of chunks) {
    for (let rest = chunk; rest.length > 0;) {
      if (bytes === pieceBytes) {
        yield { piece: Buffer.concat(parts), isLast: false };
        [parts, bytes] = [[], 0];
      }
      const part = rest.subarray(0, pieceBytes - bytes);
      parts.push(part);
      bytes += part.length;
      rest = rest.subarray(part.length);
    }
  }
  yield { piece: Buffer.concat(parts), isLast: true };
}
