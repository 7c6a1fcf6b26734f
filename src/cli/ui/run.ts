// Serves the dashboard on loopback until Ctrl-C. gate.ts checks each request, routes.ts answers, and web/ has the
// pages.

import { once } from "node:events";
import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { messageOf } from "../../base/index.ts";
import type { Identity } from "../../docker/index.ts";
import { BoardFeed } from "../board/feed.ts";
import type { CommandContext } from "../command.ts";
import { CliError } from "../errors.ts";
import { readFiles } from "./files.ts";
import { AccessGuard } from "./gate.ts";
import { sendText, setSecurityHeaders } from "./http.ts";
import { isAdmin } from "./rights.ts";
import { Routes } from "./routes.ts";

const connectionsMax = 128;

export async function runUi(
  { port, allowsChanges }: { readonly port: number; readonly allowsChanges: boolean },
  { client, io }: CommandContext,
): Promise<void> {
  const stop = new AbortController();
  const server = createServer();
  server.maxConnections = connectionsMax;
  try {
    const [feed, files] = await Promise.all([BoardFeed.open({ client, io }, stop.signal), readFiles()]);
    const identity = await client.get<Identity>("/skep/v1/access/whoami");
    const routes = new Routes(
      { access: { allowsChanges, identity }, files },
      { client: client.until(stop.signal), io, feed },
    );
    const gate = new AccessGuard(await listen(server, port));
    server.on("request", (request, response) => {
      setSecurityHeaders(response);
      const decision = gate.check(request);
      if (decision.kind === "refused") sendText(response, 403, decision.reason);
      else if (decision.kind === "allowed") void routes.answer(decision.path, request, response);
      else {
        response.writeHead(303, decision.headers).end();
        io.stdout.write(`The dashboard was opened in a browser. For another browser use ${gate.address}\n`);
      }
    });
    const rights = rightsText(allowsChanges, identity);
    io.stdout.write(
      `Open this single-use URL in a browser:\n\n    ${gate.address}\n\n${rights} Press Ctrl-C to stop it.\n`,
    );
    const forget = io.onInterrupt(() => stop.abort());
    await once(stop.signal, "abort");
    forget();
  } finally {
    stop.abort();
    server.close();
    server.closeAllConnections();
  }
}

function rightsText(allowsChanges: boolean, identity: Identity): string {
  if (!allowsChanges) return "The dashboard is read-only.";
  if (identity.Role === "viewer") return "The dashboard is read-only, because you have the viewer role.";
  return isAdmin(identity)
    ? "The dashboard can change the swarm."
    : "The dashboard can change the services that you manage.";
}

async function listen(server: Server, port: number): Promise<number> {
  try {
    await once(server.listen(port, "127.0.0.1"), "listening");
  } catch (error) {
    throw new CliError(`${messageOf(error)}. Choose another --port, or omit the flag to use a free port.`);
  }
  return (server.address() as AddressInfo).port;
}
