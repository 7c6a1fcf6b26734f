// From a directory to the cluster, on the three kinds of engines. h1 to h3 are managers. h4 to h6 build as laptops do,
// and join as new nodes in the end. The tests build on one another.

import { randomBytes } from "node:crypto";
import { readdirSync } from "node:fs";
import { join as joinPath } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { needs } from "../../support/programs.ts";
import { engineKinds, filesInTasks, Project, receivedBytes } from "../support/builds.ts";
import { createCredential } from "../support/credentials.ts";
import { asRoot, busybox, eventually, type Host, type Hosts, startHosts } from "../support/index.ts";
import { onRealHosts } from "../support/on-real-hosts.ts";
import { scaled } from "../support/scale.ts";
import { join, leaderOf } from "../support/swarm.ts";

const megabytes = scaled({ release: 10, soak: 500 });
/** More than the ten revisions that a service keeps. */
const deploys = scaled({ release: 12, soak: 30 });
const slow = { timeout: 1_200_000 };
const sleeps = 'CMD ["sleep", "1d"]';
const service = (more = "") => `init: true\n    deploy: { update_config: { parallelism: 0, monitor: 1s }${more} }`;

let hosts: Hosts;
let managers: readonly Host[];
let laptops: readonly Host[];
let access: Record<string, string>;
let shop: Project;

const h1 = (): Host => hosts.host(1);
const taskIds = async (name: string) =>
  (await h1().skep(["service", "ps", "-q", "-f", "desired-state=running", name])).stdout;
const imageOf = async (name: string) =>
  (await h1().skep(["service", "inspect", "-f", "{{.Spec.TaskTemplate.ContainerSpec.Image}}", name])).stdout.trim();

onRealHosts(...needs(["docker-buildx"], "images that a deploy builds", slow), () => {
  beforeAll(async () => {
    hosts = await startHosts(6, { engine: engineKinds, images: [] });
    [managers, laptops] = [hosts.all.slice(0, 3), hosts.all.slice(3)];
    for (const laptop of laptops) await laptop.importImage(asRoot(busybox));
    await Promise.all(managers.map((host) => host.startDaemon()));
    await h1().skep(["swarm", "init", "--advertise-addr", h1().address, "--dispatcher-heartbeat", "10s"]);
    for (const host of managers.slice(1)) await join(host, h1(), "manager");
    const { variable } = await createCredential(h1(), "ci", [
      "--role",
      "deployer",
      ...["shop", "blog", "tools"].flatMap((name) => ["--stack", name]),
    ]);
    access = { SKEP_ACCESS: variable };
    shop = new Project(hosts.host(4), "shop", access).write({
      "compose.yaml": `services:\n  web:\n    build: .\n    ${service(", mode: global")}\n`,
      Dockerfile: `FROM ${busybox.name}\nCOPY large /large\nCOPY version /version\n${sleeps}\n`,
      large: randomBytes(megabytes * 1_000_000),
      version: "1",
    });
  }, slow.timeout);
  afterAll(() => hosts?.end());

  test("a plan says what would be built, and builds nothing", async () => {
    const { stdout, stderr } = await shop.skep(["stack", "plan", "shop"]);
    expect([stdout, stderr]).toEqual([
      expect.stringMatching(/^build image web\n +from \S+\/shop for linux\/\w+\n/),
      "",
    ]);
    expect((await hosts.host(4).docker(["images", "-q"], { to: "engine" })).stdout.trim().split("\n")).toHaveLength(1);
  });

  test("a deploy builds the image and runs it on every node", async () => {
    await shop.skep(["stack", "deploy", "shop"]);
    expect(await filesInTasks(managers, "shop_web", "/version")).toEqual(["1", "1", "1"]);
    expect((await shop.skep(["image", "ls"])).stdout).toMatch(
      /skep.internal\/shop\/web +latest +\w{12} .* 3\/3 +shop_web/,
    );
  });

  test("an unchanged deploy replaces no task, and a changed line moves less than 1 MB", async () => {
    const tasks = await taskIds("shop_web");
    expect((await shop.skep(["stack", "deploy", "shop"])).stdout).toContain("Service shop_web is up to date");
    expect(await taskIds("shop_web")).toBe(tasks);
    const before = await Promise.all(managers.map(receivedBytes));
    const { stderr } = await shop.write({ version: "2" }).skep(["stack", "deploy", "shop"]);
    const received = (await Promise.all(managers.map(receivedBytes))).map((bytes, at) => bytes - (before[at] ?? 0));
    console.log(`${/Image web .*sent.*/.exec(stderr)?.[0]}; the managers received ${received.join(", ")} bytes in all`);
    expect(await filesInTasks(managers, "shop_web", "/version")).toEqual(["2", "2", "2"]);
    expect(Math.max(...received)).toBeLessThan(1_000_000);
  });

  test("a failed build changes nothing, and a rollback and --no-build need no engine", async () => {
    const failed = await new Project(hosts.host(4), "broken", access)
      .write({ "compose.yaml": "services: { web: { build: . } }", Dockerfile: `FROM ${busybox.name}\nRUN exit 7\n` })
      .skep(["stack", "deploy", "shop"], { mayFail: true });
    expect([failed.code, failed.stderr]).toEqual([1, expect.stringMatching(/exit 7[^]*Nothing was deployed/)]);
    await h1().skep(["service", "rollback", "shop_web"], { timeoutMs: 300_000 });
    const kept = await shop.skep(["stack", "deploy", "--no-build", "--build-host", "unix:///nowhere", "shop"]);
    expect(kept.stdout).toContain("Service shop_web is up to date");
    expect(await filesInTasks(managers, "shop_web", "/version")).toEqual(["1", "1", "1"]);
  });

  test("stages, arguments, secrets and .dockerignore work, and a step runs the new image first", async () => {
    const blog = new Project(hosts.host(5), "blog", access).write({
      "compose.yaml": `services:
  web:
    build: { context: app, network: none, args: { PRICE: "$$5 \${UNIT}" }, secrets: [token, key] }
    pre_start: [{ command: grep -q hush /out }]
    ${service()}
secrets: { token: { environment: TOKEN }, key: { file: key.txt } }\n`,
      ".env": "TOKEN=hush\r\nUNIT=each\r\n",
      "key.txt": "key",
      "app/.dockerignore": "*.log\n",
      "app/debug.log": "",
      "app/Dockerfile": `FROM ${busybox.name} AS make
ARG PRICE
COPY . /src
RUN --mount=type=secret,id=token --mount=type=secret,id=key echo "$PRICE" $(cat /run/secrets/token /run/secrets/key) $(ls /src) > /out
FROM ${busybox.name}
COPY --from=make /out /out
${sleeps}\n`,
    });
    await blog.skep(["stack", "deploy", "blog"]);
    expect(await filesInTasks(managers, "blog_web", "/out")).toEqual(["$5 each hushkey Dockerfile\n"]);
    expect(await imageOf("blog_web-pre-start-1")).toBe(await imageOf("blog_web"));
    expect((await h1().skep(["secret", "ls", "-q"])).stdout).toBe("");
    expect((await blog.skep(["stack", "deploy", "blog"])).stderr).toContain("the managers have it already");
  });

  test("two services come from one context, built on another host, and --build also builds a named image", async () => {
    const tools = new Project(hosts.host(4), "tools", access).write({
      "compose.yaml": `services:
  one:\n    build: { target: one }\n    ${service()}
  two:\n    image: nowhere.test/two\n    build: { target: two }\n    ${service()}\n`,
      Dockerfile: ["one", "two"]
        .map((name) => `FROM ${busybox.name} AS ${name}\nCOPY ${name} /name\n${sleeps}\n`)
        .join(""),
      one: "one",
      two: "two",
    });
    await tools.skep([
      "stack",
      "deploy",
      "--build",
      "--build-host",
      `unix://${hosts.host(6).engine.socketPath}`,
      "tools",
    ]);
    for (const name of ["one", "two"]) expect(await filesInTasks(managers, `tools_${name}`, "/name")).toEqual([name]);
    expect((await hosts.host(6).docker(["images"], { to: "engine" })).stdout).toContain("skep.internal/tools/two");
    expect((await tools.skep(["stack", "plan", "--no-build", "tools"])).stdout).toContain("Nothing would change.");
  });

  test("each kind of engine pushes an image that was built elsewhere, and the stock CLI runs it by its tag", async () => {
    for (const laptop of laptops) {
      const { stdout } = await new Project(laptop, ".", access).skep([
        "image",
        "push",
        "--stack",
        "tools",
        busybox.name,
      ]);
      expect(stdout).toMatch(/^skep.internal\/tools\/[\w-]+:\w+@sha256:\w{64}\n$/);
    }
    const name = `skep.internal/tools/${busybox.name}`;
    const created = await h1().docker(["service", "create", "--name", "stock", "--init", name, "sleep", "1d"], {
      to: "skep",
      timeoutMs: 300_000,
    });
    expect([created.stderr, await imageOf("stock")]).toEqual(["", expect.stringMatching(`^${name}@sha256:`)]);
    await h1().skep(["service", "rm", "stock"]);
  });

  test("a deployer of another stack gets neither the image nor its ids", async () => {
    const other = await createCredential(h1(), "other", ["--role", "deployer", "--stack", "other"]);
    const image = await imageOf("shop_web");
    const refusal = async (args: string[]) => (await other.skep(args, { mayFail: true })).stderr;
    const create = [
      "service",
      "create",
      "-d",
      "--name",
      "other_x",
      "-l",
      "com.docker.stack.namespace=other",
      "--no-resolve-image",
    ];
    const [container = { id: "", image: "" }] = await h1().containers(["com.docker.swarm.service.name=shop_web"]);
    expect(await refusal([...create, image])).toMatch(/permission denied: the image .* of the stack shop/);
    expect(await refusal([...create, container.image])).toMatch(/permission denied: the internal name/);
    expect(await refusal(["image", "push", "--stack", "shop", busybox.name])).toContain("belongs to the stack shop");
    expect((await other.skep(["image", "prune", "-f"])).stdout).toBe("");
    const id = (await h1().docker(["inspect", "-f", "{{.Image}}", container.id], { to: "engine" })).stdout
      .trim()
      .slice(7);
    const reads = [
      ["images", "--no-trunc", "--digests"],
      ["inspect", container.id],
      ["ps", "--no-trunc", "--format", "json"],
    ];
    const viewer = await createCredential(h1(), "eyes", ["--role", "viewer"]);
    const seen = (await Promise.all(reads.map((args) => viewer.docker(args)))).map(({ stdout }) => stdout).join();
    expect([seen.includes("127.0.0.1:2374/shop/web"), seen.includes(id)]).toEqual([true, false]);
    for (const args of reads) expect((await other.docker(args, { mayFail: true })).stdout).not.toContain("shop");
  });

  test(`after ${deploys} deploys and a prune the managers hold ten images, and the oldest rolls back`, async () => {
    const many = new Project(hosts.host(6), "many", access).write({
      "compose.yaml": `services:\n  many:\n    build: .\n    ${service(", replicas: 0")}\n`,
      Dockerfile: `FROM ${busybox.name}\nCOPY version /version\n${sleeps}\n`,
    });
    for (let at = 1; at <= deploys; at++)
      await many.write({ version: `many ${at}` }).skep(["stack", "deploy", "-d", "-q", "blog"]);
    const count = async () => (await h1().skep(["image", "ls", "-q"])).stdout.match(/blog\/many@/g)?.length;
    const files = () => managers.map(({ daemon }) => readdirSync(joinPath(daemon.dataDirectory, "images")).length);
    await eventually(() => new Set(files()).size === 1, { what: "all managers have the same files", withinMs: 60_000 });
    const [before = 0] = files();
    // The leader deletes an old revision a moment after the deploy.
    const pruned = () => many.skep(["image", "prune", "-f", "--stack", "blog"]).then(count);
    await expect.poll(pruned, { timeout: 60_000, interval: 1_000 }).toBe(10);
    await eventually(() => files().every((left) => left === before - 2 * (deploys - 10)), {
      what: "the files are gone",
      withinMs: 60_000,
    });
    await h1().skep(["service", "rollback", "--to", `${deploys - 9}`, "blog_many"], { timeoutMs: 300_000 });
    await h1().skep(["service", "scale", "blog_many=1"], { timeoutMs: 300_000 });
    expect(await filesInTasks(managers, "blog_many", "/version")).toEqual([`many ${deploys - 9}`]);
  });

  test("without the builders' images and the leader, new nodes with each kind of engine run the image", async () => {
    const leader = await leaderOf(hosts, h1());
    const door = managers.find((host) => host !== leader) as Host;
    await leader.powerOff();
    for (const laptop of laptops) await laptop.docker(["system", "prune", "-af"], { to: "engine", timeoutMs: 300_000 });
    for (const laptop of laptops) {
      await laptop.startDaemon();
      await join(laptop, door, "worker");
    }
    const runs = async () => (await filesInTasks(laptops, "shop_web", "/version")).join() === "1,1,1";
    await eventually(runs, { what: "the new nodes run the image", withinMs: 600_000, everyMs: 2_000 });
  });
});
