// Compares `port-forward` and `exec` with ssh through the manager. A laptop with a credential reaches a task on a worker.
// On the long link, the manager has a round trip of 100 ms to both. A `volume move` and an image also cross it, beside
// rsync over ssh. The column `bare` has three Node processes that only pipe TLS, which is the floor for a forward.
//   npm run bench -- streams [--only near,far,image,move] [--rounds 5] [--megabytes 1000]
// The long link gets a tenth of the bytes. Exits 1 when a bar is missed. Meant for a quiet machine.

import { randomBytes } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { createCredential } from "../test/e2e/support/credentials.js";
import { skepProgram } from "../test/e2e/support/daemon.js";
import { busybox, eventually, type Host, realHosts, startHosts } from "../test/e2e/support/index.js";
import { join as joinSwarm } from "../test/e2e/support/swarm.js";
import { useOf } from "./support/process-use.js";
import { align, type Bars, type Measured, missed, note, table } from "./support/report.js";
import { startSsh } from "./support/ssh.js";

const { values: flags } = parseArgs({
  options: {
    only: { type: "string", default: "near,far,image,move" },
    rounds: { type: "string", default: "5" },
    megabytes: { type: "string", default: "1000" },
  },
});
const timeoutMs = 600_000;
const sides = ["ssh", "skep"] as const;
const peer = `${process.execPath} ${resolve("bench/support/stream-peer.mjs")}`;
const measured: Measured = new Map();
const bars: Record<string, Bars[string]> = {};

const found = realHosts();
if (!found.ok) {
  console.error(`no real hosts: ${found.why}`);
  process.exit(2);
}
await using hosts = await startHosts(3);
const manager = hosts.host(1);
const worker = hosts.host(2);
const laptop = hosts.host(3);
for (const host of [manager, worker]) await host.startDaemon();
await manager.skep(["swarm", "init", "--advertise-addr", manager.address]);
await joinSwarm(worker, manager, "worker");
const { variable } = await createCredential(manager, "laptop", ["--role", "admin"], laptop);
const skep = `env SKEP_ACCESS=${variable} ${skepProgram.join(" ")}`;
const toManager = await startSsh(manager);
const toWorker = await startSsh(worker);
const throughManager = toWorker.replace(" ", ` -o 'ProxyCommand=${toManager} -W %h:%p' `);
await serve();

const memory = [["peak memory in MiB", "manager", "worker"]];
notePeaks("before");
if (flags.only.includes("near")) {
  await streams("", Number(flags.megabytes));
  await compare("1,000 queries", forwarded("ask", 1_000), { atMost: 1.5 });
  await fourAtOnce(Number(flags.megabytes));
}
if (/far|image|move/.test(flags.only)) await manager.network.delay(manager.number, 50, manager.directory);
if (flags.only.includes("far")) await streams(", 100 ms", Number(flags.megabytes) / 10);
if (/image|move/.test(flags.only)) await copies(Number(flags.megabytes) / 10);
notePeaks("after");
console.log(`\n${table(measured, sides, bars, ["bare"])}\n\n${align(memory)}`);
process.exitCode = missed(measured, sides, bars).length > 0 ? 1 : 0;

/** Port 7000 of the task and of its host have the same server. The laptop reaches them on 7001 to 7003. */
async function serve(): Promise<void> {
  await manager.skep(create("app", "--constraint node.role==worker"));
  const [task] = await worker.containers();
  const { json } = await worker.engine.http.ok("GET", `/containers/${task?.id}/json`);
  const start = (host: Host, line: string) =>
    host.start(["sh", "-c", `exec ${line}`], join(host.directory, "streams.log"));
  await start(worker, `nsenter -n -t ${(json as { State: { Pid: number } }).State.Pid} ${peer} serve 7000`);
  await start(worker, `${peer} serve 7000`);
  await start(laptop, `${skep} service port-forward app 7001:7000`);
  await start(laptop, `${toManager} -N -L 7002:${worker.address}:7000`);
  await start(worker, `${peer} relay 7003 tls tcp 127.0.0.1 7000`);
  await start(manager, `${peer} relay 7003 tls tls ${worker.address} 7003`);
  await start(laptop, `${peer} relay 7003 tcp tls ${manager.address} 7003`);
  for (const ask of forwarded("ask", 1)) await eventually(ask, { what: "the forward works", withinMs: 60_000 });
}

async function streams(suffix: string, megabytes: number): Promise<void> {
  const bytes = megabytes * 1e6;
  const dd = `dd if=/dev/zero bs=1000000 count=${megabytes}`;
  const inTask = (line: (run: string) => string): readonly [Work, Work] => [
    () => timed(laptop, `test "$(${line(`${throughManager} busybox`)})" = ${bytes}`),
    () => timed(laptop, `test "$(${line(`${skep} service exec app`)})" = ${bytes}`),
  ];
  // busybox's wc is slower than either tunnel.
  const counted = (run: string) =>
    `${dd} | ${run} dd of=/dev/null bs=1000000 iflag=fullblock 2>&1 | sed -n 's/+0 records in/000000/p'`;
  for (const way of ["down", "up"]) {
    const [theirs, ours, bare] = forwarded(way, bytes);
    await compare(`port-forward, ${way}${suffix}`, suffix ? [theirs, ours] : [theirs, ours, bare]);
  }
  await compare(
    `exec, down${suffix}`,
    inTask((run) => `${run} ${dd} </dev/null | wc -c`),
  );
  await compare(`exec, up${suffix}`, inTask(counted));
}

/** Fails if a node goes Down meanwhile. */
async function fourAtOnce(megabytes: number): Promise<void> {
  const versions = async () => (await manager.skep(["node", "inspect", "-f", "{{.Version.Index}}", "h1", "h2"])).stdout;
  const before = await versions();
  await Promise.all(["down", "up", "down", "up"].map((way) => forwarded(way, megabytes * 1e6)[1]()));
  if ((await versions()) !== before) throw new Error("a node changed its state during four streams");
  console.log("four streams at once: no node went Down");
}

async function copies(megabytes: number): Promise<void> {
  const rsync = (from: Host, ssh: string, file: string) => {
    const [target = "", ...shell] = ssh.split(" ").reverse();
    const copy = join(hosts.run.path, "copy");
    return timed(from, `rm -f ${copy}; rsync -e '${shell.reverse().join(" ")}' ${file} ${target}:${copy}`);
  };
  const file = join(laptop.directory, "layer");
  const push = async () => {
    writeFileSync(file, randomBytes(megabytes * 1e6));
    const docker = `env DOCKER_HOST=unix://${laptop.engine.socketPath}`;
    await timed(laptop, `tar -C ${laptop.directory} -c layer | ${docker} docker import - big:1`);
    return timed(laptop, `${docker} ${skep} image push -q big:1`);
  };
  writeFileSync(file, randomBytes(megabytes * 1e6));
  if (flags.only.includes("image")) await compare("image, 100 ms", [() => rsync(laptop, toManager, file), push]);
  if (!flags.only.includes("move")) return;
  await manager.skep(create("db", "--mount src=data,dst=/data --stop-signal KILL"));
  await manager.skep([
    "service",
    "exec",
    "db",
    "dd",
    "if=/dev/urandom",
    "of=/data/f",
    "bs=1000000",
    `count=${megabytes}`,
  ]);
  const move = async () => {
    const other = (await worker.containers()).some(({ name }) => name.includes("db.")) ? manager : worker;
    const ms = await timed(laptop, `${skep} volume move data ${other.name}`);
    await manager.skep(["volume", "dismiss", "data"], { mayFail: true });
    return ms;
  };
  await compare("volume move, 100 ms", [() => rsync(manager, toWorker, file), move]);
}

/** Resolves with its milliseconds. */
type Work = () => Promise<number>;

async function compare(
  name: string,
  [theirs, ours, bare]: readonly [Work, Work, Work?],
  bar: Bars[string] = { atMost: 1.43 },
): Promise<void> {
  bars[name] = bar;
  for (let round = 1; round <= Number(flags.rounds); round++) {
    const theirMs = await theirs();
    const before = processorSeconds();
    const times = [theirMs, await ours()];
    for (const [at, side] of sides.entries()) note(measured, name, side, times[at] ?? 0);
    const used = processorSeconds().map((seconds, at) => (seconds - (before[at] ?? 0)).toFixed(2));
    if (bare) note(measured, name, "bare", await bare());
    const took = times.map((ms) => (ms / 1000).toFixed(2));
    console.log(
      `${name}, round ${round}: ${took.join(" s and ")} s; processor of the daemons: ${used.join(" s and ")} s`,
    );
  }
}

function forwarded(mode: string, amount: number): readonly [Work, Work, Work] {
  const at = (port: number) => async () =>
    Number((await laptop.exec(["sh", "-c", `${peer} ${mode} ${port} ${amount}`], { timeoutMs })).stdout);
  return [at(7002), at(7001), at(7003)];
}

async function timed(host: Host, script: string): Promise<number> {
  const startMs = performance.now();
  await host.exec(["sh", "-ec", script], { timeoutMs });
  return performance.now() - startMs;
}

/** A move would otherwise end with 5 s in which it only watches the new task. */
function create(name: string, flags: string): readonly string[] {
  return `service create -q --name ${name} --no-resolve-image --update-monitor 1ms ${flags} ${busybox.name} sleep 99999`.split(
    " ",
  );
}

function processorSeconds(): readonly number[] {
  return [manager, worker].map(({ daemon }) => useOf(daemon.pid ?? 0).cpuSeconds);
}

function notePeaks(name: string): void {
  memory.push([name, ...[manager, worker].map(({ daemon }) => useOf(daemon.pid ?? 0).peakMiB.toFixed(0))]);
}
