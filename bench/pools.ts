// Compares a PostgreSQL project in a pool with the same project on the disk itself, and with plain restic, which keeps its
// cache. Its volume also has 2,000 directories with one file each. The rounds of both sides alternate.
//   npm run bench -- pools [--megabytes 1000] [--rounds 5] [--only backup,deploy,rollback,commits] [--only-restic]
//   npm run bench -- pools --idle 10 [--seconds 120]
// --only-restic: leaves out Skep's backups and rollbacks of the project on the disk, which need three times the space.
// The floor of a backup is a listing of snapshots, as for the target's claim, and then restic's own backup. That of
// commits is a Btrfs file on a loop device that Skep knows nothing of.
// --idle: compares the CPU time of two daemons with this many idle projects each, in the smallest pools and without.

import { readdirSync, readFileSync } from "node:fs";
import { loadavg } from "node:os";
import { dirname } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { StorageServer } from "../test/e2e/support/bucket.ts";
import { skepProgram } from "../test/e2e/support/daemon.ts";
import { postgresWithClients } from "../test/e2e/support/dump-images.ts";
import { busybox, type Host, type Hosts, realHosts, startHosts } from "../test/e2e/support/index.ts";
import { PooledProject, startOwnSwarm } from "../test/e2e/support/pooled-project.ts";
import { programPath } from "../test/support/programs.ts";
import { median } from "./support/cluster.ts";
import { align } from "./support/report.ts";

const { values: flags } = parseArgs({
  options: {
    megabytes: { type: "string", default: "1000" },
    rounds: { type: "string", default: "5" },
    only: { type: "string", default: "backup,deploy,rollback,commits" },
    "only-restic": { type: "boolean" },
    idle: { type: "string" },
    seconds: { type: "string", default: "120" },
  },
});
const parts = new Set(flags.only.split(","));
const rounds = Array.from({ length: Number(flags.rounds) }, (_, at) => at + 1);
const directories = 2_000;
const idleMs = Number(flags.seconds) * 1_000;
/** A new pool gets a second restore point after a minute, and is found unchanged after another. */
const settleMs = 125_000;
const timeoutMs = 900_000;
const bin = dirname(programPath("postgres"));
/** By measurement, and then by side. */
const results = new Map<string, Map<string, number[]>>();

const found = realHosts();
if (!found.ok) {
  console.error(`no real hosts: ${found.why}`);
  process.exit(2);
}
{
  await using hosts = await startHosts(flags.idle ? 2 : 1, { images: [flags.idle ? busybox : postgresWithClients] });
  for (const host of hosts.all) {
    await PooledProject.mountSrv(host);
    await startOwnSwarm(host);
    await host.skep(["swarm", "update", "--dispatcher-heartbeat", "30s"]);
  }
  await (flags.idle ? measureIdle(hosts, Number(flags.idle)) : measureProjects(hosts));
  const sides = ["local", "off", "restic", "floor"];
  const cellOf = (values?: number[]) => (values ? median(values).toFixed(2) : "");
  const rows = [...results].map(([what, by]) => [what, ...sides.map((side) => cellOf(by.get(side)))]);
  console.log(align([["", "pool", "disk", "restic", "floor"], ...rows]));
}

function note(what: string, side: string, value: number): void {
  const bySide = results.getOrInsertComputed(what, () => new Map());
  bySide.getOrInsertComputed(side, () => []).push(value);
  console.log(`${what}, ${side}: ${value.toFixed(2)} at a load of ${loadavg()[0]?.toFixed(1)}`);
}

async function measureProjects(hosts: Hosts): Promise<void> {
  const host = hosts.host(1);
  const pool = new PooledProject(host, "local");
  const disk = new PooledProject(host, "off");
  const projects = [pool, disk] as const;
  for (const project of projects) await deploy(project, 0);
  await pool.untilPooled(1);
  // Most files repeat their first bytes, so that the repositories stay small.
  const fill = () => Promise.all(projects.map((project) => writeFiles(project, 1, 4_096)));
  if (parts.isSubsetOf(new Set(["commits"]))) await fill();
  else await measureBackups(hosts, projects, fill);
  if (parts.has("commits")) await measureCommits([...projects, await deployOnPlainBtrfs(host)]);
}

/** `fill` writes the projects' files. */
async function measureBackups(
  hosts: Hosts,
  [pool, disk]: readonly [PooledProject, PooledProject],
  fill: () => Promise<unknown>,
): Promise<void> {
  const { host } = pool;
  const saved = flags["only-restic"] ? [pool] : [pool, disk];
  const roundsOf = (part: string) => (parts.has(part) ? rounds : []);
  const { url, env, envFile } = await StorageServer.start(hosts).then((server) => server.startRest());
  const own = { RESTIC_REPOSITORY: `${url}/plain`, RESTIC_PASSWORD: "plain", RESTIC_CACHE_DIR: "/srv/cache" };
  let cpuSeconds = 0;
  /** Also sets `cpuSeconds`, which includes the daemon and its restic. */
  const run = async (...command: string[]): Promise<string> => {
    const beforeMs = cpuMsOf(host);
    const options = { env: { ...env, ...own, SKEP_HOST: `unix://${host.daemon.socketPath}` }, timeoutMs };
    const { stdout, stderr } = await host.exec(
      ["bash", "-c", 'TIMEFORMAT="%U %S"; time "$@"', "", ...command],
      options,
    );
    const [, user, system] = /([\d.]+) ([\d.]+)\n$/.exec(stderr) ?? [];
    cpuSeconds = Number(user) + Number(system) + (cpuMsOf(host) - beforeMs) / 1_000;
    return stdout;
  };
  const restic = (...args: string[]) => run(programPath("restic"), "-q", ...args);
  const backUp = ({ name }: PooledProject) => run(...skepProgram, "backup", "run", `${name}_rows`);
  if (flags["only-restic"]) await deploy(disk, 0, { "skep.backup": "off" });
  await host.skep(["backup", "init", url, "--env-file", envFile], { timeoutMs });
  // restic gives a new key as much work as the host does in half a second, so no two are made at once.
  for (const project of saved) await backUp(project);
  await restic("init");
  await restic("-r", `${url}/empty`, "init");
  await fill();
  await Promise.all([restic("backup", disk.volumePath), ...saved.map(backUp)]);

  for (const _ of roundsOf("backup")) {
    for (const project of [pool, disk]) await writeFiles(project, 100);
    for (const project of saved) {
      const said = await timed("backup with 1% changed, s", project.name, host, () => backUp(project));
      note("the same, CPU s", project.name, cpuSeconds);
      const [, amount, unit] = /paused for ([\d.]+) ?(m?s)/.exec(said) ?? [];
      note("pause, s", project.name, Number(amount ?? 0) / (unit === "ms" ? 1_000 : 1));
    }
    await timed("backup with 1% changed, s", "restic", host, () => restic("backup", disk.volumePath));
    note("the same, CPU s", "restic", cpuSeconds);
    await writeFiles(disk, 100);
    const listThenSave = `"$0" -q --no-cache --no-lock -r ${url}/empty snapshots && "$0" -q backup "$1"`;
    await timed("backup with 1% changed, s", "floor", host, () =>
      run("sh", "-c", listThenSave, programPath("restic"), disk.volumePath),
    );
  }
  let release = 0;
  for (const _ of roundsOf("deploy"))
    for (const project of saved)
      for (const point of ["off", "on"]) {
        await writeFiles(project, 100);
        const migrate = () => deploy(project, ++release, { "skep.restore-point": point });
        await timed(`deploy with 1% changed, restore point ${point}, s`, project.name, host, migrate);
      }
  for (const round of roundsOf("rollback")) {
    for (const project of saved) {
      await deploy(project, ++release);
      const startTime = `${bin}/psql -At -U postgres -h ${project.volumePath} -c "select pg_postmaster_start_time()"`;
      const before = await project.sh(startTime);
      let command: Promise<unknown> | undefined;
      // The command goes on to monitor the new task.
      await timed("rollback --data until it serves, s", project.name, host, () => {
        command = host.skep(["stack", "rollback", "--data", "--yes", project.name], { timeoutMs });
        return Promise.race([
          project.sh(`until now=$(${startTime} 2>/dev/null) && [ "$now" != "${before}" ]; do sleep 0.1; done`),
          command.then(() => untilServing(project)),
        ]);
      });
      await command;
      await project.skep("volume prune --force");
    }
    if (round > 1 && flags["only-restic"]) continue;
    const restore = () => restic("restore", "latest", "--target", "/srv/restored");
    await timed("rollback --data until it serves, s", "restic", host, restore);
    await host.exec(["rm", "-r", "/srv/restored"], { timeoutMs });
  }
}

async function measureCommits(projects: readonly PooledProject[]): Promise<void> {
  const pgbench = (project: PooledProject, options: string) =>
    project.sh(`${bin}/pgbench -h ${project.volumePath} -U postgres ${options} postgres`);
  for (const project of projects) await pgbench(project, "-i -q -s 2");
  for (const _ of rounds)
    for (const clients of [1, 8])
      for (const project of projects) {
        const said = await pgbench(project, `-n -N -T 3 -c ${clients}`);
        note(`pgbench -c ${clients}, per s`, project.name, Number(/tps = ([\d.]+)/.exec(said)?.[1]));
      }
}

/** The volume's directory is a mount point, which the engine takes as it is. */
async function deployOnPlainBtrfs(host: Host): Promise<PooledProject> {
  const project = new PooledProject(host, "floor");
  await project.sh(`fallocate -l 1500M image; mkfs.btrfs -q -K -m single image; mkdir -p ${project.volumePath}
    device=$(losetup --find --show --direct-io=on image)
    mount -o noatime,nodiscard $device ${project.volumePath}; losetup --detach $device`);
  await deploy(project, 0, { "skep.snapshots": "off", "skep.backup": "off" });
  return project;
}

async function deploy(project: PooledProject, release: number, labels: object = {}): Promise<void> {
  const start = `cd /var/lib/postgresql/data; [ -d pg ] || ${bin}/initdb --no-sync --no-locale -A trust -D pg
    rm -f pg/postmaster.pid .s.PGSQL*; exec ${bin}/postgres -D pg -h '' -k /var/lib/postgresql/data -c shared_buffers=64MB`;
  await project.up("off", {
    image: postgresWithClients.name,
    command: ["sh", "-c", start],
    volumes: ["rows:/var/lib/postgresql/data"],
    pre_start: [{ command: ["echo", String(release)] }],
    stop_signal: "SIGINT",
    deploy: { labels: { "skep.snapshots": project.name, ...labels }, update_config: { monitor: "1ms" } },
  });
  await untilServing(project);
}

function untilServing(project: PooledProject): Promise<string> {
  return project.sh(`until ${bin}/pg_isready -q -U postgres -h ${project.volumePath}; do sleep 0.05; done`);
}

/** Gives the file of every `step`th directory a new content, which repeats its first `periodBytes`. */
async function writeFiles({ host, volumePath }: PooledProject, step: number, periodBytes = Infinity): Promise<void> {
  const length = Math.round((Number(flags.megabytes) * 1e6) / directories);
  const script = `for (let at = 0; at < ${directories}; at += ${step}) {
    const period = require("node:crypto").randomBytes(${Math.min(length, periodBytes)});
    fs.mkdirSync("${volumePath}/folder" + at, { recursive: true });
    fs.writeFileSync("${volumePath}/folder" + at + "/file", Buffer.alloc(${length}, period));
  }`;
  await host.exec([process.execPath, "-e", script], { timeoutMs });
}

/** First lets the disk and the host's own restic finish. */
async function timed<T>(what: string, side: string, host: Host, work: () => Promise<T>): Promise<T> {
  const rest = `sync -f /srv; calm=0
    while [ $calm -lt 6 ]; do sleep 0.2; calm=$((calm + 1)); pgrep -x restic && calm=0; done; :`;
  await host.exec(["sh", "-c", rest], { timeoutMs });
  const startMs = performance.now();
  const result = await work();
  note(what, side, (performance.now() - startMs) / 1_000);
  return result;
}

async function measureIdle(hosts: Hosts, count: number): Promise<void> {
  const sides = [
    { side: "local", host: hosts.host(1) },
    { side: "off", host: hosts.host(2) },
  ] as const;
  const app = { command: ["sleep", "9999"], volumes: ["rows:/d"] };
  const names = Array.from({ length: count }, (_, at) => `idle${at}`);
  await Promise.all(
    sides.flatMap(({ side, host }) => names.map((name) => new PooledProject(host, name).up(side, app))),
  );
  for (const name of names) await new PooledProject(hosts.host(1), name).untilPooled(1);
  await sleep(settleMs);
  const before = sides.map(({ host }) => cpuMsOf(host));
  await sleep(idleMs);
  for (const [at, { side, host }] of sides.entries())
    note(`${count} idle groups, % of a core`, side, (100 * (cpuMsOf(host) - (before[at] ?? 0))) / idleMs);
}

/** Of the daemon's threads, and of the programs that it has run. */
function cpuMsOf({ daemon: { pid } }: Host): number {
  const [children = 0, childrenInKernel = 0] =
    readFileSync(`/proc/${pid}/stat`, "utf8").split(") ")[1]?.split(" ").slice(13) ?? [];
  const threads = readdirSync(`/proc/${pid}/task`).map((id) =>
    readFileSync(`/proc/${pid}/task/${id}/schedstat`, "utf8"),
  );
  const ownMs = threads.reduce((sum, text) => sum + Number.parseInt(text, 10) / 1e6, 0);
  return ownMs + 10 * (Number(children) + Number(childrenInKernel));
}
