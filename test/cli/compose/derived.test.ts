// The services and keys that Skep derives from others change only with the service that they come from.

import { describe, expect, test } from "vitest";
import type { Service, ServiceSpec } from "../../../src/docker/index.ts";
import { scan } from "../../../src/manager/insight/problems/scan.ts";
import { startProjectOn } from "./support.ts";

async function start(...lines: readonly string[]) {
  const project = await startProjectOn({ hosts: 1 }, ...lines);
  const specOf = async (key: string): Promise<ServiceSpec> =>
    (JSON.parse((await project.skep(`service inspect shop_${key}`)).out) as [Service])[0].Spec;
  return { ...project, specOf, edit: (...edited: readonly string[]) => void (project.state.lines = edited) };
}

describe("a step", () => {
  const web = (more = "", command = "true") => `web: {image: web, pre_start: [{command: "${command}"}]${more}}`;

  test("is not repeated for replicas, placement labels or a sidecar, and gets the labels with its next change", async () => {
    const { ok, edit, allTasks, specOf } = await start(web());
    await ok("up -d");
    const runs = allTasks("web-pre-start-1");
    await ok("scale web=2", "scale web=1", "up -d --scale web=3");
    edit(web(), "cache: {image: cache, ipc: 'service:web'}");
    expect(await ok("--dry-run up -d")).toContain("keep service shop_web-pre-start-1");
    edit(web(", deploy: {labels: {skep.group: back}}"));
    await ok("up -d");
    expect(allTasks("web-pre-start-1")).toEqual(runs);
    edit(web(", deploy: {labels: {skep.group: back}}", "sleep 1"));
    await ok("up -d");
    expect((await specOf("web-pre-start-1")).Labels?.["skep.group"]).toBe("back");
  });

  test("that runs beside its kept service gets a warning", async () => {
    const { ok, edit, skep } = await start(web());
    await ok("up -d");
    edit(web("", "sleep 1"));
    expect((await skep("compose up -d")).err).toContain("shop_web keeps running while its pre_start step runs");
    edit(web(", environment: [A=1]", "sleep 1"));
    expect(await skep("compose up -d")).toMatchObject({ exit: 0, err: "" });
  });

  test("follows its service under --no-recreate", async () => {
    const { ok, edit, skep, allTasks, tasks } = await start(web("", "false"));
    expect((await skep("compose up -d")).exit).toBe(1);
    edit(web());
    await ok("up --wait --no-recreate");
    edit(web(", environment: [A=1]", "false"));
    expect((await skep("compose up -d")).exit).toBe(1);
    const runs = allTasks("web-pre-start-1");
    await ok("stop", "up -d --no-recreate");
    expect([tasks("web").length, allTasks("web-pre-start-1")]).toEqual([1, runs]);
  });
});

describe("the owner of two sidecars", () => {
  const file = (a: string, b: string, vpn = "") => [
    `vpn: {image: vpn${vpn}}`,
    `a: {image: a, network_mode: "service:vpn", ${a}}`,
    `b: {image: b, network_mode: "service:vpn", ${b}}`,
  ];
  const portsOf = ({ EndpointSpec }: ServiceSpec) => EndpointSpec?.Ports?.map(({ PublishedPort }) => PublishedPort);

  test("gets only the ports and the site of the deployed one", async () => {
    const { ok, edit, specOf, tasks } = await start(...file("ports: ['81:81']", "ports: ['83:83']"));
    await ok("up -d");
    const before = [tasks("vpn"), tasks("b")];
    const b = "ports: ['82:82'], deploy: {labels: {skep.http: 'http://b.test:82'}}";
    edit(...file("ports: ['81:81'], environment: [A=1]", b));
    await ok("up -d --no-deps a", "up -d a", "up -d vpn");
    expect([portsOf(await specOf("vpn")), tasks("vpn"), tasks("b")]).toEqual([[81, 83], ...before]);
    edit(...file("ports: ['84:81']", b, ", ports: ['85:85']"));
    await ok("up -d --no-deps a");
    expect(portsOf(await specOf("vpn"))).toEqual([84, 83]);
    expect((await specOf("vpn")).Labels?.["skep.http"]).toBeUndefined();
    await ok("up -d --no-deps b");
    expect(portsOf(await specOf("vpn"))).toEqual([84, 82]);
    expect((await specOf("vpn")).Labels?.["skep.http"]).toBe("http://b.test:82");
  });

  const site = (more = "") => `deploy: {labels: {skep.http: 'http://a.test:81'${more}}}`;
  const allowing = site(", skep.http.allow: 10.0.0.0/8");
  test.each([
    ["ports: ['81:81']", "", "port 81/tcp stays open"],
    ["", "ports: ['81:81/udp']", "port 81/udp stays closed"],
    ["ports: ['81:81']", "ports: ['127.0.0.1:81:81']", "port 81/tcp keeps its old settings"],
    ["ports: ['81:81']", "ports: ['81:80', '82:82']", "port 81/tcp keeps its old settings, port 82/tcp stays closed"],
    [allowing, "", "its site stays open"],
    ["", allowing, "its site stays closed"],
    [site(), allowing, "its site keeps its old settings"],
    [site(", skep.http.allow: all"), site(), "its site keeps its old settings"],
  ])("names the sidecar that it leaves with {%s}, although the file has {%s}", async (before, after, effect) => {
    const { ok, edit, skep } = await start(...file(before, "ports: ['83:83']"));
    await ok("up -d");
    const warningsOf = async (line: string) => (await skep(`compose ${line}`)).err.match(/.*not deploy.*/g) ?? [];
    expect(await warningsOf("up -d vpn")).toEqual([]);
    edit(...file(after, "ports: ['83:83']"));
    const warning = `WARNING: a has changed in the Compose file, but this command does not deploy it: ${effect}. Run 'skep compose -p shop up -d a'`;
    for (const line of ["up -d vpn", "--dry-run up -d vpn", "up -d b", "up -d --no-deps b"])
      expect(await warningsOf(line), line).toEqual([warning]);
    for (const line of ["up -d a", "up -d vpn"])
      expect(await skep(`compose ${line}`), line).toMatchObject({
        exit: 0,
        err: expect.not.stringContaining("not deploy"),
      });
  });

  test("gets no warning for its own ports, or for a sidecar that was never deployed", async () => {
    const { ok, edit, skep } = await start(...file("ports: ['81:81']", "ports: ['83:83']"));
    await ok("up -d a");
    edit(...file("ports: ['81:81']", "ports: ['84:83']", ", ports: ['85:85']"));
    for (const line of ["up -d --no-deps a", "up -d vpn"])
      expect(await skep(`compose ${line}`), line).toMatchObject({ exit: 0, err: "" });
  });

  test("without the label of its moved keys is not updated, and opens no port of the other one", async () => {
    const { ok, edit, skep, specOf } = await start(...file("ports: ['81:81']", "ports: ['83:83']"));
    await ok("up -d");
    await skep("service update --label-rm io.skep.moved-keys shop_vpn");
    expect(await ok("up -d")).not.toContain("Updating");
    edit(...file("ports: ['84:81']", "ports: ['83:83', '82:82']"));
    await ok("up -d --no-deps a");
    expect(portsOf(await specOf("vpn"))).toEqual([84, 83]);
  });
});

describe("the source of an image mount", () => {
  const web = "web: {image: web, volumes: [{type: tmpfs, target: /t}, {type: image, source: assets, target: /www}]}";
  const buildIn = ({ TaskTemplate }: ServiceSpec) => TaskTemplate.ContainerSpec?.Mounts?.at(-1)?.Source?.slice(0, 22);

  test("is pulled by the node, and keeps its digest until the next pull", async () => {
    const { cluster, ok, state, specOf, tasks } = await start(web);
    await ok("up -d");
    const [first] = tasks("web");
    const source = `assets:latest@sha256:${"1".repeat(64)}`;
    const signal = new AbortController().signal;
    expect(await cluster.do(Promise.all(cluster.hosts.map(({ engine }) => engine.hasImage(source, signal))))).toContain(
      true,
    );
    state.build = "2";
    await ok("up -d");
    expect(tasks("web")).toEqual([first]);
    await ok("down", "up -d");
    expect(buildIn(await specOf("web"))).toBe("assets:latest@sha256:1");
    await ok("pull", "up -d");
    expect(buildIn(await specOf("web"))).toBe("assets:latest@sha256:2");
    state.build = "3";
    await ok("up -d --pull always", "up -d");
    expect(buildIn(await specOf("web"))).toBe("assets:latest@sha256:3");
  });

  test("without a digest repeats no step until a pull finds another image", async () => {
    const project = await start(web.replace(/}$/, ', pre_start: [{command: "true"}]}'));
    const { cluster, ok, skep, state, specOf, tasks, allTasks } = project;
    await ok("up -d");
    for (const host of cluster.hosts) host.engine.addImage("assets");
    for (const key of ["web-pre-start-1", "web"])
      await skep(`service update --mount-add type=image,src=assets,dst=/www shop_${key}`);
    const runs = () => [tasks("web"), allTasks("web-pre-start-1")];
    const before = runs();
    await ok("up -d", "pull", "up -d", "up -d --pull always", "up -d --build");
    expect([buildIn(await specOf("web")), runs()]).toEqual(["assets", before]);
    state.build = "2";
    await ok("up -d");
    expect(runs()).toEqual(before);
    await ok("pull", "up -d");
    for (const key of ["web-pre-start-1", "web"]) expect(buildIn(await specOf(key))).toBe("assets:latest@sha256:2");
  });
});

test("a crash loop in a kept container names --force-recreate", async () => {
  const { cluster, skep } = await start('web: {image: web, command: "false"}');
  await skep("compose up -d");
  await cluster.advance(30_000);
  const command = "'skep compose -p shop up -d --force-recreate web'";
  expect((await skep("service explain shop_web")).out).toContain(command);
  const [problem] = scan({ view: cluster.store, managers: new Map(), nowMs: cluster.clock.now() });
  expect(problem?.remedies.join()).toContain(command);
});

test("events accepts a service that the file does not have yet, and warns of it", async () => {
  const { ok, skep } = await start("web: {image: web}");
  await ok("up -d");
  expect(await skep("compose events --until 1s worker")).toMatchObject({
    exit: 0,
    out: "",
    err: "WARNING: the Compose file has no service worker\n",
  });
});

test("run -e warns of a name without a value, which unsets the variable", async () => {
  const { skep } = await start("web: {image: web, environment: [DATABASE=db]}");
  const errOf = async (env: Record<string, string>) =>
    (await skep("compose run -e DATABASE -e A=1 web true", { env })).err.match(/WARNING: -e .*/g);
  expect(await errOf({})).toEqual([
    "WARNING: -e DATABASE has no value in the shell or .env, so it unsets a value from the service or its image",
  ]);
  expect(await errOf({ DATABASE: "other" })).toBeNull();
});

test("run --env-from-file names the values that Docker Compose would unquote or shorten", async () => {
  const { skep } = await start("web: {image: web}");
  const warningsOf = async (text: string) => {
    const files = { "compose.yaml": "name: shop\nservices: {web: {image: web}}", "/run.env": text };
    const options = { files, env: { SHELL_VALUE: "'a'" } };
    const { err } = await skep("compose run --env-from-file /run.env -e FLAG='a' web true", options);
    return err.match(/WARNING: --env-from-file.*/g);
  };
  const plain = "# note\r\nD=a b#c'd\r\nE=\r\nSHELL_VALUE\r\n";
  expect(await warningsOf(`A="secret"\nB=secret # old\nC=secret \n${plain}`)).toEqual([
    "WARNING: --env-from-file takes values literally, unlike Docker Compose: " +
      "remove the quotes, comments and trailing spaces of A, B, C",
  ]);
  expect(await warningsOf(plain)).toBeNull();
});

test("after down, a mount gets the build that its service had, and not that of a failed step", async () => {
  const mounts = 'volumes: [{type: tmpfs, target: /t}, {type: image, source: "assets:1", target: /a}]';
  const web = (command: string) => `web: {image: web, ${mounts}, pre_start: [{command: ["${command}"]}]}`;
  const { ok, skep, edit, state, specOf } = await start('db: {image: "db:1"}', web("true"));
  await skep("stack deploy shop");
  state.build = "2";
  edit('db: {image: "db:1"}', web("false"));
  expect((await skep("stack deploy shop")).exit).toBe(1);
  edit('db: {image: "db:1"}', web("true"));
  await ok("up -d web", "down web", "up -d");
  expect((await specOf("web")).TaskTemplate.ContainerSpec?.Mounts?.[1]?.Source).toMatch(/^assets:1@sha256:1/);
});
