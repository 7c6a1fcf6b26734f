// The client with Engine 29, simulated from its release notes and API history: API 1.44 to 1.52, the containerd image
// store, nftables. Without a version in the path its answers have the newest form.

import { afterEach, beforeEach, expect, test } from "vitest";
import { type EngineResponse, FakeEngine, json, lines } from "./fake-engine.ts";

const signal = new AbortController().signal;
let fake: FakeEngine;

beforeEach(async () => {
  fake = await FakeEngine.start();
  fake.apiVersion = "1.52";
});
afterEach(() => fake.close());

/** Refuses versions that Engine 29 refuses. */
function from144(answer: EngineResponse): EngineResponse {
  return (request, response, body) => {
    const [, version = "1.52"] = /^\/v(1\.\d+)\//.exec(request.url ?? "") ?? [];
    const minor = Number(version.slice(2));
    const message = `client version ${version} is too ${minor < 44 ? "old" : "new"}.`;
    (minor < 44 || minor > 52 ? json({ message }, 400) : answer)(request, response, body);
  };
}

test("its info is parsed, whatever its image store and firewall are", async () => {
  fake.answers["GET /info"] = from144(
    json({
      ID: "e29",
      Name: "h1",
      ServerVersion: "29.1.0",
      OSType: "linux",
      Architecture: "x86_64",
      Driver: "overlayfs",
      DriverStatus: [["driver-type", "io.containerd.snapshotter.v1"]],
      FirewallBackend: { Driver: "nftables" },
    }),
  );
  expect(await fake.client.info(signal)).toMatchObject({ id: "e29", version: "29.1.0", apiVersion: "1.50" });
  expect((await fake.client.info(signal)).imageStoreSocket).toBe("/run/containerd/containerd.sock");
});

test("its events are parsed without `status`, `id` and `from`", async () => {
  const actor = { ID: "c1", Attributes: { image: "nginx", "skep.task.id": "t1" } };
  fake.answers["GET /events"] = from144(
    lines([{ Type: "container", Action: "die", Actor: actor, scope: "local", time: 1, timeNano: 1e9 }], false),
  );
  for await (const event of fake.client.events({}, signal)) {
    expect(event).toEqual({ containerId: "c1", action: "die", labels: actor.Attributes });
    break;
  }
});

test("a failed pull gives its reason only in `errorDetail`", async () => {
  const message = "failed to resolve reference: not found";
  fake.answers["POST /images/create"] = from144(
    lines([{ status: "Pulling from x" }, { errorDetail: { message } }], true),
  );
  await expect(fake.client.pull("x", "", () => {}, signal)).rejects.toMatchObject({ kind: "NotFound", message });
});

test("a container without the old fields of its network shows its ports", async () => {
  const Ports = { "80/tcp": [{ HostIp: "0.0.0.0", HostPort: "8080" }], "81/tcp": [] };
  fake.answers["GET /containers/c1/json"] = from144(
    json({
      Id: "c1",
      Name: "/web",
      Config: { Image: "nginx" },
      State: { Status: "created" },
      NetworkSettings: { Ports },
    }),
  );
  const container = await fake.client.inspect("c1", signal);
  expect(container?.ports).toEqual([{ protocol: "tcp", targetPort: 80, publishedPort: 8080 }]);
});

test("a standby's image is protected under the name that the engine has for it", async () => {
  const images = [];
  fake.answers["GET /containers/json"] = from144(json([]));
  fake.answers["POST /containers/create"] = (request, response, body) => {
    images.push(JSON.parse(body).Image);
    json({ Id: "c1" }, 201)(request, response, body);
  };
  const hash = "a".repeat(64);
  await fake.client.protectImages([`skep.internal/shop/web@sha256:${hash}`, "postgres:17"], signal);
  expect(images).toEqual([`127.0.0.1:2374/shop/web:${hash}`, "postgres:17"]);
});
