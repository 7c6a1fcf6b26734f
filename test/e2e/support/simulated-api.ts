// Serves the API of a simulated swarm on a Unix socket, for the real `skep ui`. Its clock follows the real one meanwhile.

import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import type { HttpTransport } from "../../../src/cli/index.ts";
import type { SimCluster } from "../../simulator/cluster/index.ts";

const tickMs = 20;

export async function serveSimulated(cluster: SimCluster, transport: HttpTransport) {
  const directory = mkdtempSync(join(tmpdir(), "skep-sim-"));
  const path = join(directory, "skep.sock");
  const requests: string[] = [];
  const server = createServer((request, response) => {
    const closed = new AbortController();
    response.once("close", () => closed.abort());
    const { method = "GET", url = "/" } = request;
    requests.push(url);
    const answer = async (): Promise<void> => {
      const { status, headers, body } = await transport(
        { kind: "unix", path },
        {
          method,
          path: url,
          headers: { "Content-Type": "application/json" },
          body: await text(request),
          signal: closed.signal,
        },
      );
      response.writeHead(status, headers);
      for await (const chunk of body) response.write(chunk);
      response.end();
    };
    answer().catch(() => response.destroy());
  });
  await once(server.listen(path), "listening");
  let isServing = true;
  let turns: Promise<unknown> = Promise.resolve();
  const drive = <T>(work: () => Promise<T>): Promise<T> => {
    const done = turns.then(work);
    turns = done.catch(() => undefined);
    return done;
  };
  const ticking = (async () => {
    for (; isServing; await sleep(tickMs)) await drive(() => cluster.clock.advance(tickMs));
  })();
  return {
    socketPath: path,
    /** The URLs so far. */
    requests,
    /** Runs work that moves the clock itself. */
    drive,
    /** Breaks all connections, as a daemon that ends. */
    close: (): void => server.close().closeAllConnections(),
    reopen: () => once(server.listen(path), "listening"),
    async [Symbol.asyncDispose]() {
      isServing = false;
      server.close().closeAllConnections();
      await ticking;
      rmSync(directory, { recursive: true, force: true });
    },
  };
}
