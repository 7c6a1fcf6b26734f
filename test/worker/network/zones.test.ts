// The zone preference of a site's internal ports.

import { expect, test } from "vitest";
import { EndpointState, NetworkRow } from "../../../src/gen/skep/v1/dispatcher.ts";
import { HiddenPort } from "../../../src/gen/skep/v1/objects.ts";
import { internalFrontends } from "../../../src/worker/network/balancer/internal-ports.ts";
import { zonePreference } from "../../../src/worker/network/balancer/zones.ts";
import { NetworkRows } from "../../../src/worker/network/rows.ts";
import { aHead, own } from "./support.ts";

test("a site's canary gets its share in a distant zone, while the stable requests stay near", () => {
  const rows = new NetworkRows("n", aHead());
  const distant = { host: "10.30.0.2", zone: "zone-2" };
  const endpoints = [
    { host: own },
    distant,
    { host: own, serviceId: "web", taskId: "near" },
    { ...distant, serviceId: "web", taskId: "distant" },
    { ...distant, serviceId: "web", taskId: "canary", isCanary: true, routed: { isCanary: true } },
  ];
  for (const [at, endpoint] of endpoints.entries()) {
    const value = { ip: `10.0.1.${at + 2}`, state: EndpointState.SERVING, ...endpoint };
    rows.put(NetworkRow.encode(NetworkRow.fromPartial({ row: { $case: "endpoint", value } })).finish());
  }
  const ports = [HiddenPort.fromPartial({ target: 80, port: 61_000, canaryPort: 61_001 })];
  const frontends = internalFrontends(ports, rows.index.servingEndpoints("web"), zonePreference(rows, own));
  expect(frontends.map(({ backends }) => backends.map(({ taskId }) => taskId))).toEqual([["near"], ["canary"]]);
});
