// A leader's API and a client in memory, on virtual time.

import { onTestFinished } from "vitest";
import { Api } from "../../../src/api/api.ts";
import type { Caller } from "../../../src/api/index.ts";
import { systemRandom } from "../../../src/base/host/index.ts";
import { newId, silentLog, silentMetrics, sleep } from "../../../src/base/index.ts";
import { BoardFeed } from "../../../src/cli/board/feed.ts";
import { Client } from "../../../src/cli/client.ts";
import type { HttpTransport } from "../../../src/cli/index.ts";
import type { SystemStatus } from "../../../src/docker/index.ts";
import { createInsight } from "../../../src/manager/insight/index.ts";
import { FakeNode, swarmOfTwo } from "../../api/fixture.ts";
import { VirtualClock } from "../../simulator/index.ts";
import type { MemoryStore } from "../../support/memory.ts";
import { answer, chunks, fakeIo } from "../support/io.ts";

export async function boardFixture(status?: () => Promise<SystemStatus>, memory?: MemoryStore) {
  const over = new AbortController();
  onTestFinished(() => over.abort());
  const clock = memory?.clock ?? new VirtualClock();
  const swarm = await swarmOfTwo(over.signal, memory);
  const node = new FakeNode();
  node.ownControl = swarm.control;
  const absent = () => Promise.reject(new Error("not in this test"));
  const api = new Api(
    { version: "0.1.0" },
    {
      node,
      clock,
      engine: { address: "none", fetch: absent },
      log: silentLog,
      metrics: silentMetrics,
      interfaces: () => [],
      status: status ?? absent,
      newId: () => newId(systemRandom),
      insight: async () => createInsight(async () => undefined),
    },
  );
  const link = { isSilent: false, caller: { kind: "local" } as Caller, requests: 0 };
  async function* carried(stream: AsyncIterable<Uint8Array>, signal: AbortSignal): AsyncGenerator<Uint8Array> {
    for await (const chunk of stream) {
      if (link.isSilent) await sleep(clock, 3_600_000, signal);
      yield chunk;
    }
  }
  const transport: HttpTransport = async (_, { method, path: url, body = "", signal = over.signal }) => {
    const [path = "", query = ""] = url.split("?");
    if (path === "/_ping") return answer(200, undefined, { "api-version": "1.50" });
    const request = { id: newId(systemRandom), method, path, query, body: Buffer.from(body), closed: () => signal };
    link.requests += 1;
    const reply = await api.handle({
      caller: link.caller,
      ...request,
      headers: { "content-type": "application/json" },
    });
    if ("passToEngine" in reply) return answer(404, "no engine");
    const { status, body: sent } = reply;
    const headers = Object.fromEntries(new Headers(reply.headers));
    if (sent.kind === "stream") return { status, headers, body: carried(sent.stream, signal) };
    return { status, headers, body: chunks(sent.kind === "bytes" ? [sent.bytes] : [...sent.pieces]) };
  };
  const io = {
    ...fakeIo({ transport }),
    monotonic: () => clock.monotonic(),
    sleep: (ms: number, signal?: AbortSignal) => sleep(clock, ms, signal),
  };
  const client = new Client({ host: "unix:///test", address: { kind: "unix", path: "/test" } }, io);
  const openFeed = () => clock.finish(BoardFeed.open({ client, io }, over.signal), 10_000);
  return { ...swarm, api, clock, node, link, client, io, openFeed };
}
