// Details in which `skep compose` follows Docker Compose, without disturbing a project that an older version deployed.
import { resolve } from "node:path";
import { expect, test } from "vitest";
import { withComposeNameFirst } from "../../../src/api/build-tags.ts";
import { hiddenValue, metadataLabels } from "../../../src/model/index.ts";
import { startProject } from "./support.ts";

const web = (more = "") => `web: {image: app, init: true, ${more}}`;
type Project = Awaited<ReturnType<typeof startProject>>;
const specOf = async (skep: Project["skep"]) => JSON.parse((await skep("service inspect shop_web")).out)[0].Spec;

// https://github.com/docker/compose/issues/9211, https://github.com/docker/compose/issues/10907,
// https://github.com/docker/compose/issues/10077, https://github.com/docker/compose/issues/14001
test("the labels describe the file, and their hash is that of config", async () => {
  const { skep, viewerOf } = await startProject();
  const compose = async (line: string, value = 1) => {
    const text = `name: shop\nservices: {db: {image: db}, ${web("depends_on: [db], env_file: a.env")}}`;
    return (await skep(`compose ${line}`, { files: { "compose.yaml": text, "a.env": `A=${value}` } })).out.trim();
  };
  for (const value of [1, 2]) {
    await compose("up -d --scale web=2", value);
    expect((await compose("ps web --format {{.Labels}}")).split(/[,\n]/)).toEqual(
      expect.arrayContaining([
        `com.docker.compose.config-hash=${(await compose("config --hash web", value)).slice(4)}`,
        "com.docker.compose.depends_on=db:service_started:false",
        `com.docker.compose.project.config_files=${resolve("compose.yaml")}`,
        `com.docker.compose.project.working_dir=${resolve()}`,
      ]),
    );
  }
  expect((await skep("network inspect shop_default")).out).toContain('"com.docker.compose.network": "default"');
  expect((await specOf(await viewerOf("shop"))).Labels[metadataLabels.hash]).toBe(hiddenValue);
});

test("neither another checkout nor missing labels update a service", async () => {
  const { skep, ok, tasks } = await startProject(web("expose: [80]"));
  await ok("up -d");
  const before = tasks("web");
  const files = { "other/compose.yaml": `name: shop\nservices: {${web("expose: [80]")}}` };
  expect((await skep("compose -f other/compose.yaml up -d", { files })).out).toContain("shop_web is up to date");
  expect((await skep("stack deploy shop")).out).toContain("shop_web is up to date");
  await skep(`service update -d --label-rm ${Object.values(metadataLabels).join(" --label-rm ")} shop_web`);
  expect(await ok("up -d")).toContain("shop_web is up to date");
  expect([tasks("web"), (await specOf(skep)).Labels[metadataLabels.hash]]).toEqual([before, undefined]);
  expect(await ok("up -d --force-recreate", "ps --format {{.Labels}}")).toContain("config-hash=");
});

// https://github.com/docker/compose/issues/9527
test("ps lists the exposed ports only in the field Publishers", async () => {
  const { ok, state } = await startProject(web("ports: ['8080:80']"));
  await ok("up -d");
  state.lines = [web("ports: ['8080:80'], expose: [443, 80, 53-54/udp, nonsense]")];
  expect(await ok("up -d", "ps")).not.toContain("443/tcp");
  expect(JSON.parse(await ok("ps --format json"))).toMatchObject({
    Ports: "*:8080->80/tcp",
    Publishers: [80, 53, 54, 443].map((TargetPort) => ({ TargetPort })),
  });
});

test("links move a project off the bridge, unless it already runs there", async () => {
  const lines = (more: string) => [
    "db: {image: db, init: true, network_mode: bridge}",
    web(`network_mode: bridge, ${more}`),
  ];
  const { skep, ok, state, tasks } = await startProject(...lines(""));
  await ok("up -d");
  const before = [tasks("db"), tasks("web")];
  state.lines = lines("links: [db]");
  expect(await ok("up -d")).not.toContain("Creating network");
  expect([tasks("db"), tasks("web")]).toEqual(before);
  await ok("down", "up -d");
  expect(await ok("up -d", "ps --format {{.Networks}}")).toBe("shop_default\nshop_default\n");
  expect((await specOf(skep)).TaskTemplate.Networks[0].Aliases).toContain("web");
});

test("a secret from a variable belongs to root, and an emptied variable does not take it from its service", async () => {
  const { skep } = await startProject();
  const service = web("user: '7:8', secrets: [{source: pw, mode: 0400}]");
  const files = { "compose.yaml": `name: shop\nservices: {${service}}\nsecrets: {pw: {environment: PW}}` };
  const up = async (PW: string) => {
    const { exit } = await skep("compose up -d", { files, env: { PW } });
    return [exit, (await specOf(skep)).TaskTemplate.ContainerSpec.Secrets?.[0]?.File.UID];
  };
  expect(await up("")).toEqual([0, undefined]);
  expect(await up("x")).toEqual([0, "0"]);
  expect(await up("")).toEqual([1, "0"]);
  const exitOf = async (line: string) => (await skep(`compose ${line}`, { files, env: { PW: "" } })).exit;
  expect([await exitOf("config -q"), await exitOf("down"), await exitOf("up -d")]).toEqual([1, 0, 1]);
});

test("interface_name replaces no task of a service that was created without it", async () => {
  const { skep, ok, state, tasks } = await startProject(web());
  await ok("up -d");
  const before = tasks("web");
  state.lines = [web("networks: {default: {interface_name: lan}}")];
  expect((await skep("compose up -d")).err).toContain("interface_name: ignored");
  expect(tasks("web")).toEqual(before);
});

test("a deployer without the grant is asked about interface_name", async () => {
  const { deployerOf } = await startProject(web("networks: {default: {interface_name: lan}}"));
  const skep = await deployerOf("shop");
  expect([(await skep("compose up -d")).exit, (await skep("compose up -d --ignore-unsupported")).exit]).toEqual([1, 0]);
});

test("--all-resources plans the unused networks and volumes, except external ones", async () => {
  const { skep } = await startProject();
  const files = { "compose.yaml": "name: shop\nnetworks: {lan: {}}\nvolumes: {spare: {}, theirs: {external: true}}" };
  const { out } = await skep("compose --all-resources up --dry-run", { files });
  expect(out.match(/^create .*/gm)).toEqual(["create network shop_lan", "create volume shop_spare"]);
});

test("an image may be a bare ID", async () => {
  const { skep, ok } = await startProject(`web: {image: ${"a".repeat(64)}}`);
  await ok("create");
  expect((await specOf(skep)).TaskTemplate.ContainerSpec.Image).toContain(`sha256:${"a".repeat(64)}`);
});

// https://github.com/docker/compose/issues/8752, https://github.com/docker/compose/issues/9149,
// https://github.com/docker/compose/issues/13191, https://github.com/docker/compose/issues/13660
test.each([
  ["up --scale web=0 web", null],
  ["up --wait --scale batch=0", null],
  ["up --attach batch", ["B"]],
  ["up web batch --attach batch --exit-code-from batch", ["B"]],
])("%s returns", async (line, logs) => {
  const batch = "batch: {image: app, command: [sh, -c, 'sleep 2; echo B']}";
  const { ok } = await startProject(web("command: [sh, -c, 'echo W; sleep 999999']"), batch);
  expect((await ok(line)).match(/(?<=\| )\w/g)).toEqual(logs);
});

test("a second pause fails, and pauses nothing else", async () => {
  const { cluster, skep, ok } = await startProject("db: {image: db}", web());
  await ok("up -d", "pause web");
  await cluster.advance(2_000);
  expect(await skep("compose pause")).toMatchObject({ exit: 1, err: expect.stringContaining("already paused") });
  await cluster.advance(2_000);
  expect(await ok("ps --format {{.State}}")).toBe("running\npaused\n");
});

test("only a build of skep compose gets its own name listed first", () => {
  const listed = (...RepoTags: string[]) => JSON.parse(withComposeNameFirst(JSON.stringify({ RepoTags }))).RepoTags;
  const pulled = "127.0.0.1:2374/shop/web:abc";
  const mark = "skep.internal/shop/web:as-web-1";
  expect(listed(pulled, mark, "web:1")).toEqual(["web:1", pulled, mark]);
  expect(listed(pulled, "web:1")).toEqual([pulled, "web:1"]);
});
