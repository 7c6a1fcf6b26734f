// Commands say what Skep cannot prevent or see: whole clusters on virtual time.

import { expect, test } from "vitest";
import { SimCluster } from "../../../src/sim/cluster/index.js";
import { clientsOf } from "./support.js";

const create = "service create -d --no-resolve-image --name";

async function start(routes: readonly string[] = []) {
  const cluster = await SimCluster.start({ hosts: 0, areManagersHosts: true, isSilent: true });
  const host = cluster.host("m1");
  host.kernel.routes = [...routes];
  host.killDaemon();
  host.startDaemon();
  await cluster.advance(10_000);
  return clientsOf(cluster);
}

test.each([
  ["--subnet 192.168.7.128/25", "192.168.7.0/24"],
  ["--subnet 192.168.0.0/16", "192.168.7.0/24"],
  ["--ipv6 --subnet 2001:db8:7::/64", "2001:db8:7::/64"],
])("a network with %s is named when it is created, and when a service joins it", async (flags, route) => {
  const { skep } = await start(["192.168.7.0/24", "2001:db8:7::/64"]);
  const warning = `The network lan overlaps ${route}, a host network of m1.`;
  expect(await skep(`network create -d overlay ${flags} lan`)).toMatchObject({
    exit: 0,
    err: expect.stringContaining(warning),
  });
  expect((await skep(`${create} a --network lan a`)).err).toContain(warning);
  expect((await skep(`${create} b a`)).err).toBe("");
  expect((await skep("service plan --network-add lan b")).out).toContain(warning);
  expect((await skep("service update -d --network-add lan b")).err).toContain(warning);
  expect((await skep("service update -d --force b")).err).toBe("");
});

test("a route to all private addresses, or to other addresses, causes no warning", async () => {
  const { skep } = await start(["10.0.0.0/8", "fd00::/8", "192.168.7.0/24"]);
  expect(await skep("network create -d overlay --ipv6 app")).toMatchObject({ exit: 0, err: "" });
  expect(await skep(`${create} a --network app -p 8080:80 a`)).toMatchObject({ exit: 0, err: "" });
});

test("the canaries of a gRPC site say which errors do not count", async () => {
  const { skep } = await start();
  const labels = "-l skep.canary=1 -l skep.canary.promote-after=5m";
  expect((await skep(`${create} web ${labels} --http http://a.test:80 a`)).err).toBe("");
  expect((await skep(`${create} rpc ${labels} --http http://b.test:80/h2c a`)).err).toContain(
    "Skep cannot detect gRPC errors of rpc that occur after the response has started",
  );
  await skep("service scale rpc=2");
  const update = "service update --no-resolve-image --label-add skep.canary.traffic=optional --image b rpc";
  const { out } = await skep(update, { isMerged: true });
  expect(out).not.toContain("promote manually");
  expect(out).toContain(
    "after 5m without a failure (Skep cannot detect gRPC errors that occur after the response has started)",
  );
});
