// The connection on which a snapshot is sent. It is framed, because HTTP/2's window would slow a long link.

import { asError, type Clock, onAbort } from "../../base/index.ts";
import { SnapshotAnswer, SnapshotPart } from "../../gen/skep/raft/v1/transport.ts";
import type { ManagerTarget } from "../connection/credentials.ts";
import { dialFramed } from "../connection/framed-dial.ts";
import { messagesOn } from "../connection/framed-messages.ts";
import { unconfirmedPiecesMax } from "./snapshot-pieces.ts";

export const snapshotProtocol = "skep-snapshot/1";
/** The unconfirmed pieces, the offer and the end, or their responses. */
export const snapshotMessagesMax = unconfirmedPiecesMax + 2;
const pingMs = 10_000;
const pongMs = 10_000;

export interface SnapshotChannel {
  write(part: SnapshotPart): void;
  /** Throws the reason of the signal. */
  readonly answers: AsyncIterable<SnapshotAnswer>;
}

interface ChannelModules {
  readonly clock: Clock;
  /** Closes the channel. */
  readonly signal: AbortSignal;
  /** Must abort the signal. */
  readonly broke: (error: unknown) => void;
}

export function framedChannel(target: ManagerTarget, { clock, signal, broke }: ChannelModules): SnapshotChannel {
  const connection = dialFramed({ ...target, protocol: snapshotProtocol, pingMs, pongMs }, { clock });
  const { events, incoming } = messagesOn(connection, SnapshotAnswer, SnapshotPart, snapshotMessagesMax);
  onAbort(signal, (reason) => {
    incoming.end(asError(reason));
    connection.end();
  });
  connection.start({ ...events, ended: (error) => (error ? broke(error) : events.ended(error)) });
  return { answers: incoming, write: (part) => void connection.write(SnapshotPart.encode(part).finish()) };
}
