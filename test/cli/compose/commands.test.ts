// `skep compose` on a cluster in memory. test/e2e/clients compares it with Docker Compose.
import { describe, expect, test } from "vitest";
import { SwarmError } from "../../../src/base/index.ts";
import { specOf } from "../../../src/store/index.ts";
import { startProject } from "./support.ts";

const db = "db: {image: db}";
const web = "web: {image: app, depends_on: [db]}";
const tool = "tool: {image: app, profiles: [tools]}";
const seed = "seed: {image: app, command: echo seeded}";
const awaitsSeed = "web: {image: app, depends_on: {seed: {condition: service_completed_successfully}}}";

describe("up", () => {
  // https://github.com/containerd/nerdctl/issues/4547
  test("starts a service with its dependencies, and leaves running ones alone", async () => {
    const { ok, services, tasks } = await startProject(db, web, tool, "cache: {image: cache}");
    await ok("up -d db");
    const before = tasks("db");
    await ok("up -d web", "up -d --force-recreate web");
    expect([services(), tasks("db"), before.length]).toEqual([["db", "web"], before, 1]);
    await ok("up -d --force-recreate");
    expect(tasks("db")).not.toEqual(before);
  });

  // https://github.com/docker/compose/pull/11204
  test("--remove-orphans spares unnamed services and inactive profiles", async () => {
    const { ok, skep, services, state } = await startProject(db, web, tool, "old: {image: a}");
    await ok("up -d", "up -d tool");
    state.lines = [db, web, tool];
    expect((await skep("compose up -d db")).err).toBe(
      "WARNING: the service shop_old is not in the Compose file: use --remove-orphans to remove it\n",
    );
    await ok("up -d --remove-orphans db");
    expect(services()).toEqual(["db", "tool", "web"]);
    expect(await ok("stop")).toBe("Stopping service shop_web\nStopping service shop_db\n");
  });

  test("neither a renamed service of an older stack nor a pre_start step is an orphan", async () => {
    const { ok, skep, services, allTasks } = await startProject(
      db,
      "app.v1: {image: app, pre_start: [{command: 'true'}]}",
    );
    await skep("stack deploy");
    const steps = allTasks("app-v1-pre-start-1");
    await ok("up -d --remove-orphans db");
    expect((await skep("compose run --remove-orphans app.v1 sh")).err).toContain("did not start the command");
    expect([services(), allTasks("app-v1-pre-start-1")]).toEqual([["app-v1", "app-v1-pre-start-1", "db"], steps]);
    await ok("down");
    expect(services()).toEqual([]);
  });

  test.each([
    ["y", ["web"]],
    ["n", []],
  ])("asks on a terminal, and follows the answer %s", async (stdin, created) => {
    const { skep, services } = await startProject("web: {image: app, domainname: shop.test}");
    const { err } = await skep("compose up -d", { stdin, isInteractive: true });
    expect([err, services()]).toEqual([expect.stringContaining("Start it anyway? [y/N]"), created]);
  });

  test.each([
    ["--scale db=2", "db: {image: db, scale: 3}"],
    ["--scale db=2", "db: {image: db, deploy: {replicas: 1}}"],
  ])("%s overrides %s", async (flag, line) => {
    const { ok, tasks } = await startProject(line);
    await ok(`up -d ${flag}`);
    expect(tasks("db")).toHaveLength(2);
  });

  // https://github.com/docker/compose/issues/9093
  test("--scale with --no-recreate adds replicas, and replaces none", async () => {
    const { ok, tasks, state } = await startProject(db);
    await ok("up -d");
    const [first] = tasks("db");
    state.lines = ["db: {image: other}"];
    await ok("up -d --scale db=3 --no-recreate");
    expect(tasks("db")).toHaveLength(3);
    expect(tasks("db")).toContain(first);
  });

  // https://github.com/docker/compose/issues/10596, https://github.com/docker/compose/issues/9273
  test.each([db, awaitsSeed])("runs a finished service once per command, beside %s", async (other) => {
    const { ok, allTasks, cluster } = await startProject(seed, other);
    const seen = new Set<string>();
    const counts: number[] = [];
    for (const command of ["up --wait", "up -d", "start", "restart", "stop", "up -d", "stop", "start"]) {
      await ok(command);
      await cluster.advance(20_000);
      for (const id of allTasks("seed")) seen.add(id);
      counts.push(seen.size);
    }
    expect(counts).toEqual([1, 2, 3, 4, 4, 5, 5, 6]);
  });

  test("-d does not wait for health, and --wait does", async () => {
    const { skep, ok, cluster } = await startProject("db: {image: db, healthcheck: {test: 'false', interval: 30s}}");
    const startMs = cluster.clock.now();
    await ok("up -d");
    expect(cluster.clock.now() - startMs).toBeLessThan(5_000);
    expect(await ok("ps --format {{.Health}}")).toBe("starting\n");
    expect((await skep("compose up --wait")).exit).toBe(1);
    expect(await ok("ps --format {{.Health}}")).toBe("unhealthy\n");
  });

  test("the health of an image's own check is shown", async () => {
    const { ok } = await startProject("db: {image: db, labels: {skep.sim: health=good}}");
    await ok("up --wait");
    const shown = async () => [
      await ok("ps --format {{.Health}}"),
      (await ok("events --since 1h --until 0s")).includes("health_status: healthy"),
    ];
    expect(await shown()).toEqual(["healthy\n", true]);
  });

  test("-d waits for the container of a new replica beside an unhealthy one", async () => {
    const { ok, tasks, cluster } = await startProject("db: {image: db, labels: {skep.sim: start=3s health=bad}}");
    await ok("up -d");
    await cluster.advance(10_000);
    await ok("up -d --scale db=2");
    expect(tasks("db")).toHaveLength(2);
  });

  test("-d names a service that has crashed, and fails if another one needs it", async () => {
    const { skep, ok, state, cluster } = await startProject("seed: {image: app, command: 'false'}");
    expect(await ok("up -d")).toMatch(/failing services:\n {2}shop_seed: .*non-zero exit \(1\)/);
    await cluster.advance(10_000);
    state.lines = [...state.lines, awaitsSeed];
    expect((await skep("compose up -d")).exit).toBe(1);
  });

  test("follows the logs until all services exit, and Ctrl-C only detaches", async () => {
    const { skep, ok, state, tasks } = await startProject(seed);
    expect(await ok("up")).toContain("seed-1  | seeded\n");
    state.lines = [seed, db];
    expect(await skep("compose up", { interruptAtMs: 60_000 })).toMatchObject({
      exit: 130,
      err: expect.stringContaining("Detached"),
    });
    expect(tasks("db")).toHaveLength(1);
  });

  test("makes releases that can be rolled back, and follows --auto", async () => {
    const { skep, ok, state, cluster } = await startProject(db, web);
    await ok("up -d --auto 2");
    await cluster.advance(20_000);
    state.lines = [db, web.replace("app", "next")];
    expect(await ok("up -d --auto 1")).toMatch(/^Skipped/);
    await ok("up --wait --no-deps web");
    await cluster.advance(20_000);
    expect((await skep("stack history --format {{.Result}} shop")).out).toBe("converged\nconverged\n");
    expect((await skep("stack rollback --yes shop")).exit).toBe(0);
    expect(await ok("ps --format {{.Image}}")).toBe("db\napp\n");
  });

  test("lists the changes to an older stack first, and stack deploy then changes nothing", async () => {
    const { skep, ok, tasks, state } = await startProject(db);
    await skep("stack deploy");
    state.lines = ["db: {image: db, environment: {PASSWORD: hush}}"];
    const out = await ok("up --wait");
    expect(out).toMatch(/Compose's.*update service shop_db.*on-failure.*Updating service/s);
    expect(out).not.toContain("hush");
    const before = tasks("db");
    expect((await skep("stack deploy")).out).toContain("shop_db is up to date");
    expect(tasks("db")).toEqual(before);
  });

  test("stops before it creates a service with an unsupported key, and remembers the answer", async () => {
    const { skep, ok, services } = await startProject(db, "web: {image: app, domainname: shop.test}");
    expect(await skep("compose up -d")).toMatchObject({
      exit: 1,
      err: expect.stringMatching(/services.web.domainname.*--ignore-unsupported/s),
    });
    expect(services()).toEqual([]);
    await ok("up -d db", "up -d --ignore-unsupported", "down", "up -d");
  });
});

describe("a tag with a newer build", () => {
  // https://github.com/containers/podman-compose/issues/466, https://github.com/containers/podman-compose/issues/850
  test.each([
    ["up -d --force-recreate", "1"],
    ["pull, restart", "1"],
    ["down, up -d", "1"],
    ["rm -fs, up -d", "1"],
    ["pull, create, start", "2"],
    ["pull, up -d", "2"],
    ["pull, down, up -d", "2"],
    ["down, pull, up -d", "2"],
    ["down, up -d --pull always", "2"],
    ["down --rmi all, up -d", "2"],
  ])("after '%s', the service runs build %s", async (commands, build) => {
    const { ok, state, buildOf } = await startProject(db);
    await ok("up -d");
    state.build = "2";
    await ok(...commands.split(", "));
    expect(buildOf("db")).toBe(build);
  });

  test("an old pull does not undo a later deploy, and a new service gets the build of its siblings", async () => {
    const { ok, skep, state, buildOf } = await startProject(db);
    await ok("up -d", "pull");
    state.build = "2";
    await skep("stack deploy --resolve-image always");
    Object.assign(state, { build: "3", lines: [db, "copy: {image: db}"] });
    await ok("up -d");
    expect([buildOf("db"), buildOf("copy")]).toEqual(["2", "2"]);
  });

  test("run uses the pulled build before up, and leaves the service alone", async () => {
    const { ok, skep, state, buildOf, cluster, tasks } = await startProject(db, web);
    // A simulated node cannot attach, so the run ends once its task is ready.
    const run = async () => {
      const images = new Set<string | undefined>();
      const look = (): void => {
        for (const each of cluster.store.table("service").all())
          if (each.oneOffOf) images.add(specOf(cluster.store, each).task?.container?.image.at(-1));
        timer = cluster.clock.after(50, look);
      };
      let timer = cluster.clock.after(0, look);
      const { out, err } = await skep("compose run --rm web migrate");
      timer.cancel();
      expect([out, images.size], err).toEqual(["", 1]);
      return [...images].join();
    };
    expect([await run(), tasks("db").length, tasks("web")]).toEqual(["1", 1, []]);
    await ok("up -d");
    state.build = "2";
    await ok("pull web");
    expect([await run(), buildOf("web"), buildOf("db")]).toEqual(["2", "1", "1"]);
    await ok("stop");
    expect([await run(), tasks("db").length, tasks("web")]).toEqual(["2", 1, []]);
  });
});

describe("create", () => {
  test("starts nothing, and its release converges only after the start", async () => {
    const { ok, skep, cluster, allTasks } = await startProject(db, seed, awaitsSeed);
    const results = async () => {
      await cluster.advance(20_000);
      return (await skep("stack history --format {{.Result}} shop")).out;
    };
    expect(await ok("create", "ps -a --format {{.Name}}:{{.State}} db")).toBe("shop-db-1:created\n");
    expect([await results(), await ok("ps --services"), cluster.store.table("task").size]).toEqual([
      "deploying\n",
      "",
      0,
    ]);
    expect(await ok("start db", "ps --services")).toBe("db\n");
    expect(await ok("up -d", "ps --services")).toBe("db\nweb\n");
    expect([await results(), allTasks("seed").length]).toEqual([expect.stringMatching(/^converged/), 1]);
  });

  // https://github.com/docker/compose/issues/5175
  test("stops only the services whose containers change, and removes orphans", async () => {
    const { ok, state, tasks, allTasks } = await startProject(db, web, "old: {image: old}");
    await ok("up --wait");
    const before = [tasks("db"), allTasks("web"), []];
    state.lines = ["db: {image: db, deploy: {labels: [a=b]}}", web.replace("app", "next")];
    await ok("up --no-start --remove-orphans");
    expect([tasks("db"), allTasks("web"), tasks("web")]).toEqual(before);
    expect(await ok("start", "ps --format {{.Image}}")).toBe("db\nnext\n");
  });

  test("--no-recreate leaves a running service alone if its image and replicas change", async () => {
    const { ok, state, tasks } = await startProject(db);
    await ok("up --wait");
    const before = tasks("db");
    state.lines = ["db: {image: next, deploy: {replicas: 2}}"];
    await ok("create --no-recreate");
    expect(tasks("db")).toEqual(before);
  });
});

test("rm asks, and removes only stopped and finished services", async () => {
  const { ok, skep, services, cluster, tasks } = await startProject(db, web, seed);
  await ok("up --wait", "kill web");
  await cluster.advance(20_000);
  await skep("compose rm", { stdin: "n" });
  expect([services(), tasks("web")]).toEqual([["db", "seed", "web"], []]);
  await ok("rm -f");
  expect(services()).toEqual(["db"]);
  await ok("rm -fs", "rm -f");
  expect(services()).toEqual([]);
});

test("ps and ls follow stop, start and down", async () => {
  const { ok, cluster } = await startProject("db: {image: db, container_name: pg}", web);
  const states = "ps -a --format {{.Name}}:{{.State}}";
  expect(await ok("up -d", "stop web", states)).toBe("pg:running\nshop-web-1:exited\n");
  expect(await ok("ls -a --format json")).toBe('[{"Name":"shop","Status":"exited(1), running(1)"}]\n');
  expect(await ok("stop", "start web", "-p shop ps --services")).toBe("db\nweb\n");
  expect(await ok("down")).toMatch(/shop_web\n.*shop_db\n.*network/);
  expect(await ok("down -v", states)).toBe("");
  expect(cluster.store.table("config").size).toBe(0);
});

test("the commands work on a sidecar and its owner", async () => {
  const { ok, skep, tasks, services } = await startProject(
    "vpn: {image: vpn}",
    "app: {image: app, network_mode: 'service:vpn'}",
  );
  expect((await skep("compose run app sh")).err).toContain("did not start the command");
  expect([tasks("vpn").length, tasks("app").length]).toEqual([1, 0]);
  for (const commands of [
    ["up -d app"],
    ["restart"],
    ["stop", "start"],
    ["stop app", "up -d"],
    ["up -d --force-recreate"],
    ["kill", "rm -f", "create", "start"],
  ])
    expect(await ok(...commands, "ps --services --status running"), commands.join()).toBe("app\nvpn\n");
  await ok("down");
  expect(services()).toEqual([]);
});

test("run and up SERVICE leave an older stack its defaults", async () => {
  const { ok, skep, tasks } = await startProject(db, web, tool);
  await skep("stack deploy");
  const before = [tasks("db"), tasks("web")];
  await skep("compose run web migrate");
  await ok("up -d web tool");
  expect((await skep("stack deploy")).exit).toBe(0);
  expect([tasks("db"), tasks("web")]).toEqual(before);
});

test("a global service starts after a run", async () => {
  const { ok, skep, tasks } = await startProject("db: {image: db, deploy: {mode: global}}");
  await skep("compose run db sh");
  await ok("up -d");
  expect(tasks("db")).toHaveLength(3);
});

test("a second project cannot take a container_name, and a preview does without it", async () => {
  const { ok, skep } = await startProject("db: {image: db, container_name: pg}");
  const copy = "--project-name shop-pr-1 -f compose.yaml";
  await ok("up -d");
  expect((await skep(`compose ${copy} up -d`)).err).toContain('name "/pg" is already in use by service shop_db');
  expect(await ok(`${copy} up -d --expires 1h`, `${copy} ps --format {{.Name}}`)).toBe("shop-pr-1-db-1\n");
  expect((await skep(`compose ${copy} down`)).err).toContain("add --volumes");
  await ok(`${copy} down -v`);
});

test("down -v deletes nothing while a service would stay", async () => {
  const { ok, skep, services } = await startProject(db, tool);
  await ok("--profile tools up -d");
  for (const line of ["down -v", "down -v db"]) expect((await skep(`compose ${line}`)).err).toContain("including tool");
  expect(services()).toEqual(["db", "tool"]);
  await ok("--profile * down -v");
  expect(services()).toEqual([]);
});

test("a deployer reaches only its own project", async () => {
  const { deployerOf, cluster, ok } = await startProject(db);
  const owner = await deployerOf("shop");
  const other = await deployerOf("blog");
  for (const line of [
    "pull",
    "up -d",
    "logs",
    "restart",
    "stop",
    "start",
    "kill",
    "rm -f",
    "create",
    "down",
    "up --wait",
  ])
    expect(await owner(`compose ${line}`), line).toMatchObject({ exit: 0 });
  const denied = { exit: 1, err: expect.stringContaining("permission denied") };
  const rows = () => [...cluster.store.table("service").all(), ...cluster.store.table("config").all()];
  await ok("down", "up --wait");
  const before = rows();
  for (const line of [
    "up -d",
    "down",
    "down -v",
    "stop",
    "restart",
    "logs",
    "exec db sh",
    "run db sh",
    "create",
    "kill",
    "rm -fs",
    "logs -f",
    "top",
    "images",
    "export db",
    "exec -d db sh",
    "scale db=2",
    "up -dV",
  ])
    expect(await other(`compose ${line}`), line).toMatchObject(denied);
  expect(rows()).toEqual(before);
  await ok("stop");
  expect(await other("compose start")).toMatchObject(denied);
  await ok("down -v");
  expect(await other("compose pull")).toMatchObject(denied);
});

test("a deployer's run cannot ask for more than its service may have", async () => {
  const { deployerOf, ok } = await startProject(db);
  await ok("up -d");
  const { runSpec } = await deployerOf("shop");
  const specIn = (stack: string, more = {}) => ({
    Name: "shop_db",
    Labels: { "com.docker.stack.namespace": stack },
    TaskTemplate: { ContainerSpec: { Image: "db", ...more } },
  });
  expect(await runSpec(specIn("shop"))).toBe(201);
  expect(await runSpec(specIn("shop"), { Name: "shop-trial", Lifetime: "kept" })).toBe(201);
  expect(
    await runSpec(
      { ...specIn("shop"), EndpointSpec: { Ports: [{ TargetPort: 22, PublishedPort: 22 }] } },
      { Ports: true },
    ),
  ).toBe(403);
  expect(await runSpec(specIn("blog"))).toBe(400);
  for (const more of [
    { Mounts: [{ Type: "bind", Source: "/etc", Target: "/e" }] },
    { Mounts: [{ Type: "volume", Source: "blog_data", Target: "/d" }] },
    { CapabilityAdd: ["CAP_SYS_ADMIN"] },
  ])
    expect(await runSpec(specIn("shop", more))).toBe(403);
  expect(await (await deployerOf("blog")).runSpec(specIn("shop"))).toBe(404);
});

test("wrong and unsupported command lines exit with 1, and say what to do", async () => {
  const { skep, services } = await startProject(db);
  for (const [line, text] of Object.entries({
    "up -d nope": "no such service: nope",
    "up --scale nope=2": "no such service: nope",
    "up --scale db": "must be SERVICE=NUMBER",
    "up --pull often": "must be one of",
    "stop nope": "no such service: nope",
    "exec db sh": 'service "db" is not running',
    "run -p http db": "--publish",
    "run -P -p 80 db": "incompatible",
    "up -d --exit-code-from db": "incompatible",
    "up --exit-code-from nope": "no such service: nope",
    "scale db": "invalid scale specifier",
    "wait db": "no containers",
    "--dry-run stop": "'skep compose stop --dry-run' is not supported",
    "pull --dry-run": "'skep compose pull --dry-run' is not supported",
    "build --print": "docker compose",
    "kill -s NOPE db": "invalid signal",
  }))
    expect(await skep(`compose ${line}`)).toMatchObject({ exit: 1, err: expect.stringContaining(text) });
  expect(services()).toEqual([]);
});

test("the project's name and files follow Compose's rules", async () => {
  const { skep } = await startProject();
  const file = "services: {a: {image: 'a:$TAG'}}";
  const files = {
    "/p/My App/docker-compose.yml": file,
    "/p/My App/.env": "TAG=1",
    "/p/b.yml": file,
    "/p/e": "TAG=2\nCOMPOSE_PROJECT_NAME=e",
    "/q/compose.yml": file,
  };
  const read = async (flags: string, env = {}) => {
    const { name, services } = JSON.parse(
      (await skep(`compose ${flags}config --format json`, { files, env: { ...env } })).out,
    );
    return `${name} ${services.a.image}`;
  };
  expect(await read("", { COMPOSE_FILE: "/p/My App/docker-compose.yml,/p/b.yml", COMPOSE_PATH_SEPARATOR: "," })).toBe(
    "myapp a:1",
  );
  expect(await read("-f /p/b.yml ", { COMPOSE_ENV_FILES: "/p/e" })).toBe("e a:2");
  expect(await read("-f /p/b.yml --env-file /p/e -p x ")).toBe("x a:2");
  expect(await read("--project-directory /q/sub ", { TAG: "3" })).toBe("sub a:3");
});

test("config selects services with their dependencies, and version satisfies install scripts", async () => {
  const { ok, skep } = await startProject(db, seed, "web: {image: app, depends_on: [db], profiles: [x]}");
  expect(Object.keys(JSON.parse(await ok("config --format json web")).services)).toEqual(["db", "web"]);
  expect(await ok("config --images db")).toBe("db\n");
  expect(await skep("compose config nope")).toMatchObject({ exit: 1, err: expect.stringContaining("no such service") });
  for (const flag of ["--version", "-v"])
    expect(await skep(`compose -p shop ${flag}`)).toMatchObject({ exit: 0, out: expect.stringContaining("v2.40.0") });
  expect((await skep("compose -p shop version --short")).out).toBe("2.40.0\n");
  expect(JSON.parse((await skep("compose -p shop version --format json")).out).version).toBe("v2.40.0");
});

test.each(["InvalidArgument", "Unknown"] as const)("up shows why the engine refuses a container (%s)", async (kind) => {
  const { cluster, skep } = await startProject("db: {image: db, volumes: ['data:/d']}");
  for (const { engine } of cluster.hosts)
    engine.create = () => Promise.reject(new SwarmError(kind, "volume name is too short"));
  const { exit, out, err } = await skep("compose up -d");
  expect([exit, out + err]).toEqual([1, expect.stringContaining("volume name is too short")]);
});

test("up does not advise --detach for a missing image", async () => {
  const { skep } = await startProject("web: {image: 'missing:2', pull_policy: never}");
  expect(await skep("compose up -d")).toMatchObject({ exit: 1, err: expect.stringMatching(/and the tag\.\n/) });
});
