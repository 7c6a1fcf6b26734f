// What the commands that start a project do about migrations, earlier crashes, and services that they cannot bring up.
import { describe, expect, test } from "vitest";
import { startProjectOn } from "./support.ts";

const web = (version: number, step: string, more = "") =>
  `web: {image: "web:${version}", pre_start: [{command: "${step}"}]${more}}`;
const db = "db: {image: db}";

async function start(...lines: readonly string[]) {
  const project = await startProjectOn({ hosts: 1 }, ...lines);
  const { cluster, skep, state, allTasks } = project;
  return {
    ...project,
    /** Runs commands whose result does not matter, and lets each release end. */
    run: async (...commands: readonly string[]) => {
      for (const command of commands) await skep(command).then(() => cluster.advance(7_000));
    },
    edit: (...edited: readonly string[]) => void (state.lines = edited),
    versions: () => cluster.running("shop_web").map(({ image }) => image.split("@")[0]),
    steps: () => allTasks("web-pre-start-1"),
  };
}

const starts = ["compose start", "compose start web", "compose -p shop start", "compose restart", "stack start shop"];

test("a start ends the stop of a completed step, and does not run it again", async () => {
  const { run, skep, steps } = await start(web(1, "true"));
  await run("compose up -d");
  const before = steps();
  for (const line of starts) {
    await run("compose stop");
    expect(await skep(line)).toMatchObject({ exit: 0, err: "", out: expect.stringContaining("shop_web-pre-start-1") });
  }
  expect(steps()).toEqual(before);
});

describe("after a failed step", () => {
  test("every start brings back the old release, and runs no step", async () => {
    const { run, edit, skep, versions, steps } = await start(db, web(1, "true"));
    await run("compose up -d");
    edit(db, web(2, "false"));
    await run("compose up -d");
    const before = steps();
    for (const line of [...starts, "stack start --detach shop", "stack rollback --yes shop", "compose start"]) {
      await run("compose stop");
      const { exit, err } = await skep(line);
      await run("stack ls");
      if (line.includes("rollback")) continue;
      expect({ line, exit, versions: versions(), steps: steps() }, err).toEqual({
        line,
        exit: 0,
        versions: ["web:1"],
        steps: before,
      });
      expect(err).toContain("shop_web-pre-start-1 is skipped");
    }
    edit(db, web(3, "true"));
    expect(await skep("compose up -d --auto 1")).toMatchObject({ exit: 0 });
    expect(versions()).toEqual(["web:3"]);
    await run("compose up --wait --auto 2");
    await run("compose -p shop stop web-pre-start-1");
    expect((await skep("compose up -d --auto 3")).err).toContain("someone stopped shop_web-pre-start-1");
  });

  test("a service that never existed fails every start, and the others start", async () => {
    const { run, skep, tasks } = await start(db, web(1, "false"));
    await run("compose up -d");
    for (const line of [...starts, "stack restart shop"]) {
      if (line !== "stack restart shop") await run("compose stop");
      const { exit, err } = await skep(line);
      expect([line, exit, err]).toEqual([line, 1, expect.stringContaining("shop_web has no container, because")]);
      expect(tasks("db")).toHaveLength(line.endsWith("web") ? 0 : 1);
    }
  });

  test("a job that the old release does not need is skipped too, unless it is named", async () => {
    const lines = (version: number, command: string) => [
      `migrate: {image: "web:${version}", command: "${command}"}`,
      `web: {image: "web:${version}", depends_on: {migrate: {condition: service_completed_successfully}}}`,
    ];
    const { run, edit, skep, versions } = await start(...lines(1, "true"));
    await run("compose up -d");
    edit(...lines(2, "false"));
    await run("compose up -d");
    for (const line of ["compose start", "stack start shop"]) {
      await run("compose stop");
      expect([(await skep(line)).exit, versions()]).toEqual([0, ["web:1"]]);
    }
    expect((await skep("compose start migrate web")).out).toContain("Starting service shop_migrate");
  });
});

describe("a job", () => {
  const release = (version: number, command = "true", key = "web") => [
    `migrate: {image: "web:${version}", command: "${command}", restart: "no"}`,
    `${key}: {image: "web:${version}", depends_on: {migrate: {condition: service_completed_successfully}}}`,
  ];
  const skipped = "WARNING: shop_migrate is skipped, because it belongs to a release that is not in effect\n";

  /** How many tasks of the job each command adds, and what it warns of. */
  async function runsOf({ run, skep, allTasks }: Awaited<ReturnType<typeof start>>, ...lines: readonly string[]) {
    const found = [];
    for (const line of lines) {
      const before = allTasks("migrate");
      const { exit, err } = await skep(line);
      await run("stack ls");
      found.push([exit, allTasks("migrate").filter((id) => !before.includes(id)).length, err]);
    }
    return found;
  }

  test.each([
    ["has failed beside the old release", release(2, "false"), []],
    ["has completed in a release that is rolled back", release(2), ["stack rollback --yes shop"]],
    ["has completed before a service that is rolled back", release(2), ["service rollback shop_web"]],
  ])("that %s runs at no start", async (_, lines, commands) => {
    const project = await start(...release(1));
    await project.run("compose up -d");
    project.edit(...lines);
    await project.run("compose up -d", ...commands);
    const whole = ["compose start", "compose -p shop start --wait", "compose restart", "compose start web"];
    expect(await runsOf(project, ...whole)).toEqual(whole.map(() => [0, 0, skipped]));
    await project.run("compose stop");
    expect([await runsOf(project, "compose start"), project.versions()]).toEqual([[[0, 0, skipped]], ["web:1"]]);
  });

  // https://github.com/docker/compose/issues/9260
  test("runs once at each start again when a deploy has brought its release into effect", async () => {
    const project = await start("db: {image: db}", ...release(1));
    await project.run("compose up -d");
    project.edit("db: {image: db:2}", release(2)[0] ?? "", release(1)[1] ?? "");
    await project.run("compose up -d", "stack rollback --yes shop");
    expect(await runsOf(project, "compose start", "compose up -d", "compose start")).toEqual([
      [0, 0, skipped],
      [0, 1, ""],
      [0, 1, ""],
    ]);
  });

  test("runs again at a start when a manual change has returned its service to the same release", async () => {
    const project = await start(...release(1));
    await project.run("compose up -d");
    project.edit(...release(2));
    await project.run("compose up -d", "stack rollback --yes shop", "service rollback shop_web", "compose up -d");
    expect([await runsOf(project, "compose start"), project.versions()]).toEqual([[[0, 1, ""]], ["web:2"]]);
    project.edit(...release(2), "db: {image: db}");
    await project.run("compose up -d");
    expect(await runsOf(project, "compose start")).toEqual([[0, 1, ""]]);
  });

  test("that nothing waits for runs at no start after its release is rolled back", async () => {
    const lines = (n: number) => [
      `web: {image: "web:${n}"}`,
      `migrate: {image: "web:${n}", command: "true", restart: "no"}`,
    ];
    const project = await start(...lines(1));
    await project.run("compose up --wait");
    project.edit(...lines(2));
    await project.run("compose up --wait", "stack rollback --yes shop");
    expect(await runsOf(project, "compose start")).toEqual([[0, 0, skipped]]);
  });

  // https://github.com/docker/compose/issues/12098
  test("that has failed leaves a service absent, which a start names", async () => {
    const absent = (key: string) =>
      `WARNING: shop_${key} does not exist, because shop_migrate did not complete in its deploy: 'skep compose -p shop up -d' creates it\n`;
    const first = await start(...release(1, "false"));
    await first.run("compose up -d");
    expect(await runsOf(first, "compose start", "compose -p shop start")).toEqual([
      [0, 1, absent("web")],
      [0, 1, absent("web")],
    ]);
    const later = await start("db: {image: db}");
    await later.run("compose up -d");
    later.edit("db: {image: db:2}", ...release(2, "false", "api"));
    await later.run("compose up -d");
    expect(await runsOf(later, "compose start")).toEqual([[0, 0, skipped + absent("api")]]);
  });
});

test("a start of a project that was deployed in part warns of nothing", async () => {
  const { run, skep } = await start(db, "web: {image: web}");
  await run("compose up -d db", "compose stop");
  expect(await skep("compose start")).toMatchObject({ exit: 0, err: "" });
});

test("a start keeps the pause of an update that has not reached every replica", async () => {
  const lines = (n: number, sim: string) =>
    `web: {image: "web:${n}", labels: {skep.sim: "${sim}"}, scale: 2, deploy: {update_config: {delay: 20s}}}`;
  const { run, edit, skep, versions } = await start(lines(1, ""));
  await run("compose up --wait");
  edit(lines(2, "exit=1@1s"));
  await run("compose up --wait", "compose stop", "compose start");
  expect((await skep("service inspect -f {{.UpdateStatus.State}} shop_web")).out).toBe("paused\n");
  expect(versions()).toContain("web:1");
});

test("a start names a paused service, and does not wait for it after a rollback", async () => {
  const { run, edit, skep } = await start("web: {image: web:1}");
  await run("compose up -d");
  edit("web: {image: web:2}");
  await run("compose up -d", "stack rollback --yes shop", "compose pause");
  expect(await skep("compose start")).toMatchObject({ exit: 0, err: expect.stringContaining("unpause web") });
});

test("a start still reports a task of its own that crashes", async () => {
  const { run, skep } = await start('web: {image: web, labels: {skep.sim: "exit=3@1s"}}');
  await run("compose up -d", "compose restart", "compose stop");
  expect(await skep("compose start --wait")).toMatchObject({ exit: 1, err: expect.stringContaining("exit (3)") });
});

test("a rollback does not wait for the sidecar of a stopped owner, which a later start brings up", async () => {
  const lines = (n: number) => ["vpn: {image: vpn}", `web: {image: "web:${n}", network_mode: "service:vpn"}`];
  const { run, edit, skep, versions, cluster } = await start(...lines(1));
  await run("compose up -d");
  edit(...lines(2));
  await run("compose up -d", "compose stop vpn");
  expect(await skep("stack rollback --yes shop")).toMatchObject({
    exit: 0,
    out: expect.stringContaining("stays stopped"),
  });
  expect(await skep("compose restart web")).toMatchObject({
    exit: 1,
    err: expect.stringContaining("sidecar of shop_vpn"),
  });
  await cluster.advance(15 * 60_000);
  expect([(await skep("compose start --wait")).exit, versions()]).toEqual([0, ["web:1"]]);
});

// https://github.com/docker-archive/compose-cli/issues/993, https://github.com/docker/compose/issues/6637
test("down removes paused and stopped services, and a stopped orphan", async () => {
  const { run, edit, skep, services } = await start(db, "web: {image: web}", "old: {image: old}");
  await run("compose up -d", "compose stop old db", "compose pause web");
  edit(db, "web: {image: web}");
  expect([(await skep("compose down --remove-orphans")).exit, services()]).toEqual([0, []]);
});

describe("after create", () => {
  test("no start lets a service past its failing step, and each one retries the step", async () => {
    const { run, skep, versions, steps, tasks } = await start(db, web(1, "false"));
    await run("compose create");
    for (const line of starts) {
      const before = steps();
      expect([line, (await skep(line)).exit]).toEqual([line, 1]);
      await run("stack ls");
      expect([line, versions(), steps().filter((id) => !before.includes(id)).length]).toEqual([line, [], 1]);
    }
    expect(tasks("db")).toHaveLength(1);
  });

  test("a rollback drops the step of the created release", async () => {
    const { run, edit, skep, versions, steps } = await start(web(1, "true"));
    await run("compose up -d");
    const before = steps();
    edit(web(2, "true"));
    await run("compose create", "stack rollback --yes shop");
    expect([(await skep("compose start")).exit, versions(), steps()]).toEqual([0, ["web:1"], before]);
  });

  test("a service does not start without its step, if a failed deploy has replaced that", async () => {
    const { run, edit, skep, versions } = await start(web(1, "true"));
    await run("compose create");
    edit(web(2, "false"));
    await run("compose up -d");
    expect([(await skep("compose start")).exit, versions()]).toEqual([1, []]);
  });
});

test.each([
  ["exit=0@1s", "", ""],
  ["exit=1@1s", ', restart: "no"', ""],
  ["exit=1@1s", ', restart: "no"', "mode: global, "],
  ["exit=1@1s", ", restart: always", ""],
])("an update that is rolled back after %s%s %sfails the deploy", async (end, restart, mode) => {
  const release = (version: number, sim: string) =>
    `web: {image: "web:${version}", labels: {skep.sim: "${sim}"}${restart}, deploy: {${mode}update_config: {failure_action: rollback}}}`;
  const { run, edit, skep, versions } = await start(release(1, ""));
  await run("compose up --wait");
  edit(release(2, end));
  const { exit, out, err } = await skep("compose up --wait");
  expect([exit, out + err]).toEqual([1, expect.stringContaining("was rolled back")]);
  expect(new Set(versions())).toEqual(new Set(["web:1"]));
});
