// DNS answers for containers: first as a table, then in real messages.

import dns, { type Answer } from "dns-packet";
import { describe, expect, test } from "vitest";
import { silentMetrics } from "../../../src/base/index.js";
import { EndpointState, type NetworkEndpoint, NetworkRow } from "../../../src/gen/skep/v1/dispatcher.js";
import { SeededRandom } from "../../../src/sim/index.js";
import { type Found, findName } from "../../../src/worker/network/dns/names.js";
import { type HostResolvers, NameServer } from "../../../src/worker/network/dns/server.js";
import { NetworkRows } from "../../../src/worker/network/rows.js";
import { aHead, own } from "./support.js";

const { SERVING, IDLE, LOST, ENDED } = EndpointState;

function endpoint(ip: string, taskId: string, more: Partial<NetworkEndpoint> = {}): NetworkRow {
  const names = [`web.1.${taskId}`, `host-${taskId}`];
  const value = { ip, host: own, state: SERVING, taskId, serviceId: "s-web", names, ...more };
  return { row: { $case: "endpoint", value } };
}

function service(id: string, name: string, vip = "", aliases: readonly string[] = []): NetworkRow {
  return { row: { $case: "service", value: { id, name, vip, aliases, ports: [] } } };
}

function network(id: string, name: string, isInternal: boolean, rows: readonly NetworkRow[]): NetworkRows {
  const network = new NetworkRows(id, aHead({ name, internal: isInternal }));
  for (const row of rows) network.put(NetworkRow.encode(row).finish());
  return network;
}

const front = network("n1", "Front", false, [
  service("s-web", "web", "10.0.1.2", ["www"]),
  service("s-db", "db"),
  endpoint("10.0.1.11", "t1"),
  endpoint("10.0.1.12", "t2"),
  endpoint("10.0.1.13", "t3", { state: IDLE }),
  endpoint("10.0.1.14", "t4", { state: LOST }),
  endpoint("10.0.1.15", "t5", { state: ENDED, serviceId: "", names: [] }),
  endpoint("10.0.1.251", "", { serviceId: "", names: [] }),
]);
const back = network("n2", "back", true, [
  service("s-web", "web", "10.0.2.2"),
  service("s-cache", "cache", "10.0.2.3"),
  endpoint("10.0.2.11", "t1"),
  endpoint("10.0.2.21", "c1", { serviceId: "s-cache", names: ["cache.1.c1"] }),
]);
const networks = [front, back];

const addresses = (...ips: string[]): Found => ({ kind: "addresses", ips, isSteady: false });
const vip = (ip: string): Found => ({ kind: "addresses", ips: [ip], isSteady: true });

describe("R-1112 a name", () => {
  for (const [from, name, expected] of [
    ["10.0.1.11", "web", vip("10.0.1.2")],
    ["10.0.1.11", "WEB.", vip("10.0.1.2")],
    ["10.0.1.11", "www", vip("10.0.1.2")],
    ["10.0.1.11", "tasks.web", addresses("10.0.1.11", "10.0.1.12")],
    ["10.0.1.11", "web.front", vip("10.0.1.2")],
    ["10.0.1.11", "web.back", vip("10.0.2.2")],
    ["10.0.1.11", "tasks.web.back", addresses("10.0.2.11")],
    ["10.0.1.11", "cache", vip("10.0.2.3")],
    ["10.0.2.11", "web", vip("10.0.2.2")],
    ["10.0.1.12", "cache", { kind: "foreign", isAlone: false }],
    ["10.0.2.21", "db", { kind: "foreign", isAlone: true }],
    ["10.0.1.11", "db", addresses()],
    ["10.0.1.11", "web.1.t3", addresses("10.0.1.13")],
    ["10.0.1.11", "host-t2", addresses("10.0.1.12")],
    ["10.0.1.11", "web.1.t4", { kind: "foreign", isAlone: false }],
    ["10.0.1.11", "12.1.0.10.in-addr.arpa", { kind: "name", name: "web.1.t2.Front" }],
    ["10.0.1.11", "9.9.0.10.in-addr.arpa", { kind: "foreign", isAlone: false }],
    ["10.0.1.11", "example.com", { kind: "foreign", isAlone: false }],
    ["10.0.1.251", "web", { kind: "stranger" }],
    ["10.9.9.9", "web", { kind: "stranger" }],
  ] as const) {
    test(`${name}, asked from ${from}`, () => expect(findName(networks, from, name)).toEqual(expected));
  }

  test("leads to a task from the moment it serves", () => {
    const changing = network("n3", "net", false, [
      service("s-web", "web"),
      endpoint("10.0.3.11", "t1", { state: IDLE }),
    ]);
    expect(findName([changing], "10.0.3.11", "web")).toEqual(addresses());
    changing.put(NetworkRow.encode(endpoint("10.0.3.11", "t1")).finish());
    expect(findName([changing], "10.0.3.11", "web")).toEqual(addresses("10.0.3.11"));
  });
});

describe("an answer", () => {
  const outside: HostResolvers = { reachable: ["10.30.0.9"], ask: () => Promise.reject(new Error("not asked")) };

  async function ask(
    type: string,
    name: string,
    more: { from?: string; tcp?: boolean; edns?: number; host?: HostResolvers } = {},
  ) {
    const { from = "10.0.1.11", tcp = false, edns, host = outside } = more;
    const many = network("n4", "many", false, [
      service("s-many", "many"),
      ...Array.from({ length: 200 }, (_, at) => endpoint(`10.1.0.${at + 2}`, `m${at}`, { serviceId: "s-many" })),
    ]);
    const server = new NameServer({
      networks: () => [...networks, many],
      resolvers: () => host,
      random: new SeededRandom(3),
      metrics: silentMetrics,
    });
    const option = { type: "OPT", name: ".", udpPayloadSize: edns, flags: 0, options: [] } as unknown as Answer;
    const query = dns.encode({
      type: "query",
      id: 77,
      flags: dns.RECURSION_DESIRED,
      questions: [{ type: type as "A", name }],
      additionals: edns === undefined ? [] : [option],
    });
    const answer = await server.answer(query, from, tcp);
    if (!answer) throw new Error("no answer");
    const packet = dns.decode(Buffer.from(answer));
    const data = (packet.answers ?? []).map((each) => String((each as { data: unknown }).data));
    return { id: packet.id, code: (packet.flags ?? 0) & 0xf, isCut: packet.flag_tc, data, bytes: answer.length };
  }

  test("has all addresses of the tasks", async () => {
    const { data, ...rest } = await ask("A", "tasks.web");
    expect(rest).toMatchObject({ id: 77, code: 0, isCut: false });
    expect(data.sort()).toEqual(["10.0.1.11", "10.0.1.12"]);
  });

  for (const [type, name, code, data] of [
    ["AAAA", "web", 0, []],
    ["MX", "web", 0, []],
    ["PTR", "12.1.0.10.in-addr.arpa", 0, ["web.1.t2.Front"]],
    ["A", "example.com", 5, []],
  ] as const) {
    test(`${type} of ${name}: code ${code}`, async () => expect(await ask(type, name)).toMatchObject({ code, data }));
  }

  test("says that there is no such name only where nobody else could know it", async () => {
    expect((await ask("A", "example.com", { from: "10.0.2.21" })).code).toBe(3);
  });

  test("that does not fit is asked for again over TCP", async () => {
    expect(await ask("A", "many", { from: "10.1.0.2" })).toMatchObject({ isCut: true, data: [] });
    expect(await ask("A", "many", { from: "10.1.0.2", edns: 4096 })).toMatchObject({ isCut: true, data: [] });
    expect((await ask("A", "many", { from: "10.1.0.2", tcp: true })).data).toHaveLength(200);
  });

  test("comes from the host's own resolver where containers can ask no other", async () => {
    const found = dns.encode({
      type: "response",
      id: 77,
      answers: [{ type: "A", name: "example.com", data: "192.0.2.7" }],
    });
    const host = { reachable: [], ask: () => Promise.resolve(found) };
    expect((await ask("A", "example.com", { host })).data).toEqual(["192.0.2.7"]);
    const deaf = { reachable: [], ask: () => Promise.resolve(undefined) };
    expect((await ask("A", "example.com", { host: deaf })).code).toBe(5);
  });

  test("is not given to what is no query", async () => {
    const modules = { networks: () => networks, resolvers: () => outside };
    const server = new NameServer({ ...modules, random: new SeededRandom(3), metrics: silentMetrics });
    for (const message of [new Uint8Array(), new Uint8Array(12), new Uint8Array(600).fill(255)]) {
      expect(await server.answer(message, "10.0.1.11", false)).toBeUndefined();
    }
  });
});
