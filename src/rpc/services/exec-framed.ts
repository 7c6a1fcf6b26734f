// Carries one exec on a plain TLS connection: the leader's *orders*, such as input, and the node's *reports*, such as
// output. HTTP/2's flow control would slow a long link, and an exec has its own.

import { type Clock, type Log, narrow } from "../../base/index.ts";
import { ExecOrder, ExecReport } from "../../gen/skep/v1/exec.ts";
import { execMessagesMax } from "../../model/index.ts";
import type { ManagerTarget } from "../connection/credentials.ts";
import { dialFramed } from "../connection/framed-dial.ts";
import { type Codec, messagesOn } from "../connection/framed-messages.ts";
import { toCallStatus } from "../connection/status.ts";
import { members, type Peer } from "../server/access.ts";
import type { FramedBinding } from "../server/framed-server.ts";

const protocol = "skep-exec/1";
const pingMs = 10_000;
const pongMs = 10_000;
/** More than the leader's commands and forwarded connections together. */
const connectionsPerNodeMax = 500;

// Bulk data avoids copies. `narrow` lets the payload's reader free the whole received buffer, and `bulkOf` names the
// protobuf field number under which the payload is sent as it is.
const orderCodec: Codec<ExecOrder> = {
  encode: (message) => ExecOrder.encode(message),
  decode(bytes) {
    const message = ExecOrder.decode(bytes);
    if (message.order?.$case === "input") narrow(bytes, message.order.value);
    return message;
  },
  bulkOf: ({ order }) => (order?.$case === "input" ? { field: 2, bytes: order.value } : undefined),
};

const reportCodec: Codec<ExecReport> = {
  encode: (message) => ExecReport.encode(message),
  decode(bytes) {
    const message = ExecReport.decode(bytes);
    if (message.report?.$case === "stdout") narrow(bytes, message.report.value);
    return message;
  },
  bulkOf: ({ report }) => (report?.$case === "stdout" ? { field: 3, bytes: report.value } : undefined),
};

export function framedExecBinding(
  ordersFor: (peer: Peer, reports: AsyncIterable<ExecReport>) => AsyncIterable<ExecOrder>,
  log: Log,
): FramedBinding {
  const serve: FramedBinding["serve"] = (connection, { peer }) => {
    const { events, incoming, send } = messagesOn(connection, reportCodec, orderCodec, execMessagesMax);
    connection.open();
    const answer = async (): Promise<void> => send(ordersFor(peer, incoming));
    answer().then(
      () => connection.end(),
      (error: unknown) => connection.end(toCallStatus(error, log)),
    );
    return events;
  };
  return { protocol, access: members, connectionsPerNodeMax, serve };
}

/** Sends the reports and yields the leader's requests. Throws when the connection breaks, or when `reports` throws. */
export async function* dialExec(
  target: ManagerTarget,
  reports: AsyncIterable<ExecReport>,
  clock: Clock,
): AsyncGenerator<ExecOrder, void, void> {
  const connection = dialFramed({ ...target, protocol, pingMs, pongMs }, { clock });
  const { events, incoming, send } = messagesOn(connection, orderCodec, reportCodec, execMessagesMax);
  connection.start(events);
  send(reports).catch((error: unknown) => connection.destroy(error as Error));
  try {
    yield* incoming;
  } finally {
    connection.end();
  }
}
