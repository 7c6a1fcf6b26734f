// `service run`, `port-forward` and a stopped stack. A deployer asks a manager, and all tasks are on the worker h3.

import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { needs, programPath } from "../../support/programs.ts";
import { StorageServer } from "../support/bucket.ts";
import { type CredentialUser, createCredential } from "../support/credentials.ts";
import { skepProgram } from "../support/daemon.ts";
import { postgresWithClients } from "../support/dump-images.ts";
import type { Image } from "../support/images.ts";
import { type Host, type Hosts, startHosts } from "../support/index.ts";
import { onRealHosts } from "../support/on-real-hosts.ts";
import type { RunOptions } from "../support/process.ts";
import { lastRelease, releasedProgram } from "../support/release.ts";
import { scaled } from "../support/scale.ts";
import { leaderOf, replaceDaemon, startSwarm } from "../support/swarm.ts";

const patient = { timeout: 120_000, interval: 1_000 };
/** A process that buffers this stream grows by more than the 100 MiB that the test allows. */
const streamMiB = scaled({ release: 256, soak: 1_024 });
const long = { timeout: 600_000 };
const bin = () => dirname(programPath("postgres"));

const withoutShell: Image = {
  ...postgresWithClients,
  name: "bare-postgres:17",
  recipe: "postgres-without-shell-1",
  async fill(root) {
    await postgresWithClients.fill(root);
    rmSync(join(root, "bin"), { recursive: true });
  },
};

const placed = "placement: {constraints: [node.role == worker]}";
const composeFile = () => `
services:
  db:
    image: bare-postgres:17
    command: ${bin()}/postgres -F -h * -c shared_buffers=16MB
    stop_signal: SIGINT
    volumes: [data:/var/lib/postgresql/data]
    pre_start:
      - image: postgres:17
        command: [sh, -c, '${bin()}/initdb -N --no-locale -A trust && printf "host all all all trust" >> $$PGDATA/pg_hba.conf && echo jit=off >> $$PGDATA/postgresql.conf']
    deploy: {${placed}, labels: {skep.backup.dump: "/no/dump/while/stopped"}}
  web:
    image: postgres:17
    command: nc -ll -p 7000 -e cat
    init: true
    depends_on: [db]
    secrets: [key]
    deploy: {${placed}, replicas: 2}
  report:
    image: postgres:17
    command: "true"
    depends_on: [db]
    deploy: {${placed}, mode: replicated-job, labels: {skep.cron: "*/30 * * * * *"}}
secrets: {key: {environment: KEY}}
volumes: {data: {}}`;

let hosts: Hosts;
let door: Host;
let worker: Host;
let deployer: CredentialUser;

/** Runs a script as the deployer. */
function shell(script: string, { env, ...options }: RunOptions = {}) {
  const own = { SKEP_ACCESS: deployer.variable, SKEP: skepProgram.join(" "), SHELL: "/bin/sh", ...env };
  const lines = `cd ${door.directory}; skep() { $SKEP "$@"; }; ${script}`;
  return door.exec(["sh", "-c", lines], { timeoutMs: 500_000, ...options, env: own });
}
const attempt = (script: string, options?: RunOptions) => shell(script, { ...options, mayFail: true });
const output = async (script: string) => (await shell(script)).stdout.trim();
const sql = (query: string) => output(`skep service run shop_web psql -h db -Atc '${query}'`);
const seen = (text: string, file: string) =>
  `for _ in $(seq 600); do grep -qs '${text}' ${file} && break; sleep 0.2; done`;
const onWorker = async (...args: readonly string[]) => (await worker.docker(args, { to: "engine" })).stdout;
const leftOfRuns = async () =>
  [
    await onWorker("ps", "-a"),
    (await door.daemon.http.ok("GET", "/services")).json,
    (await door.daemon.http.ok("GET", "/tasks")).json,
  ].flatMap((list) => JSON.stringify(list).match(/-run-\w+|"Name":"none"/g) ?? []);
const problems = async () => (await door.daemon.http.ok("GET", "/skep/v1/problems")).json;
const restartDaemon = async (host: Host, signal: NodeJS.Signals) => {
  await host.killDaemon(signal);
  await host.startDaemon();
};

/** Starts a port-forward, and returns its pid. */
async function forward(args: string): Promise<string> {
  return output(`rm -f fw; $SKEP service port-forward ${args} > fw 2>&1 & echo $!; ${seen(".", "fw")}`);
}

onRealHosts(...needs(["postgres", "restic", "rclone"], "daily work"), () => {
  beforeAll(async () => {
    hosts = await startHosts(3, { images: [] });
    [door, worker] = [hosts.host(2), hosts.host(3)];
    for (const image of [postgresWithClients, withoutShell]) await worker.importImage(image);
    worker.daemon.program = releasedProgram(lastRelease);
    await startSwarm(hosts, { managers: 2 });
    await door.skep(["swarm", "update", "--dispatcher-heartbeat", "30s"]);
    deployer = await createCredential(door, "ci", ["--role", "deployer", "--stack", "shop"]);
    writeFileSync(join(door.directory, "compose.yaml"), composeFile());
    await shell("KEY=hush skep stack deploy --resolve-image never shop");
  }, 600_000);
  afterAll(() => hosts?.end());

  test("a node of 0.10 accepts a run, and a stopped stack survives its upgrade", long, async () => {
    await shell("skep service run shop_web true");
    await shell("skep stack stop shop");
    await replaceDaemon(hosts, worker, skepProgram, door);
    expect(await output("skep service run shop_web cat /run/secrets/key")).toBe("hush");
    expect(await worker.containers()).toEqual([]);
    await shell("skep stack start shop");
    await sql("create table orders as select generate_series(1, 3)");
  });

  test("a stopped stack is backed up, stays stopped through reboots, and starts again", long, async () => {
    const services = (verb: string, names: string) => names.split(" ").map((name) => `${verb} service shop_${name}`);
    const orders = () => output("skep service run shop_web psql -h db -Atc 'select count(*) from orders'");
    expect(await orders()).toBe("3");
    expect((await output("skep stack stop shop")).split("\n")).toEqual([
      ...services("Stopping", "report web db db-pre-start-1"),
      "Stack shop stopped",
    ]);
    const tasks = await output("skep stack ps -q shop | sort");
    const { url, envFile } = await (await StorageServer.start(hosts)).startRest();
    await door.skep(
      ["backup", "init", url, "--env-file", envFile, "--recovery-key-file", join(door.directory, "key")],
      {
        timeoutMs: 180_000,
      },
    );
    expect(await output("skep backup run shop_data 2>&1")).toContain("shop_data: saved");
    await Promise.all(hosts.all.map((host) => host.reboot("orderly")));
    await expect.poll(() => output("skep service run shop_web echo back"), patient).toBe("back");
    await expect
      .poll(problems, patient)
      .toMatchObject({ Problems: [{ Message: expect.stringContaining("Two managers") }] });
    await expect.poll(() => output("skep stack ps -q shop | sort"), patient).toBe(tasks);
    expect(await worker.containers()).toEqual([]);
    expect((await output("skep stack start --quiet shop")).split("\n")).toEqual(
      services("Starting", "db-pre-start-1 db report web"),
    );
    expect(await orders()).toBe("3");
    expect(await output("skep service ls")).toMatch(/shop_web +replicated +2\/2/);
    await shell("skep job pause shop_report");
  });

  test("run: a console in a service that crashes at start, which outlasts the worker's daemon", long, async () => {
    await shell(
      "skep service create -d --no-resolve-image --name shop_crash -l com.docker.stack.namespace=shop --constraint node.role==worker postgres:17 false",
    );
    const SESSION = "stty rows 31 cols 91; $SKEP service run shop_crash sh; echo code $?";
    const keys = `${seen("\\$ ", "screen")}; echo 'A=kept; stty size; id -u'; ${seen("Reconnecting", "screen")}; for _ in $(seq 100); do grep -q 'is kept' screen && break; echo 'echo is $A'; sleep 1; done; echo 'exit 3'; ${seen("code", "screen")}`;
    const session = shell(`{ ${keys}; } | script -qfc "$SESSION" /dev/null | tee screen`, { env: { SESSION } });
    await shell(seen("999", "screen"));
    await restartDaemon(worker, "SIGTERM");
    expect((await session).stdout).toMatch(/31 91\r\n999.*is kept.*code 3/s);
    await shell("skep service rm shop_crash");
  });

  // https://github.com/docker/compose/issues/3829, 5535, 6747 and 8660
  test("run: a dump goes in, and the streams and the exit code come out", long, async () => {
    await shell(
      "{ echo 'create table dump (n int); copy dump from stdin;'; seq 500000; } | skep service run shop_web psql -h db",
    );
    expect(await sql("select count(*) from dump")).toBe("500000");
    expect(await attempt("yes | skep service run -e 'A={{x' shop_web sh -c 'echo $A; echo err >&2; exit 3'")).toEqual({
      code: 3,
      stdout: "{{x\n",
      stderr: expect.stringMatching(/^(Waiting: .*\n)*err\n$/),
    });
    expect(await attempt("skep service run shop_report nothing")).toMatchObject({ code: 127 });
    expect((await attempt("skep service run shop_db")).stderr).toContain("second writer of the volume shop_data");
  });

  test("run: a second server cannot write the files of the running database", long, async () => {
    expect(await attempt(`skep service run shop_db ${bin()}/postgres`)).toMatchObject({
      code: 1,
      stderr: expect.stringMatching(/Read-only file system.*has read-only access to \/var\/lib\/postgresql\/data/s),
    });
    expect(await sql("select count(*) from orders")).toBe("3");
  });

  test("run: a reader that pauses near the end gets all output", long, async () => {
    const reader = "perl -e 'while ($n = read(STDIN, $_, 1e6)) { $all += $n; sleep 3 if $all >= 8e6 } print $all'";
    expect(await output(`skep service run shop_web head -c 16000000 /dev/zero | ${reader}`)).toBe("16000000");
  });

  test("run: gets no traffic, and nothing is left a minute after kill -9 of the CLI", long, async () => {
    const pid = await output(
      `$SKEP service run shop_report sh -c 'echo up; exec sleep 1000' > up 2>&1 & echo $!; ${seen("up", "up")}`,
    );
    expect(await output("skep service run shop_web nslookup -type=a tasks.web. | grep -c '^Name'")).toBe("2");
    expect(await leftOfRuns()).not.toEqual([]);
    await shell(`kill -9 ${pid}`);
    const fromMs = performance.now();
    await expect.poll(leftOfRuns, { ...patient, timeout: 60_000 }).toEqual([]);
    console.log(`the run was gone after ${Math.round((performance.now() - fromMs) / 1_000)} s`);
  });

  test("run: a signal to the CLI lets the command clean up", long, async () => {
    const inside = 'trap "echo cleaned; exit" TERM; echo up; while :; do sleep 1; done';
    expect(
      await output(
        `$SKEP service run shop_web sh -c '${inside}' > term & ${seen("up", "term")}; kill $!; wait $!; echo $?; cat term`,
      ),
    ).toBe("130\nup\ncleaned");
  });

  test("run: half a dump is not committed when the worker's daemon dies", long, async () => {
    const running = attempt(
      `{ echo 'delete from orders;'; ${seen("interrupted", "half")}; } | skep service run shop_web psql -h db -1 -f - > half 2>&1`,
    );
    await shell(seen("DELETE", "half"));
    await restartDaemon(worker, "SIGKILL");
    expect([(await running).code, await output("cat half")]).toEqual([255, expect.stringContaining("was killed")]);
    await expect.poll(() => sql("select count(*) from orders"), patient).toBe("3");
  });

  // https://github.com/kubernetes/kubectl/issues/1169 and 1249, https://github.com/kubernetes/kubernetes/issues/111825
  test("port-forward: psql reaches an image without a shell; it and a run outlast the leader", long, async () => {
    expect((await attempt("skep service exec shop_db sh")).code).toBeGreaterThan(125);
    const pid = await forward("shop_db 15432:5432 15433:1");
    const psql = (more = "") =>
      `${bin()}/psql -h 127.0.0.1 -p 15432 -U postgres ${more} -Atc 'select count(*) from orders'`;
    expect((await attempt(psql("-d nothing"))).stderr).toContain('"nothing" does not exist');
    expect((await attempt(psql("-p 15433"))).code).toBe(2);
    expect(await output("cat fw")).toContain("port 1 refuses connections");
    expect(await output(`for _ in $(seq 10); do ${psql()}; done | uniq -c`)).toBe("10 3");
    const audit = (await door.skep(["audit"])).stdout;
    expect([audit.match(/port 5432/g)?.length, audit]).toEqual([1, expect.stringMatching(/ci .*run .*shop_web/)]);
    const wait = 'echo up; until psql -h db -c "table go" >/dev/null 2>&1; do sleep 1; done; exit 3';
    const running = attempt(`skep service run shop_web sh -c '${wait}' > led`);
    await shell(seen("up", "led"));
    await restartDaemon(await leaderOf(hosts, door), "SIGKILL");
    await expect.poll(() => output(psql()), patient).toBe("3");
    await shell(psql("-c 'create table go ()'"));
    expect(await running).toMatchObject({
      code: 255,
      stderr: expect.stringContaining("kept running and exited with 3"),
    });
    await shell("skep service restart shop_db");
    expect(await output(psql())).toBe("3");
    await shell(`kill ${pid}`);
  });

  test("port-forward: 50 connections at once, and a long stream both ways with flat memory", long, async () => {
    const pid = await forward("shop_web 7000");
    const pids = [pid, ...hosts.all.map(({ daemon }) => daemon.pid)];
    const client = `${process.execPath} ${join(import.meta.dirname, "../support/echo-client.mjs")} 7000`;
    const memory = async () =>
      [
        await output(`cat /proc/${pid}/status`),
        ...pids.slice(1).map((each) => readFileSync(`/proc/${each}/status`, "utf8")),
      ].map((status) => Math.round(Number(/VmHWM:\s+(\d+)/.exec(status)?.[1]) / 1024));
    const descriptors = () => readdirSync(`/proc/${worker.daemon.pid}/fd`).length;
    const opened = descriptors();
    expect(await output(`${client} 50 1 || cat fw`)).toBe("50 equal");
    expect(await output(`${client} 1 100 || cat fw`)).toBe("1 equal");
    const before = await memory();
    const fromMs = performance.now();
    expect(await output(`${client} 1 ${streamMiB} || cat fw`)).toBe("1 equal");
    const after = await memory();
    console.log(
      `${streamMiB} MiB in ${Math.round((performance.now() - fromMs) / 1_000)} s; peak MB of CLI, h1, h2, h3: ${before.join()} → ${after.join()}`,
    );
    for (const [at, mb] of after.entries()) expect(mb - (before[at] ?? 0)).toBeLessThan(100);
    await shell(`kill -9 ${pid}`);
    await expect.poll(descriptors, patient).toBeLessThan(opened + 10);
  });

  test("a viewer and the deployer of another stack are refused", long, async () => {
    const lines = [
      "service run shop_web true",
      "service port-forward shop_db :5432",
      "service restart shop_web",
      "stack stop shop",
    ];
    for (const [name, ...flags] of [
      ["eyes", "--role", "viewer"],
      ["blog", "--role", "deployer", "--stack", "blog"],
    ] as const) {
      const user = await createCredential(door, name, flags);
      for (const line of lines)
        expect(await user.skep(line.split(" "), { mayFail: true })).toMatchObject({
          code: 1,
          // The objects of `shop` do not exist for another stack's deployer.
          stderr: expect.stringMatching(
            name === "eyes" ? /role deployer/ : /not found|no such|not one of your stacks/i,
          ),
        });
    }
  });
});
