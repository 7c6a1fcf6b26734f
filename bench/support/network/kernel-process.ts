// Programs 1,000 services with 10 tasks each, which run on 100 other nodes. It prints the times as JSON. The clock runs
// from the rows to the end of the last command.

import { networkInterfaces } from "node:os";
import { EndpointState, NetworkEndpoint, NetworkHead, NetworkService } from "../../../src/gen/skep/v1/dispatcher.js";
import { changesBetween } from "../../../src/worker/network/difference.js";
import { HostKernel } from "../../../src/worker/network/host/kernel.js";
import { noTables, wantedTables } from "../../../src/worker/network/tables.js";
import { median } from "../cluster.js";
import type { Figure } from "./figure.js";

if ("lo" in networkInterfaces()) throw new Error("this program needs an empty network namespace");

const { SERVING, IDLE } = EndpointState;
const local = "10.30.0.1";
const ipAt = (at: number): string => `10.1.${1 + Math.floor(at / 250)}.${1 + (at % 250)}`;
const services = Array.from({ length: 1_000 }, (_, at) => NetworkService.fromPartial({ id: `s${at}`, vip: ipAt(at) }));
const taskAt = (at: number, state: EndpointState): NetworkEndpoint =>
  NetworkEndpoint.fromPartial({
    ip: ipAt(1_000 + at),
    host: `10.30.0.${2 + (at % 100)}`,
    state,
    taskId: `t${at}`,
    serviceId: `s${at % 1_000}`,
  });
const endpoints = Array.from({ length: 10_000 }, (_, at) => taskAt(at, SERVING));
endpoints.push(NetworkEndpoint.fromPartial({ ip: "10.1.0.2", host: local, state: SERVING }));
const head = NetworkHead.fromPartial({ vni: 4097, subnet: "10.1.0.0/16", mtu: 1450 });
const network = { head, endpoints: () => endpoints, services: () => services };

const kernel = new HostKernel();
let have = noTables;

const wholeMs = await timed(program);
const changes: number[] = [];
for (let at = 0; at < 15; at += 1) {
  endpoints[at] = taskAt(at, IDLE);
  changes.push(await timed(program));
}
const readMs = await timed(async () => {
  if (changesBetween(await kernel.read(), have).length > 0) throw new Error("the kernel has other tables");
});
const figures: readonly Figure[] = [
  { what: "1,000 services × 10 tasks from nothing", value: wholeMs, unit: "ms", atMost: 500 },
  { what: "one task leaves its service", value: median(changes), unit: "ms", atMost: 40 },
  { what: "reading everything back", value: readMs, unit: "ms" },
];
console.log(JSON.stringify(figures));

async function program(): Promise<void> {
  const want = wantedTables([network], local);
  await kernel.run(changesBetween(have, want));
  have = want;
}

async function timed(work: () => Promise<void>): Promise<number> {
  const beganMs = performance.now();
  await work();
  return performance.now() - beganMs;
}
