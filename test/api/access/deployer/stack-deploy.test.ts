// `skep stack deploy` as a deployer.

import { resolve } from "node:path";
import { expect, test } from "vitest";
import { runCli } from "../../../../src/cli/index.ts";
import { apiTransport } from "../../../cli/support/cluster.ts";
import { fakeIo } from "../../../cli/support/io.ts";
import { privileged, service, twoStacks } from "./swarm.ts";

async function start(stack = "shop") {
  const swarm = await twoStacks();
  const { api, store } = swarm;
  const credentialId = store.table("credential").oldest()?.id ?? "";
  const transport = apiTransport(api, { kind: "remote", address: "10.0.0.9", credentialId });
  const deploy = async (services: string, rest = "", ...flags: readonly string[]) => {
    const first = "first: {image: a, secrets: [new]}";
    const file = `services: {${first}, ${services}}\nsecrets: {new: {content: a}}\n${rest}`;
    const io = fakeIo({ transport, sleepsInRealTime: true, files: { [resolve("compose.yaml")]: file } });
    const exit = await runCli(["stack", "deploy", "-d", "--resolve-image=never", ...flags, stack], io);
    return { exit, err: io.err() };
  };
  const objects = () => [
    ...(["service", "secret", "config"] as const).flatMap((kind) => [...store.table(kind).all()]),
    ...[...store.table("network").all()].filter(({ removedAt }) => !removedAt),
  ];
  const rollBack = async (...flags: readonly string[]) => {
    const io = fakeIo({ transport });
    return { exit: await runCli(["stack", "rollback", "-d", ...flags, "shop"], io), err: io.err() };
  };
  return { ...swarm, deploy, rollBack, objects };
}

test("deploys, replaces a service with a job, and prunes", async () => {
  const { deploy, store } = await start();
  expect(await deploy("web: {image: a, deploy: {mode: replicated-job}}, old: {image: a}")).toMatchObject({ exit: 0 });
  expect(await deploy("db: {image: a, volumes: [data:/data]}", "volumes: {data: }", "--prune")).toMatchObject({
    exit: 0,
  });
  expect([...store.table("service").all()].map(({ name }) => name).sort()).toEqual([
    "blog_web",
    "shop_db",
    "shop_first",
  ]);
});

test.each([
  ["last: {image: a, volumes: [/etc:/etc]}", "", "needs the grant bind=/etc"],
  ["last: {image: a, networks: {default: {aliases: [blog_web]}}}", "", "refers to the service blog_web"],
  ["last: {image: a, networks: [blog_net]}", "networks: {blog_net: {external: true}}", "network=blog_net"],
  [
    "last: {image: a, networks: [lan]}",
    "networks: {lan: {ipam: {config: [{subnet: 10.9.0.0/24}]}}}",
    "network-options",
  ],
  ["last: {image: a, configs: [c]}", "configs: {c: {name: plain, content: a}}", "must start with shop_"],
  ["last: {image: a, configs: [c]}", "configs: {c: {name: blog_conf, content: conf}}", "must start with shop_"],
  ["agent: {image: a, deploy: {mode: replicated-job}}", "", "shop_agent has more permissions than you"],
  ["last: {image: a}", "", "shop_agent has more permissions than you", "--prune"],
])("a refusal leaves the swarm as it was, case %#", async (services, rest, text, ...flags) => {
  const { create, deploy, objects } = await start();
  await create("service", service("shop_agent", privileged));
  const before = objects();
  expect(await deploy(services, rest, ...flags)).toEqual({ exit: 1, err: expect.stringContaining(text) });
  expect(objects()).toEqual(before);
});

test("the refusal of another stack says so in plain words", async () => {
  const { deploy } = await start("pr-7");
  expect((await deploy("web: {image: a}")).err).toContain("you may not deploy or change the stack pr-7");
});

test("a rollback does not bring back a service that has more rights than the deployer", async () => {
  const { create, deploy, rollBack, store, writer } = await start();
  const id = await create("service", service("shop_agent", privileged));
  await deploy("last: {image: a}");
  await writer.update((tx) => tx.delete("service", id));
  expect(await rollBack("--to=1")).toEqual({ exit: 1, err: expect.stringContaining("needs the grant") });
  expect(store.table("stackLock").size).toBe(0);
  expect(await rollBack("--to=1", "--except=agent")).toMatchObject({ exit: 0 });
  expect(store.table("stackLock").get("shop")?.rollback?.rights?.stacks).toEqual(["shop"]);
});
