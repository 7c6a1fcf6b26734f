// The record of a project, as the managers keep it: from older versions, for limited users, and within its bounds.

import { describe, expect, test } from "vitest";
import { readAll } from "../../../src/base/index.ts";
import { AccessRole } from "../../../src/gen/skep/v1/access.ts";
import { Project } from "../../../src/gen/skep/v1/projects.ts";
import { ReleaseOrigin } from "../../../src/gen/skep/v1/releases.ts";
import { forgetRemovedStacks } from "../../../src/manager/control/projects/removed.ts";
import { newestLevel } from "../../../src/store/index.ts";
import { SimCluster } from "../../simulator/cluster/index.ts";
import { commandLineOf, transportOf } from "../support/cluster.ts";
import { answer } from "../support/io.ts";

const digestOf = (build: number) => `sha256:${String(build).repeat(64)}`;

async function start(level = newestLevel) {
  const cluster = await SimCluster.start({ hosts: 0, areManagersHosts: true, isSilent: true, level });
  const state = { build: 1, file: "services: {db: {image: 'db:1'}}" };
  const registry = () => answer(200, { Descriptor: { digest: digestOf(state.build) } });
  const ok = async (...lines: readonly string[]) => {
    let last = "";
    for (const line of lines) {
      const files = { "compose.yaml": `name: shop\n${state.file}` };
      const { exit, out, err } = await commandLineOf(cluster, { registry })(line, { files, stdin: "data" });
      expect(exit, `${line}\n${out}${err}`).toBe(0);
      await cluster.advance(7_000);
      last = out;
    }
    return last;
  };
  const { store } = cluster;
  return {
    cluster,
    state,
    ok,
    build: (key = "db") => cluster.running(`shop_${key}`)[0]?.image.at(-1),
    releases: () => [...store.table("release").all()].map(({ number }) => number).sort((a, b) => a - b),
  };
}

describe("the config's label", () => {
  test("is the record of a project that 0.7 took down", async () => {
    const { cluster, state, ok, build } = await start(10);
    const record = { images: [{ tag: "db:1", image: `db:1@${digestOf(1)}` }], hadDefaults: true };
    const labels = `--label com.docker.stack.namespace=shop --label skep.stack.record=${JSON.stringify(record)}`;
    await ok(`config create ${labels} shop_skep-compose -`);
    await cluster.restartManager();
    state.build = 2;
    await ok("compose up -d");
    expect([build(), cluster.store.table("project").get("shop")?.hadDefaults]).toEqual(["1", true]);
    await ok("compose pull", "compose down", "compose up -d");
    expect(build()).toBe("2");
  });
});

test("two services keep their different builds of one tag across down", async () => {
  const { state, ok, build } = await start();
  state.file = "services: {a: {image: 'app:1'}, b: {image: 'app:1'}}";
  await ok("compose up -d");
  state.build = 2;
  await ok("compose pull", "compose up -d", "service rollback shop_a", "compose down", "compose up -d");
  expect([build("a"), build("b")]).toEqual(["1", "2"]);
});

test("a rollback restores the networks and configs that down removed, and stack rm deletes the rest", async () => {
  const { cluster, state, ok, build, releases } = await start();
  const configs = () =>
    [...cluster.store.table("config").all()].map(({ spec }) => Buffer.from(spec?.data ?? []).toString());
  const fileOf = (text: string) =>
    `services: {db: {image: db, configs: [c], networks: [${text}]}}\nconfigs: {c: {content: ${text}}}\nnetworks: {${text}: {}}`;
  state.file = fileOf("old");
  await ok("compose up -d", "compose down", "compose up -d", "compose down");
  expect([releases(), await ok("config ls --format {{.Name}}")]).toEqual([[1], "shop_skep-compose\n"]);
  state.file = fileOf("new");
  await ok("compose up -d", "stack rollback --yes shop");
  expect(await ok("config inspect --pretty shop_c")).toMatch(/\nold\s*$/);
  expect([build(), await ok("network ls --format {{.Name}}")]).toEqual(["1", expect.stringContaining("shop_old")]);
  await ok("compose down", "stack rm shop");
  expect([releases(), configs(), cluster.store.table("project").size]).toEqual([[], [], 0]);
});

test("neither a second removal nor volume prune deletes an external volume", async () => {
  const { state, ok } = await start();
  const fileOf = (volume: string) => `services: {db: {image: db, volumes: ['rows:/d']}}\nvolumes: {rows: ${volume}}`;
  state.file = fileOf("{}");
  await ok("compose up -d");
  state.file = fileOf("{external: true, name: shop_rows}");
  await ok("compose up -d", "stack rollback --yes shop", "compose down", "volume prune --all --force", "stack rm shop");
  expect(await ok("stack rm --volumes shop", "volume ls -q")).toBe("shop_rows\n");
  state.file = fileOf("{}");
  expect(await ok("compose up -d", "stack rm --volumes shop", "volume ls -q")).toBe("");
});

test("of more than 1,000 removed projects, the oldest without an external volume is forgotten", async () => {
  const { store } = (await start()).cluster;
  const left = store.dryRun((tx) => {
    tx.put("project", Project.fromPartial({ id: "external", externalVolumes: ["rows"] }));
    for (let at = 0; at < 1_000; at++)
      tx.put("project", Project.fromPartial({ id: `p${at}`, declared: { volumes: [{ name: "rows" }] } }));
    for (const write of forgetRemovedStacks(tx)) write(tx);
    return [tx.table("project").size, tx.table("project").get("external")?.id, forgetRemovedStacks(tx).length];
  });
  expect(left).toEqual([1_000, "external", 0]);
});

test("after a deploy that is killed before its first change, only its user's second rollback goes back", async () => {
  const { cluster, state, ok, build } = await start();
  await ok("compose up -d");
  state.build = 2;
  await ok("compose up -d --pull always");
  const { control } = cluster.leading ?? expect.unreachable();
  const request = { origin: ReleaseOrigin.fromPartial({ author: "local" }), isRemoval: false };
  await cluster.do(control.releases.lock(control.requestId(), "shop", request));
  await cluster.advance(31_000);
  await expect(ok("stack rollback --yes shop")).rejects.toThrow("nothing was rolled back");
  expect(build()).toBe("2");
  await ok("stack rollback --yes shop");
  expect(build()).toBe("1");
});

test("only those who may deploy a stack read its record", async () => {
  const { cluster, ok } = await start();
  await ok("compose up -d");
  const { control } = cluster.leading ?? expect.unreachable();
  const buildsFor = async (name: string) => {
    const rights = { role: AccessRole.DEPLOYER, stacks: [name], grants: [] };
    const request = { name, rights, validMs: 1e9, publicKey: name, serverNames: [] };
    const { credential } = await cluster.do(control.credentials.create(control.requestId(), request));
    const transport = transportOf(cluster, false, {
      kind: "remote",
      address: "10.0.0.9",
      name,
      credentialId: credential.id,
    });
    const call = { method: "GET", path: "/skep/v1/stacks/shop/record", headers: {} };
    const { body } = await cluster.do(transport({ kind: "unix", path: "" }, call));
    return JSON.parse(Buffer.from(await readAll(body, 1e6, () => new Error("too long"))).toString()).Builds.length;
  };
  expect([await buildsFor("shop"), await buildsFor("blog")]).toEqual([1, 0]);
});
