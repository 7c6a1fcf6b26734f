// A node's part in the options of networks: the tunnel, DNS settings, the path probe, and plain containers.

import { describe, expect, test } from "vitest";
import { silentLog } from "../../../src/base/index.js";
import { type AttachedContainer, EmbeddedEngine } from "../../../src/engine/index.js";
import {
  EndpointState,
  type NetworkEndpoint,
  type NetworkHead,
  NetworkRow,
} from "../../../src/gen/skep/v1/dispatcher.js";
import { SeededRandom, VirtualClock } from "../../../src/sim/index.js";
import { withNameserver } from "../../../src/worker/network/attach/adapt.js";
import { Attachments } from "../../../src/worker/network/attach/attachments.js";
import { NetworkRows } from "../../../src/worker/network/rows.js";
import { wantedTunnel } from "../../../src/worker/network/tunnel/tables.js";
import { aHead, own } from "./support.js";

const { signal } = new AbortController();
const peer = "10.30.0.2";

/** The endpoints get the addresses from 10.0.1.10 on. */
function network(head: Partial<NetworkHead>, ...endpoints: Partial<NetworkEndpoint>[]): NetworkRows {
  const rows = new NetworkRows("n1", aHead(head));
  for (const [at, endpoint] of endpoints.entries()) {
    const value = { ip: `10.0.1.${10 + at}`, host: peer, state: EndpointState.SERVING, ...endpoint };
    rows.put(NetworkRow.encode(NetworkRow.fromPartial({ row: { $case: "endpoint", value } })).finish());
  }
  return rows;
}

test("the tunnel has one key for each host, and takes no other text from a node", () => {
  const key = (byte: number): string => Buffer.alloc(32, byte).toString("base64");
  const rows = network(
    { driverOptions: { encrypted: "" } },
    { wireguardKey: key(1) },
    { wireguardKey: key(2), state: EndpointState.LOST },
    { wireguardKey: key(3), host: own },
    { wireguardKey: `${key(4)}\n[Peer]`, host: "10.30.0.4" },
    { wireguardKey: key(5), host: "10.30.0.0/24" },
  );
  expect(wantedTunnel([rows], own, 4789)?.peers).toEqual(new Map([[key(1), peer]]));
});

describe("names", () => {
  test("resolv.conf gets one added server, and is the same again without it", () => {
    const text = "nameserver 127.0.0.11\noptions ndots:0\n";
    const changed = withNameserver(withNameserver(text, "10.0.1.1"), "10.0.2.1");
    expect(changed.match(/(?<=nameserver ).*/g)).toEqual(["10.0.2.1", "127.0.0.11"]);
    expect(withNameserver(changed, undefined)).toBe(text);
  });
});

describe("the report of plain containers", () => {
  function start(attached: () => Promise<readonly AttachedContainer[]>) {
    const world = { clock: new VirtualClock(), random: new SeededRandom(1), log: silentLog };
    const engine = Object.assign(new EmbeddedEngine({}, world), { attached });
    const unused = (): Promise<never> => Promise.reject(new Error("no address was given"));
    const networks = {
      rows: new Map(),
      bridges: new Map(),
      joining: unused,
      dnsForPlain: unused,
      namesCurrent: unused,
      published: () => Promise.resolve(),
      setPublishers: () => {},
    };
    const attachments = new Attachments({ nodeId: "w1" }, { ...world, engine, networks, reportChanged: () => {} });
    void attachments.run(signal);
    return { ...world, attachments };
  }

  test("is not made while the engine is silent, so no address ends", async () => {
    const { clock, attachments } = start(() => Promise.reject(new Error("silent")));
    await clock.advance(10_000);
    expect(attachments.report).toBeUndefined();
  });

  test("has a request for 20 s when no manager answers", async () => {
    const { clock, attachments } = start(async () => []);
    const failure = attachments.reserve({ network: "app", ip: "", ip6: "" }, signal).catch(String);
    await clock.advance(19_000);
    expect(Object.values(attachments.report?.attachments ?? {})).toMatchObject([{ network: "app" }]);
    await clock.advance(2_000);
    expect(await failure).toContain("no manager gave an address within 20 s");
    expect(attachments.report).toEqual({ attachments: {} });
  });
});
