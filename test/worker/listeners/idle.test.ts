// Whether a container works, from its counters and its connections.

import fc from "fast-check";
import { expect, test } from "vitest";
import { parseStats } from "../../../src/engine/docker/stats.js";
import type { ContainerStats } from "../../../src/engine/index.js";
import { IdleWatch } from "../../../src/worker/listeners/idle.js";
import { clientConnectionsIn, OpenRequests } from "../../../src/worker/listeners/requests.js";

type Use = (second: number) => Partial<ContainerStats> & { readonly isPaused?: boolean };

/** The idle time after 40 s. `use` gives the counters at each second. */
async function idleAfter(use: Use): Promise<number | undefined> {
  let second: number = 0;
  let idle: number | undefined = undefined;
  const stats = async () => ({ readMs: 1, cpuNanos: 1, memoryBytes: 0, rxBytes: 0, txBytes: 0, ...use(second) });
  const watch = new IdleWatch({ stats, connections: async () => [] });
  for (; second <= 40; second++) idle = await watch.idleSeconds(second * 1000, use(second).isPaused ?? false);
  return idle;
}

test.each<[string, Use, number | undefined]>([
  ["does nothing", () => ({}), 40],
  ["retries with 0.3% of a core", (at) => ({ cpuNanos: 1 + at * 3e6, txBytes: at * 500 }), 40],
  ["gets 1.5% of a core on a loaded host", (at) => ({ cpuNanos: 1 + at * 15e6 }), 0],
  ["only reads its disk", (at) => ({ diskBytes: at * 1e5 }), 0],
  ["only downloads", (at) => ({ rxBytes: at * 1e5 }), 0],
  ["has worked for 15 s", (at) => ({ cpuNanos: 1 + Math.min(at, 15) * 1e9 }), 20],
  ["works again after 30 s", (at) => ({ cpuNanos: 1 + Math.max(0, at - 30) * 1e9 }), 0],
  ["is paused for a backup", () => ({ isPaused: true }), 0],
  ["has no counters", () => ({ cpuNanos: 0 }), undefined],
])("the idle seconds of a container that %s", async (_, use, seconds) => {
  expect(await idleAfter(use)).toBe(seconds);
});

test("the bytes of all disks are added up, without the totals of cgroup v1", () => {
  const entries = ["read", "Write", "Total"].map((op) => ({ op, value: 5 }));
  const json = { read: "2025-01-01T00:00:00Z", blkio_stats: { io_service_bytes_recursive: entries } };
  expect(parseStats(json)?.diskBytes).toBe(10);
});

const listing = (details: string, port = 41000) =>
  `LISTEN 0 128 0.0.0.0:22 0.0.0.0:*\n\t cubic cwnd:10\nESTAB  0 0 10.0.1.5:${port} 10.0.1.2:5432 \n\t cubic rto:204 ${details}\n`;
const talked = "bytes_sent:900 bytes_received:700";

test.each([
  ["a request after the last answer", listing(`${talked} lastsnd:5000 lastrcv:5100 lastack:5000`), true],
  ["a request in the tick of the last answer", listing(`${talked} lastsnd:5000 lastrcv:5000 lastack:4956`), true],
  ["an answer in the tick of its request", listing(`${talked} lastsnd:5000 lastrcv:5000 lastack:5000`), false],
  ["an idle connection with keep-alives", listing(`${talked} lastsnd:20000 lastrcv:20000 lastack:5000`), false],
  ["an answered request", listing(`${talked} lastsnd:5100 lastrcv:5000 lastack:5060`), false],
  ["a stream of log lines", listing("bytes_sent:900 lastsnd:100 lastrcv:9000"), false],
  ["the answer to a client", listing(`${talked} lastsnd:5000 lastrcv:5100`, 22), false],
])("%s is an open request: %#", (_, text, isOpen) => {
  expect(new OpenRequests().note(clientConnectionsIn(text))).toBe(isOpen);
});

test("a request stays open through keep-alives, until its connection carries data", () => {
  const requests = new OpenRequests();
  const seen = [
    `${talked} lastsnd:2000 lastrcv:2000 lastack:1956`,
    `${talked} lastsnd:20000 lastrcv:20000 lastack:5000`,
    "bytes_sent:900 bytes_received:750 lastsnd:22000 lastrcv:100 lastack:7000",
  ].map((details) => requests.note(clientConnectionsIn(listing(details))));
  expect(seen).toEqual([true, true, false]);
});

test("a damaged listing gives only whole connections", () => {
  const whole = listing(`${talked} lastsnd:1`);
  const damaged = fc.tuple(fc.nat(whole.length), fc.nat(20), fc.string());
  const property = fc.property(damaged, ([at, cut, text]) =>
    clientConnectionsIn(whole.slice(0, at) + text + whole.slice(at + cut)).every(({ sentAgoMs }) => sentAgoMs >= 0),
  );
  fc.assert(property, { seed: 1, numRuns: 200 });
});
