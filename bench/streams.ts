// Compares `port-forward` with `ssh -L`, and `exec` with `docker exec` over ssh. A laptop with a credential reaches a task
// on a worker, through the manager. An image and a `volume move` are compared with rsync over ssh. The column `bare` has
// three Node processes that only pipe TLS. A row's CPU time is that of all processes on all hosts.
//   npm run bench -- streams [--only near,queries,copies,far,image,move] [--rounds 5] [--megabytes 1000] [--beside COMMIT]
// `far`, `image` and `move` use a long link, where the manager has a round trip of 100 ms to both other hosts. That link
// gets a tenth of the bytes, and `copies` half. Exits 1 when a bar is missed. Meant for a quiet machine.

import { randomBytes } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { createCredential } from "../test/e2e/support/credentials.ts";
import { busybox, eventually, type Host, realHosts, startHosts } from "../test/e2e/support/index.ts";
import { join as joinSwarm } from "../test/e2e/support/swarm.ts";
import { besideOption, type Version, versionsOf } from "./support/beside.ts";
import { descendantsCpuSeconds, useOf } from "./support/process-use.ts";
import { align, type Bars, type Measured, missed, note, table } from "./support/report.ts";
import { startSsh } from "./support/ssh.ts";

const { values: flags } = parseArgs({
  options: {
    only: { type: "string", default: "near,queries,copies,far,image,move" },
    rounds: { type: "string", default: "5" },
    megabytes: { type: "string", default: "1000" },
    ...besideOption,
  },
});
const timeoutMs = 600_000;
const sides = ["ssh", "skep"] as const;
const ports = { task: 7000, ssh: 7001, bare: 7002, firstSwarm: 7003 } as const;
const peer = `${process.execPath} ${resolve("bench/support/stream-peer.mjs")}`;
const timeBar = { atMost: 1.43 };
const measured: Measured = new Map();
const bars: Record<string, Bars[string]> = {};

interface Swarm {
  readonly name: string;
  readonly manager: Host;
  readonly worker: Host;
  /** The start of a shell command that runs this version's CLI with a credential. */
  readonly skep: string;
  /** The laptop's port that is forwarded to the task. */
  readonly port: number;
}

interface Sample {
  readonly ms: number;
  readonly cpuMs: number;
  readonly stdout: string;
}

type Work = () => Promise<Sample>;

const found = realHosts();
if (!found.ok) {
  console.error(`no real hosts: ${found.why}`);
  process.exit(2);
}
const versions = versionsOf(flags.beside);
await using hosts = await startHosts(1 + 2 * versions.length);
const laptop = hosts.host(1);
const swarms = await Promise.all(versions.map(startSwarm));
const [checkout] = swarms as [Swarm];
const toManager = await startSsh(checkout.manager);
const toWorker = await startSsh(checkout.worker);
await startOtherForwards(checkout);

const has = (part: string): boolean => flags.only.split(",").includes(part);
const size = Number(flags.megabytes);
const memory = [["peak memory in MiB", "manager", "worker"]];
notePeaks("before");
if (has("near")) {
  await streams("", size);
  await fourAtOnce(size);
}
if (has("queries")) await compare("1,000 queries", forwarded("ask", 1_000), { time: { atMost: 1.3 } });
if (has("copies")) for (const copy of [image, move]) await copy("", size / 2);
if (["far", "image", "move"].some(has))
  for (const { manager } of swarms) await manager.network.delay(manager.number, 50, manager.directory);
if (has("far")) await streams(", 100 ms", size / 10);
if (has("image")) await image(", 100 ms", size / 10);
if (has("move")) await move(", 100 ms", size / 10);
notePeaks("after");
const others = [...(flags.beside ? [flags.beside] : []), "bare"];
console.log(`\n${table(measured, sides, bars, others)}\n\n${align(memory)}`);
process.exitCode = missed(measured, sides, bars).length > 0 ? 1 : 0;

async function startSwarm({ name, program }: Version, index: number): Promise<Swarm> {
  const manager = hosts.host(2 + 2 * index);
  const worker = hosts.host(3 + 2 * index);
  for (const host of [manager, worker]) {
    host.daemon.program = [...program.slice(0, 1), "--trace-gc", ...program.slice(1)];
    await host.startDaemon();
    // The host's CLI may run the same program, and its output must stay clean.
    host.daemon.program = program;
  }
  await manager.skep(["swarm", "init", "--advertise-addr", manager.address]);
  await joinSwarm(worker, manager, "worker");
  const { variable } = await createCredential(manager, `laptop-${index}`, ["--role", "admin"], laptop);
  const skep = `env SKEP_ACCESS=${variable} ${program.join(" ")}`;
  const port = ports.firstSwarm + index;
  await manager.skep(create("app", "--constraint node.role==worker"));
  const { json } = await worker.engine.http.ok("GET", `/containers/${await taskOn(worker)}/json`);
  await start(worker, `nsenter -n -t ${(json as { State: { Pid: number } }).State.Pid} ${peer} serve ${ports.task}`);
  await start(laptop, `${skep} service port-forward app ${port}:${ports.task}`);
  return { name, manager, worker, skep, port };
}

/** The worker's host has the same server as its task. */
async function startOtherForwards({ manager, worker }: Swarm): Promise<void> {
  await start(worker, `${peer} serve ${ports.task}`);
  await start(laptop, `${toManager} -N -L ${ports.ssh}:${worker.address}:${ports.task}`);
  await start(worker, `${peer} relay ${ports.bare} tls tcp 127.0.0.1 ${ports.task}`);
  await start(manager, `${peer} relay ${ports.bare} tls tls ${worker.address} ${ports.bare}`);
  await start(laptop, `${peer} relay ${ports.bare} tcp tls ${manager.address} ${ports.bare}`);
  for (const ask of Object.values(forwarded("ask", 1)))
    await eventually(ask, { what: "the forward works", withinMs: 60_000 });
}

async function streams(suffix: string, megabytes: number): Promise<void> {
  const bytes = megabytes * 1e6;
  const dd = `dd if=/dev/zero bs=1000000 count=${megabytes}`;
  const { worker } = checkout;
  const throughManager = toWorker.replace(" ", ` -o 'ProxyCommand=${toManager} -W %h:%p' `);
  const docker = (await worker.exec(["sh", "-c", "command -v docker"])).stdout.trim();
  const dockerExec = `${docker} -H unix://${worker.engine.socketPath} exec -i ${await taskOn(worker)}`;
  const inTask = (line: (run: string) => string): Record<string, Work> => {
    const checked = (run: string) => timed(laptop, `test "$(${line(run)})" = ${bytes}`);
    return {
      ssh: () => checked(`${throughManager} ${dockerExec}`),
      ...inEachSwarm(({ skep }) => checked(`${skep} service exec app`)),
    };
  };
  const scripts = {
    down: (run: string) => `${run} ${dd} </dev/null | wc -c`,
    // busybox's wc is slower than either tunnel.
    up: (run: string) =>
      `${dd} | ${run} dd of=/dev/null bs=1000000 iflag=fullblock 2>&1 | sed -n 's/+0 records in/000000/p'`,
  };
  const barsWith = (atMost: number) => ({ time: timeBar, ...(suffix === "" && { cpu: { atMost } }) });
  for (const way of Object.keys(scripts)) {
    const { bare, ...works } = forwarded(way, bytes);
    await compare(`port-forward, ${way}${suffix}`, suffix ? works : { ...works, bare }, barsWith(1.5));
  }
  for (const [way, script] of Object.entries(scripts))
    await compare(`exec, ${way}${suffix}`, inTask(script), barsWith(1));
}

/** Fails if a node goes Down meanwhile. */
async function fourAtOnce(megabytes: number): Promise<void> {
  for (const { name, manager, worker, port } of swarms) {
    const inspect = ["node", "inspect", "-f", "{{.Version.Index}}", manager.name, worker.name];
    const before = (await manager.skep(inspect)).stdout;
    await Promise.all(["down", "up", "down", "up"].map((way) => throughPort(port, way, megabytes * 1e6)));
    if ((await manager.skep(inspect)).stdout !== before)
      throw new Error("a node changed its state during four streams");
    console.log(`four streams at once, ${name}: no node went Down`);
  }
}

async function image(suffix: string, megabytes: number): Promise<void> {
  const docker = `env DOCKER_HOST=unix://${laptop.engine.socketPath}`;
  const push = async ({ skep }: Swarm) => {
    randomFile(megabytes);
    await timed(laptop, `tar -C ${laptop.directory} -c layer | ${docker} docker import - big:1`);
    const sample = await timed(laptop, `${docker} ${skep} image push -q big:1`);
    await timed(laptop, `${docker} docker image rm big:1`);
    return sample;
  };
  const works = { ssh: () => rsync(laptop, toManager, randomFile(megabytes)), ...inEachSwarm(push) };
  await compare(`image${suffix}`, works, suffix ? { time: timeBar } : {});
}

async function move(suffix: string, megabytes: number): Promise<void> {
  const name = suffix ? "far" : "near";
  for (const { manager } of swarms) {
    await manager.skep(create(name, `--mount src=${name},dst=/data --stop-signal KILL`));
    await manager.skep(`service exec ${name} dd if=/dev/urandom of=/data/f bs=1000000 count=${megabytes}`.split(" "));
  }
  const moveOnce = async ({ manager, worker, skep }: Swarm) => {
    const other = (await taskOn(worker, name)) ? manager : worker;
    const sample = await timed(laptop, `${skep} volume move ${name} ${other.name}`);
    await manager.skep(["volume", "dismiss", name], { mayFail: true });
    return sample;
  };
  const file = randomFile(megabytes);
  const works = { ssh: () => rsync(checkout.manager, toWorker, file), ...inEachSwarm(moveOnce) };
  await compare(`volume move${suffix}`, works, suffix ? { time: timeBar } : {});
}

function randomFile(megabytes: number): string {
  const file = join(laptop.directory, "layer");
  writeFileSync(file, randomBytes(megabytes * 1e6));
  return file;
}

function rsync(from: Host, ssh: string, file: string): Promise<Sample> {
  const [target = "", ...shell] = ssh.split(" ").reverse();
  const copy = join(hosts.run.path, "copy");
  return timed(from, `rm -f ${copy}; rsync -e '${shell.reverse().join(" ")}' ${file} ${target}:${copy}`);
}

/** Runs the sides in turns. */
async function compare(name: string, works: Record<string, Work>, { time, cpu }: Partial<Bars>): Promise<void> {
  if (time) bars[name] = time;
  if (cpu) bars[`${name}: CPU`] = cpu;
  for (let round = 1; round <= Number(flags.rounds); round++) {
    for (const [side, work] of Object.entries(works)) {
      const swarm = swarms.find((each) => each.name === side);
      const daemons = swarm ? [swarm.manager, swarm.worker].map(watchDaemon) : [];
      const { ms, cpuMs } = await work();
      note(measured, name, side, ms);
      note(measured, `${name}: CPU`, side, cpuMs);
      const totals = `${(ms / 1000).toFixed(2)} s, CPU ${(cpuMs / 1000).toFixed(2)} s`;
      console.log([`${name}, round ${round}, ${side}: ${totals}`, ...daemons.map((used) => used())].join("; "));
    }
  }
}

/** Returns a function that describes what the daemon has used since this call. */
function watchDaemon(host: Host): () => string {
  const seconds = () => useOf(host.daemon.pid ?? 0).cpuSeconds;
  const collections = () => readFileSync(join(host.directory, "skep.log"), "latin1").split(": Mark-").length;
  const before = { seconds: seconds(), collections: collections() };
  return () =>
    `${host.number % 2 === 0 ? "manager" : "worker"} ${(seconds() - before.seconds).toFixed(2)} s, ${collections() - before.collections} full collections`;
}

function inEachSwarm(work: (swarm: Swarm) => Promise<Sample>): Record<string, Work> {
  return Object.fromEntries(swarms.map((swarm) => [swarm.name, () => work(swarm)]));
}

function forwarded(mode: string, amount: number) {
  return {
    ssh: () => throughPort(ports.ssh, mode, amount),
    ...inEachSwarm(({ port }) => throughPort(port, mode, amount)),
    bare: () => throughPort(ports.bare, mode, amount),
  };
}

/** The client's own time leaves out its start. */
async function throughPort(port: number, mode: string, amount: number): Promise<Sample> {
  const sample = await timed(laptop, `${peer} ${mode} ${port} ${amount}`);
  return { ...sample, ms: Number(sample.stdout) };
}

async function timed(host: Host, script: string): Promise<Sample> {
  const cpuSeconds = descendantsCpuSeconds(process.pid);
  const startMs = performance.now();
  const { stdout } = await host.exec(["sh", "-ec", script], { timeoutMs });
  const ms = performance.now() - startMs;
  return { ms, cpuMs: (descendantsCpuSeconds(process.pid) - cpuSeconds) * 1000, stdout };
}

function start(host: Host, line: string): Promise<unknown> {
  return host.start(["sh", "-c", `exec ${line}`], join(host.directory, "streams.log"));
}

async function taskOn(host: Host, service = "app"): Promise<string | undefined> {
  return (await host.containers([`com.docker.swarm.service.name=${service}`]))[0]?.id;
}

/** A move would otherwise end with 5 s in which it only watches the new task. */
function create(name: string, flags: string): readonly string[] {
  return `service create -q --name ${name} --no-resolve-image --update-monitor 1ms ${flags} ${busybox.name} sleep 99999`.split(
    " ",
  );
}

function notePeaks(when: string): void {
  for (const { name, manager, worker } of swarms)
    memory.push([
      `${name}, ${when}`,
      ...[manager, worker].map(({ daemon }) => useOf(daemon.pid ?? 0).peakMiB.toFixed(0)),
    ]);
}
