// What Compose's defaults do on a cluster in memory.
import { expect, test } from "vitest";
import { Wires } from "../../simulator/cluster/wires.ts";
import { startBlog } from "../volumes/blog.ts";
import { addImageVolumes } from "../volumes/image-volumes.ts";
import { startProject } from "./support.ts";

test("a finished service stays finished, and a server returns after the loss of its host", async () => {
  const { cluster, ok, skep, tasks, allTasks } = await startProject(
    "web: {image: a}",
    "seed: {image: a, command: sleep 8}",
  );
  await skep("node update --availability pause m1");
  await ok("up -d");
  await cluster.advance(30_000);
  const [first] = cluster.running("shop_web");
  const seeds = allTasks("seed");
  cluster.host(first?.host ?? "").powerOff();
  await cluster.advance(90_000);
  expect([tasks("web").length, seeds.length, allTasks("seed")]).toEqual([1, 1, seeds]);
});

// FuzzyGrim/Yamtrack#637
test("a migration that outlasts its health check is reachable and finishes, also in an upgrade", async () => {
  const app = (tag: number) =>
    `app: {image: 'a:${tag}', ports: ['80:80'], volumes: ['data:/d'], labels: [skep.sim=health=good@40s]}`;
  const { cluster, state, ok, skep, tasks } = await startProject();
  for (const tag of [1, 2]) {
    state.lines = [app(tag)];
    await ok("up -d");
    expect(await ok("ls")).toMatch(/^shop +running\(1\)$/m);
    const started = tasks("app");
    await cluster.advance(20_000);
    const reached = new Wires(cluster.hosts, cluster.running("shop_app")).toPort("w2", 80);
    expect(reached.map((each) => each?.taskId)).toEqual([started[0] ?? "no task"]);
    await cluster.advance(60_000);
    expect([tasks("app"), (await skep("service ls --format {{.Replicas}}")).out]).toEqual([started, "1/1\n"]);
    expect((await skep("service inspect shop_app")).out.includes("paused")).toBe(false);
  }
});

test("an unhealthy task gets no connections while another is healthy", async () => {
  const app = (health: string) => `app: {image: a, scale: 2, ports: ['80:80'], labels: [skep.sim=health=${health}]}`;
  const { cluster, state, ok, skep, tasks } = await startProject(app("good"));
  await ok("up --wait");
  const old = tasks("app");
  state.lines = [app("bad")];
  await skep("stack deploy -d");
  await cluster.advance(20_000);
  const reached = new Wires(cluster.hosts, cluster.running("shop_app")).toPort("w1", 80);
  expect([tasks("app").length, reached.map((each) => old.includes(each?.taskId ?? ""))]).toEqual([2, [true]]);
});

test("stack deploy keeps the defaults, also for a new service, and fetches no newer build", async () => {
  const { state, ok, skep, tasks, allTasks } = await startProject("web: {image: a, ports: ['25:25']}");
  await ok("up --wait");
  const before = tasks("web");
  Object.assign(state, { build: "2", lines: [...state.lines, "seed: {image: b, command: 'true'}"] });
  expect(await skep("stack deploy")).toMatchObject({ exit: 0, err: "" });
  expect([tasks("web"), allTasks("seed").length]).toEqual([before, 1]);
  expect((await skep("service update -d --label-rm skep.stack.defaults shop_web")).err).toContain("loses Compose's");
});

test("stack deploy points to compose up when a service keeps exiting with 0", async () => {
  const { skep } = await startProject("seed: {image: a, command: 'true'}");
  expect(await skep("stack deploy --timeout 8s")).toMatchObject({
    exit: 1,
    err: expect.stringContaining("'skep compose -p shop up'"),
  });
});

test("a Compose project's directory gets a note at the first deploy, and no warning", async () => {
  const { skep } = await startProject("web: {image: a, volumes: ['./a:/a']}");
  expect((await skep("compose up -d")).err).toMatch(/^Bind-mounted data is stored on the server, in .+\/a\n$/);
  expect((await skep("compose up -d")).err).toBe("");
});

test("directories share one warning, and SELinux options need neither a warning nor an allowance", async () => {
  const { skep, deployerOf } = await startProject(
    "web: {image: a, volumes: ['./a:/a:Z', './b:/b:z'], security_opt: [label=disable]}",
  );
  expect(
    (
      await (
        await deployerOf("shop")
      )("service create --name shop_a -l com.docker.stack.namespace=shop --security-opt label=disable a")
    ).err,
  ).toContain("a security option");
  expect(await skep("stack deploy")).toMatchObject({
    exit: 0,
    err: expect.stringMatching(/^WARNING: the directories .*\n$/),
  });
});

test.each([true, false])(
  "an anonymous volume over the image's files is retained (from the start: %s)",
  async (isEarly) => {
    const { deploy, write, seen } = await startBlog();
    const app = { image: "filled:1", labels: ["skep.stack.anonymous=retain"] };
    await deploy(isEarly ? app : { ...app, labels: [] });
    await write("upload");
    for (const _ of [1, 2]) expect([(await deploy(app)).exit, seen().sort()]).toEqual([0, ["index", "upload"]]);
  },
);

// https://github.com/docker/compose/issues/11953, https://github.com/docker/compose/issues/7444
test("down renews an anonymous volume that hides the image's files, once, and deletes nothing", async () => {
  const { cluster, state, ok, skep, deployerOf } = await startProject("web: {image: 'a:1'}");
  const directoriesAt = await addImageVolumes(cluster, {
    "a:1": { "/www": ["v1"], "/db": [] },
    "a:2": { "/www": ["v2"], "/db": [] },
  });
  const filesAfter = async (...commands: readonly string[]) => {
    await ok(...commands);
    const directories = ["/www", "/db"].flatMap((path) => directoriesAt("shop_web", path));
    const seen = directories.map((directory) => [...directory.keys()].join());
    for (const directory of directories) directory.set("own", cluster.clock.now());
    await cluster.advance(20_000);
    return seen;
  };
  expect(await filesAfter("up --wait")).toEqual(["v1", ""]);
  state.lines = ["web: {image: 'a:2'}"];
  expect(await filesAfter("up --wait")).toEqual(["v1,own", "own"]);
  expect(await (await deployerOf("shop"))("compose down")).toMatchObject({ exit: 0 });
  expect(await filesAfter("up --wait")).toEqual(["v2", "own"]);
  expect([...cluster.store.table("volume").all()].flatMap(({ keptAt }) => keptAt?.releasedAt ?? [])).toEqual([]);
  expect(await filesAfter("up --wait --force-recreate")).toEqual(["v2,own", "own"]);
  const asides = (await skep("volume ls -q")).out.match(/.*skep-aside.*/g);
  expect(asides).toHaveLength(1);
  await ok("down -v");
  expect((await skep("volume ls -q")).out).toBe("");
});

test("the defaults survive down, and end with stack rm", async () => {
  const { ok, skep } = await startProject("web: {image: a, ports: ['25:25']}");
  const labels = async () => (await skep("service inspect shop_web")).out;
  await ok("up -d", "down");
  expect(await skep("stack deploy -d")).toMatchObject({ exit: 0, err: "" });
  expect(await labels()).toContain("skep.client-address");
  await skep("stack rm --detach=false shop");
  expect(await skep("stack deploy -d")).toMatchObject({ exit: 0 });
  expect(await labels()).not.toContain("skep.client-address");
});
