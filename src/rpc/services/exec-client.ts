// The client of the Exec service, for a leader that offers no window. @compat 0.5
// Each command has a connection of its own, as each request for logs has.

import { Metadata, type ServiceError } from "@grpc/grpc-js";
import type { ExecOrder, ExecReport } from "../../gen/skep/v1/exec.js";
import { ExecClient } from "../../gen/skep/v1/exec_service.js";
import type { ManagerTarget } from "../connection/credentials.js";
import { clientTo } from "../connection/dial.js";
import { dialError } from "../connection/dial-error.js";
import { readAll, write } from "../connection/stream.js";

/** Sends the reports and yields the leader's orders. Throws when the connection breaks, or when `reports` throws. */
export async function* attachExec(
  { addr, credentials }: ManagerTarget,
  reports: AsyncIterable<ExecReport>,
): AsyncGenerator<ExecOrder, void, void> {
  const client = clientTo(ExecClient, addr, { as: credentials });
  const stream = client.attach(new Metadata());
  const abortController = new AbortController();
  stream.on("error", (error: ServiceError) => abortController.abort(dialError(error, addr)));
  const send = async (): Promise<void> => {
    for await (const report of reports) await write(stream, report, abortController.signal);
  };
  send().catch((error: unknown) => abortController.abort(error));
  try {
    yield* readAll<ExecOrder>(stream, abortController.signal);
  } finally {
    abortController.abort();
    stream.cancel();
    client.close();
  }
}
