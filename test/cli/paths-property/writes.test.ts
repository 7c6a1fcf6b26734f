// A task's writes are neither replaced nor left behind without consent, and a restore says what it could not return.
import * as fs from "node:fs";
import { describe, expect, test, vi } from "vitest";
import { wallTime } from "../../../src/base/index.ts";
import { writeTree } from "../../support/project-files.ts";
import { service, start } from "./start.ts";

vi.setConfig({ testTimeout: 120_000 });

const snapshotOf = (out: string) => / as (\w+)/.exec(out)?.[1];

describe("--replace-changed", () => {
  const flag = "--replace-changed $PWD/www";

  /** The project has changed a file that the task has edited. */
  async function startInConflict(more = {}) {
    const services = { web: service(["./www:/www"], more) };
    const swarm = await start("laptop", { services }, { "www/settings": "1" });
    const edit = (text: string) => writeTree(swarm.onHost, { "www/settings": text });
    const after = async (line: string) => {
      await swarm.must(line);
      await swarm.cluster.advance(20_000);
      return fs.readFileSync(`${swarm.onHost}/www/settings`, "utf8");
    };
    await swarm.must("compose up -d");
    edit("task");
    swarm.save({ "www/settings": "2" });
    return { ...swarm, edit, after };
  }

  test.each([
    ["stack rollback --yes shop"],
    ["service rollback shop_web"],
    ["compose down", "stack rollback shop --to 2"],
  ])("is not applied again by %s", async (...lines) => {
    const { after, edit, save, problems } = await startInConflict();
    expect(await after(`compose up -d ${flag}`)).toBe("2");
    save({ "www/settings": "3" });
    expect(await after("compose up -d")).toBe("3");
    edit("later");
    for (const line of lines) expect(await after(line)).toBe("later");
    expect(problems()).toContain("did not get the project's version of $PWD/www/settings");
  });

  test("is not applied to the files of a later deploy", async () => {
    const { after, edit, save } = await startInConflict();
    expect(await after(`compose up -d ${flag}`)).toBe("2");
    edit("later");
    save({ "www/settings": "3" });
    expect(await after("compose up -d --skip-unsent")).toBe("later");
    expect(await after(`compose up -d ${flag}`)).toBe("3");
  });

  test("is undone by a restore, and can then be given again for the same files", async () => {
    const { must, after, join, textsAt } = await startInConflict();
    await must("backup init /mnt/backups");
    const restore = `backup restore $PWD/www --yes --snapshot ${snapshotOf(await must("backup run $PWD/www"))}`;
    for (let round = 0; round < 3; round++) {
      expect(await after(`compose up -d ${flag}`)).toBe("2");
      expect(await must(`compose up -d ${flag}`)).not.toContain("Updating");
      expect(await after(restore)).toBe("task");
      expect(await after("compose up -d --skip-unsent")).toBe("task");
    }
    await join("w2");
    await must("volume move $PWD/www w2");
    expect(textsAt("web /www")["/settings"]).toBe("task");
  });

  test("is not applied again by a running task, when another service's files are rolled back", async () => {
    const { after, edit, must, save, cluster, onHost } = await startInConflict();
    await after(`compose up -d ${flag}`);
    save({ "www/settings": "3" });
    const file = { name: "shop", services: { web: service(["./www:/www"]), other: service(["./www:/www"]) } };
    save({ "compose.yaml": JSON.stringify(file) });
    await must("compose up -d other");
    edit("later");
    await must("stack rollback --yes shop");
    await cluster.advance(20_000);
    expect(fs.readFileSync(`${onHost}/www/settings`, "utf8")).toBe("later");
  });

  test.each([
    [["compose stop", `compose create ${flag}`, "compose start"]],
    [["compose down", `compose up -d ${flag}`]],
    [[`stack deploy -c $PWD/compose.yaml ${flag} shop`]],
  ])("applies at the first start of %j", async (lines) => {
    const { after } = await startInConflict();
    const texts = [];
    for (const line of lines) texts.push(await after(line));
    expect(texts).toEqual([...lines.slice(1).map(() => "task"), "2"]);
  });

  test("applies on every node of a global service", async () => {
    const { must, join, realOn, checkout, cluster } = await startInConflict({ deploy: { mode: "global" } });
    await join("w2");
    const files = ["w1", "w2"].map((name) => `${realOn(name)(checkout)}/www/settings`);
    await cluster.eventually("w2 has the file", () => files.every(fs.existsSync));
    for (const file of files) fs.writeFileSync(file, "task");
    await must(`compose up -d --wait ${flag}`);
    expect(files.map((file) => fs.readFileSync(file, "utf8"))).toEqual(["2", "2"]);
    expect(cluster.store.table("project").get("shop")?.consents).toEqual([]);
  });
});

/** A checkout on the server, whose task has its database in ./config. */
async function startWithConfig({ target = "/config", labels = {}, isWritten = true } = {}) {
  const services = { web: service([`./config:${target}`], { deploy: { labels } }) };
  const swarm = await start("server", { services }, { "config/app.yml": "1" });
  const files = swarm.cluster.host("w1").files ?? expect.unreachable();
  const measure = files.measure.bind(files);
  if (!isWritten)
    files.measure = async (...call) => {
      const usage = await measure(...call);
      return usage && { ...usage, lastChange: wallTime(1), lastWrite: wallTime(1) };
    };
  await swarm.must("compose up -d");
  writeTree(swarm.onHost, { "config/app.db": "rows" });
  return { ...swarm, target };
}

test.each([
  [true, ["/config"]],
  [false, []],
])("the first backup straight after 'backup init' knows whether ./config is written: %s", async (isWritten, homed) => {
  const { must, homes } = await startWithConfig({ isWritten });
  await must("backup init /mnt/backups");
  await must("backup update --checkouts on");
  await must("backup run");
  expect(homes()).toEqual(homed);
});

describe("a clone on a second node", () => {
  const drain = "node update --availability drain w1";

  async function startCloned({ setup = [] as readonly string[], ...options } = {}) {
    const swarm = await startWithConfig(options);
    for (const line of setup) await swarm.must(line);
    await swarm.cluster.advance(70_000);
    await swarm.join("w2");
    writeTree(swarm.realOn("w2")(swarm.checkout), { "config/app.yml": "1" });
    const seesData = async () => {
      await swarm.cluster.advance(70_000);
      return Object.keys(swarm.textsAt(`web ${swarm.target}`)).filter((name) => name.startsWith("/app."));
    };
    return { ...swarm, seesData };
  }
  const backups = ["backup init /mnt/backups", "backup update --checkouts on"];

  test.each([
    ["backups", { setup: backups }],
    ["no backups", {}],
    ["backups that were turned off", { setup: [...backups, "backup off --yes"] }],
    ["a path for settings", { setup: backups, target: "/etc/nginx/conf.d" }],
  ])("leaves the task with its data with %s", async (_, options) => {
    const { must, seesData, homes } = await startCloned(options);
    expect(await must(drain)).toContain("--move-directories");
    expect([await seesData(), homes()]).toEqual([["/app.db", "/app.yml"], ["/config"]]);
  });

  test("gets no task while the node with the writes is down", async () => {
    const { cluster, seesData } = await startCloned({});
    await seesData();
    cluster.host("w1").powerOff();
    await cluster.advance(120_000);
    expect(cluster.host("w2").engine.containers).toEqual([]);
  });

  test.each([
    ["skep.data=prefer is set", { setup: backups, labels: { "skep.data": "prefer" } }],
    ["nothing is written", { setup: backups, isWritten: false }],
  ])("takes the task without a warning if %s", async (_, options) => {
    const { must, seesData, problems } = await startCloned(options);
    expect(await must(drain)).not.toContain("WARNING");
    expect(await seesData()).toEqual(["/app.yml"]);
    expect(problems()).not.toContain("runs without");
  });
});

test("replicas keep the files of their own clones, one of which a single home would hide", async () => {
  const fileWith = (replicas: number, labels = {}) => ({
    name: "shop",
    services: { web: service(["./up:/up"], { deploy: { replicas, labels } }) },
  });
  const { must, save, join, realOn, checkout, cluster, homes, problems } = await start("server", fileWith(2), {
    "up/logo": "1",
  });
  await join("w2");
  writeTree(realOn("w2")(checkout), { "up/logo": "1" });
  await must("compose up -d");
  const nodes = ["w1", "w2"];
  for (const name of nodes) writeTree(realOn(name)(checkout), { [`up/from-${name}`]: "upload" });
  const uploadsInUse = async () => {
    await cluster.advance(130_000);
    const used = nodes.filter((name) =>
      cluster.host(name).engine.containers.some(({ phase }) => phase.kind === "running"),
    );
    return used
      .flatMap((name) => fs.readdirSync(`${realOn(name)(checkout)}/up`))
      .filter((file) => file.startsWith("from-"));
  };
  expect([await uploadsInUse(), homes()]).toEqual([["from-w1", "from-w2"], []]);
  // This label is the rule "one home for each writable path", for one service.
  save({ "compose.yaml": JSON.stringify(fileWith(2, { "skep.data": "pin" })) });
  await must("compose up -d");
  expect([await uploadsInUse(), homes()]).toEqual([[expect.stringMatching(/^from-/)], ["/up"]]);
  expect(problems()).toContain("their own copies");
});

test("a restart moves a service once to the clone that has its deleted directory, while the one with data waits", async () => {
  const services = { web: service(["./up:/up", "./conf:/conf:ro"]), db: service(["./conf:/conf:ro"]) };
  const { must, skep, join, realOn, checkout, cluster, problems } = await start(
    "server",
    { services },
    { "conf/a": "1" },
  );
  await must("compose up -d");
  await join("w2");
  writeTree(realOn("w2")(checkout), { "conf/a": "1" });
  fs.rmSync(`${checkout}/conf`, { recursive: true });
  // The scheduler asks the nodes again only after a while.
  await cluster.advance(70_000);
  await skep("compose restart");
  await cluster.advance(70_000);
  expect(cluster.host("w2").engine.containers).toHaveLength(1);
  expect(cluster.store.table("task").size).toBe(4);
  expect(problems()).toContain("directory $PWD/conf had content on w1");
});

test("two services of a group whose directories are on different nodes settle there", async () => {
  const services = { web: service(["./conf:/conf:ro"]), db: service(["./www:/www:ro"]) };
  const swarm = await start("server", { services }, { "conf/a": "1", "www/a": "1" });
  const { must, skep, join, realOn, checkout, cluster } = swarm;
  await must("compose up -d");
  await join("w2");
  writeTree(realOn("w2")(checkout), { "www/a": "1" });
  fs.rmSync(`${checkout}/www`, { recursive: true });
  await cluster.advance(70_000);
  await skep("compose restart db");
  await cluster.advance(70_000);
  const tasks = () => [...cluster.store.table("task").all()].map(({ id }) => id);
  const settled = tasks();
  await cluster.advance(300_000);
  expect([tasks(), Object.keys(swarm.seen()).sort()]).toEqual([settled, ["db /www", "web /conf"]]);
});

test("a directory that got its home after the last backup of the files returns from its own backup", async () => {
  const swarm = await start("server", {}, { "up/logo": "1", "site/index": "1" });
  const { must, cluster } = swarm;
  const fileWith = (volumes: readonly string[]) =>
    JSON.stringify({ name: "shop", services: { web: service(volumes) } });
  swarm.save({ "compose.yaml": fileWith(["./up:/up:ro", "./site:/www:ro"]) });
  await must("compose up -d");
  await must("backup init /mnt/backups");
  await must("backup update --checkouts on");
  await must("backup run");
  swarm.save({ "compose.yaml": fileWith(["./up:/up", "./site:/www:ro"]) });
  await must("compose up -d");
  writeTree(swarm.onHost, { "up/logo": "2" });
  await cluster.advance(10_000);
  await must("backup run $PWD/up");
  await swarm.loseHosts();
  await swarm.join("w2");
  await must("backup restore --all --yes");
  await cluster.advance(30_000);
  expect([swarm.textsAt("web /up")["/logo"], swarm.textsAt("web /www")["/index"]]).toEqual(["2", "1"]);
});

test.each([
  [["a", "b"], "1"],
  [["a"], "2"],
])(
  "after an older snapshot has filled %j, a plain restore of project files returns version %s",
  async (paths, text) => {
    const file = { name: "shop", services: { web: service(["./a:/a:ro", "./b:/b:ro"]) } };
    const { must, save, checkout } = await start("server", file, { "a/1": "1", "b/1": "1" });
    await must("compose up -d");
    await must("backup init /mnt/backups");
    const older = snapshotOf(await must("backup run @files:shop"));
    save({ "a/1": "2", "b/1": "2" });
    await must("backup run @files:shop");
    for (const path of paths) fs.rmSync(`${checkout}/${path}`, { recursive: true });
    await must(`backup restore @files:shop --snapshot ${older}`);
    fs.rmSync(`${checkout}/b`, { recursive: true });
    await must("backup restore @files:shop");
    expect(fs.readFileSync(`${checkout}/b/1`, "utf8")).toBe(text);
  },
);

test("an older snapshot returns a path that no service mounts any more", async () => {
  const fileWith = (volumes: readonly string[]) => ({ name: "shop", services: { web: service(volumes) } });
  const { must, save, checkout } = await start("server", fileWith(["./a:/a:ro", "./b:/b:ro"]), {
    "a/1": "1",
    "b/1": "1",
  });
  await must("compose up -d");
  await must("backup init /mnt/backups");
  await must("backup update --checkouts on");
  const older = snapshotOf(await must("backup run @files:shop"));
  save({ "compose.yaml": JSON.stringify(fileWith(["./b:/b:ro"])) });
  await must("compose up -d");
  fs.rmSync(`${checkout}/a`, { recursive: true });
  await must("backup run @files:shop");
  await must(`backup restore @files:shop --snapshot ${older}`);
  expect(fs.readFileSync(`${checkout}/a/1`, "utf8")).toBe("1");
});

test.each([
  [{}, ["WARNING: $PWD/www/media: not saved, because it is on another file system"]],
  [{ "skep.backup.unsaved": "/www/media" }, []],
])("a nested file system with the labels %j gets the warnings %j", async (labels, warnings) => {
  const services = { web: service(["./www:/www:ro"], { deploy: { labels } }) };
  const { must, cluster } = await start("server", { services }, { "www/index": "1" });
  const checkouts = cluster.host("w1").volumeFiles?.checkouts ?? expect.unreachable();
  const survey = checkouts.survey.bind(checkouts);
  checkouts.survey = async (...call) => ({ ...(await survey(...call)), foreign: [{ name: "media", isEmpty: false }] });
  await must("compose up -d");
  await must("backup init /mnt/backups");
  await must("backup update --checkouts on");
  expect((await must("backup run")).match(/WARNING.*file system/g) ?? []).toEqual(warnings);
  expect((await must("backup ls")).includes("$PWD/www/media")).toBe(warnings.length > 0);
});

test.each([
  ["app:2", "its service's image has changed since the last backup", ["run --accept", "restore"]],
  ["app:1", "as when a database starts empty", ["restore", "run --accept"]],
])("files that were all replaced under the image %s are reported with: %s", async (image, cause, order) => {
  const fileWith = (more: object) => ({ name: "shop", services: { web: service(["./html:/html"], more) } });
  const { must, skep, save, cluster } = await start("laptop", fileWith({}), {});
  const ages = { all: 300, older: 300 };
  const host = cluster.host("w1");
  Object.assign(host.volumeFiles ?? {}, { ages: async () => ({ ...ages }) });
  host.killDaemon();
  host.startDaemon();
  await cluster.advance(5_000);
  await must("compose up -d");
  await must("backup init /mnt/backups");
  await must("backup run");
  save({ "compose.yaml": JSON.stringify(fileWith({ image })) });
  await must("compose up -d");
  ages.older = 0;
  expect((await skep("backup run")).exit).toBe(1);
  for (const line of ["backup run", "backup ls", "service explain shop_web"]) {
    const { out } = await skep(line);
    expect(out).toContain(`its files were all replaced, ${image === "app:2" ? "and " : ""}${cause}`);
    expect(out.match(/(?<='skep backup )(run --accept|restore)/g)).toEqual(order);
  }
});

test.each([
  [1_000, false],
  [1_001, true],
])("a plan for %i mounted paths warns that the record is full: %s", async (count, warns) => {
  const volumes = Array.from({ length: count }, (_, at) => `/srv/${at}:/m${at}`);
  const services = Object.fromEntries(
    [0, 1, 2, 3, 4, 5].map((at) => [`s${at}`, service(volumes.slice(200 * at, 200 * at + 200))]),
  );
  const { skep } = await start("laptop", { services }, {});
  expect((await skep("compose --dry-run up -d s5")).out.includes("a project's record holds 1000")).toBe(warns);
});
