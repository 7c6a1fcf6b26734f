// What commands say and refuse when a node reports its ufw: whole clusters on virtual time.

import { expect, test, vi } from "vitest";
import { type FirewallReport, OverlayAbility } from "../../src/gen/skep/v1/objects.ts";
import type { DeepPartial } from "../../src/gen/skep/v1/specs.ts";
import { findService } from "../../src/manager/control/index.ts";
import { Store, type Writer } from "../../src/store/index.ts";
import { SimCluster } from "../simulator/cluster/index.ts";
import { commandLineOf } from "./support/cluster.ts";

const create = "service create -d --no-resolve-image --name";

async function start() {
  const lead = vi.spyOn(Store.prototype, "lead");
  const cluster = await SimCluster.start({ hosts: 1, isSilent: true });
  const writer = lead.mock.results.at(-1)?.value as Writer;
  lead.mockRestore();
  const skep = commandLineOf(cluster);
  const report = (fields: DeepPartial<FirewallReport>) =>
    cluster.do(
      writer.update((tx) => {
        const { description, ...node } = cluster.node("w1");
        const overlay = OverlayAbility.fromPartial({ ...description?.overlay, firewall: fields });
        tx.put("node", { ...node, description: description && { ...description, overlay } });
      }),
    );
  const deploy = (command: string, image: string, port: string) =>
    skep(command === "stack" ? "stack deploy --resolve-image=never shop" : "compose -p shop up -d", {
      files: { "compose.yaml": JSON.stringify({ services: { db: { image, ports: [port] } } }) },
      isMerged: true,
    });
  return { cluster, skep, report, deploy };
}

test("a command says what to allow for a new port without a rule", async () => {
  const { skep, report } = await start();
  await report({ closedPorts: ["1-79/tcp", "81-65535/tcp"] });
  const advice = (port: string) =>
    `On w1, ufw has no rule for the published port ${port}, and blocks clients from outside. To open it, run 'ufw allow ${port}' there.`;
  expect((await skep(`${create} a -p 8080:80 a`)).err).toContain(advice("8080/tcp"));
  expect((await skep(`${create} b -p 80:80 -p 53:53/udp a`)).err).not.toContain("ufw");
  expect((await skep("service update -d --force a")).err).toBe("");
  const added = "--publish-add mode=host,published=81,target=80 a";
  expect((await skep(`service plan ${added}`)).out).toContain(advice("81/tcp"));
  expect((await skep(`service update -d ${added}`)).err).toContain(advice("81/tcp"));
  expect((await skep("service create --no-resolve-image --name c -p 80 a")).err).toContain(advice("30000/tcp"));
});

test("a port for SCTP gets a rule for before.rules, because the ufw command refuses it", async () => {
  const { skep, report } = await start();
  await report({ closedPorts: ["1-65535/tcp", "1-65535/sctp"] });
  const { err } = await skep(`${create} a -p 80:80 -p 9000:9000/sctp a`);
  expect(err).toContain("run 'ufw allow 80/tcp' there");
  expect(err).toContain("'-A ufw-before-input -p sctp --dport 9000 -j ACCEPT' in /etc/ufw/before.rules");
});

test("with firewalld, it prints that program's command", async () => {
  const { skep, report } = await start();
  await report({ closedPorts: ["1-65535/tcp"], isFirewalld: true });
  expect((await skep(`${create} a -p 8080:80 a`)).err).toContain(
    "run 'firewall-cmd --add-port=8080/tcp && firewall-cmd --permanent --add-port=8080/tcp' there",
  );
});

test.each(["stack", "compose"])("a %s deploy says it once, and not for a port on localhost", async (command) => {
  const { report, deploy } = await start();
  await report({ closedPorts: ["1-65535/tcp"] });
  expect((await deploy(command, "a", "127.0.0.1:5432:5432")).out).not.toContain("ufw");
  const { exit, out } = await deploy(command, "a", "5432:5432");
  expect([exit, out.match(/ufw allow 5432\/tcp/g)?.length]).toEqual([0, 1]);
});

test.each(["stack", "compose"])("a port that is open despite ufw stops only the next %s deploy", async (command) => {
  const { cluster, skep, report, deploy } = await start();
  await deploy(command, "a", "5432:5432");
  await deploy(command, "b", "5432:5432");
  const service = () => findService(cluster.store, "shop_db");
  await report({ keptPorts: [{ port: "5432/tcp", serviceId: service().id }] });
  await cluster.advance(6_000);
  expect((await skep("service explain shop_db")).out).toMatch(/5432.tcp of shop_db is open.*'ufw deny 5432\/tcp'/s);

  const { revision } = service();
  const refusal = { exit: 1, out: expect.stringMatching(/open to everyone on w1.*'ufw allow 5432\/tcp'/s) };
  expect(await deploy(command, "c", "5432:5432")).toMatchObject(refusal);
  expect(await skep("service update --env-add A=1 shop_db", { isMerged: true })).toMatchObject(refusal);
  expect(service().revision).toBe(revision);

  expect(await deploy(command, "b", "5432:5432")).toMatchObject({ exit: 0 });
  const passing = ["stack rollback --to 1 shop", "service rollback shop_db", "service scale shop_db=2"];
  for (const line of [...passing, "service update --force shop_db", "stack restart shop"])
    expect(await skep(line), line).toMatchObject({ exit: 0 });
  expect(await deploy(command, "c", "127.0.0.1:5432:5432")).toMatchObject({ exit: 0 });
});

const backendsOf = ({ hosts }: SimCluster) => hosts[0]?.kernel.balancerRules?.frontends.get("tcp/5432") ?? [];

test.each([
  ["stack", "127.0.0.1:", "", true],
  ["stack", "127.0.0.1:", "127.0.0.2:", true],
  ["stack", "", "127.0.0.1:", false],
  ["compose", "127.0.0.1:", "", true],
])("after a %s deploy from %j to %j, the port has a task, which is new: %s", async (command, from, to, isNew) => {
  const { cluster, deploy } = await start();
  await deploy(command, "a", `${from}5432:5432`);
  const [before] = backendsOf(cluster);
  expect((await deploy(command, "a", `${to}5432:5432`)).exit).toBe(0);
  await cluster.advance(10_000);
  expect(backendsOf(cluster).map((each) => each !== before)).toEqual([isNew]);
});

test("a stack's paused task leaves its port until it is unpaused", async () => {
  const { cluster, skep, deploy } = await start();
  await deploy("stack", "a", "5432:5432");
  const counts: number[] = [];
  for (const verb of ["pause", "unpause"]) {
    await skep(`compose -p shop ${verb}`);
    await cluster.advance(30_000);
    counts.push(backendsOf(cluster).length);
  }
  expect(counts).toEqual([0, 1]);
});
