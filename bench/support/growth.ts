// The leader's CPU time for commands at two sizes, and its longest stall. The leader is the real daemon with an embedded
// engine, so this needs neither root nor a quiet machine.

import { execFile } from "node:child_process";
import { mkdirSync, mkdtempDisposableSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { promisify } from "node:util";
import { eventually } from "../../test/e2e/support/eventually.ts";
import { median } from "./cluster.ts";
import { LoopbackManager } from "./loopback-manager.ts";
import { align } from "./report.ts";
import type { Version } from "./side.ts";

const stallMsMax = 200;
const commandMs = 600_000;
/** Longer than the leader reuses a scan for problems. */
const pauseMs = 1_500;
/** By then the last release has converged, so a rollback can return to it. */
const monitoredMs = 7_000;
/** By then the daemon has written its last delay. */
const lagLineMs = 300;
const image = "busybox:latest";
const command = ["sleep", "1000000"];

interface Command {
  readonly line: string;
  /** The services in its Compose file, given the size. */
  readonly services?: (size: number) => number;
  readonly variable?: string;
  /** Absent: `pauseMs`. */
  readonly waitMs?: number;
  readonly growthMax?: number;
  readonly msMax?: number;
}

interface Case {
  readonly sizes: readonly [number, number];
  /** The replicas of each service that exists before the commands. Absent: only one runs, so the node has the image. */
  readonly replicas?: number;
  /** A round runs them in this order, and leaves the services as they were before it. */
  readonly commands: readonly Command[];
}

const up = "compose up -d --pull never";
const dryUp = "compose --dry-run up -d --pull never";
const cases: Readonly<Record<string, Case>> = {
  status: { sizes: [100, 2_000], replicas: 0, commands: [{ line: "system status", growthMax: 25 }] },
  plan: { sizes: [100, 1_000], commands: [{ line: dryUp, services: (size) => size, msMax: 10_000 }] },
  running: {
    sizes: [50, 500],
    replicas: 1,
    commands: [
      { line: "system status" },
      { line: "service explain stack0_s0" },
      { line: "node update --availability drain --plan m1", growthMax: 10 },
    ],
  },
  neighbour: {
    sizes: [50, 500],
    replicas: 1,
    commands: [
      { line: up, services: () => 3, growthMax: 1.5 },
      { line: "compose down", services: () => 3, growthMax: 1.5 },
    ],
  },
  project: {
    sizes: [30, 300],
    commands: [
      { line: up, services: (size) => size, growthMax: 12 },
      { line: dryUp, services: (size) => size, variable: "changed", growthMax: 12 },
      { line: up, services: (size) => size, variable: "changed", waitMs: monitoredMs, growthMax: 12 },
      { line: "stack rollback --yes shop", growthMax: 12 },
      { line: "compose down", services: (size) => size, growthMax: 12 },
    ],
  },
};

interface Cost {
  readonly ms: number;
  readonly stallMs: number;
}

/** Returns whether the first version has met its aims. `names`: the cases to run, or else all. */
export async function measureGrowth(versions: readonly Version[], rounds: number, names = Object.keys(cases)) {
  const rows: string[][] = [];
  for (const [name, each] of Object.entries(cases).filter(([key]) => names.includes(key)))
    for (const version of versions) {
      const small = await costsOf(version, each, each.sizes[0], rounds);
      const large = await costsOf(version, each, each.sizes[1], rounds);
      for (const [at, { line, growthMax = Infinity, msMax = Infinity }] of each.commands.entries()) {
        const from = small[at]?.ms ?? Number.NaN;
        const { ms = Number.NaN, stallMs = Number.NaN } = large[at] ?? {};
        const isMet = ms / from <= growthMax && ms <= msMax && stallMs <= stallMsMax;
        const figures = [from, ms, stallMs].map((value) => `${value.toFixed(0)} ms`);
        const growth = `${(ms / from).toFixed(1)}×`;
        rows.push([version.name, name, line, each.sizes.join(", "), ...figures, growth, isMet ? "met" : "MISSED"]);
      }
    }
  console.log(align([["version", "case", "command", "services", "small", "large", "stall", "growth", ""], ...rows]));
  return !rows.some((row) => row[0] === versions[0]?.name && row.includes("MISSED"));
}

async function costsOf({ program }: Version, { sizes, replicas, commands }: Case, size: number, rounds: number) {
  using root = mkdtempDisposableSync(join(process.env["SKEP_BENCH_DIR"] ?? tmpdir(), "skep-growth-"));
  const profiles = process.env["SKEP_BENCH_PROFILES"];
  const nodeFlags = profiles ? ["--cpu-prof", "--cpu-prof-dir", profiles] : [];
  const manager = await LoopbackManager.start({ name: "m1", directory: root.path, nodeFlags, program });
  const cwd = join(root.path, "shop");
  mkdirSync(cwd);
  const env = { ...process.env, SKEP_HOST: `unix://${manager.http.socketPath}` };
  const [node = "node", ...own] = program;
  try {
    await manager.http.ok("POST", "/swarm/init", { body: { ListenAddr: manager.addr, AdvertiseAddr: manager.addr } });
    await fill(manager, replicas === undefined ? 1 : size, replicas ?? 1);
    const costOf = async (
      { line, services, variable = "", waitMs = pauseMs }: Command,
      isWatched: boolean,
    ): Promise<Cost> => {
      if (services) writeFileSync(join(cwd, "compose.yaml"), composeFile(services(size), variable));
      await delay(waitMs);
      const sinceMs = Date.now();
      const beforeMs = cpuMsOf(manager.pid);
      const options = { cwd, env, timeout: commandMs, maxBuffer: 2 ** 28 };
      const ms = await promisify(execFile)(node, [...own, ...line.split(" ")], options).then(
        () => cpuMsOf(manager.pid) - beforeMs,
        ({ stderr }) => {
          console.log(`${line} failed with ${size} services: ${String(stderr).trim().slice(-300)}`);
          return Number.NaN;
        },
      );
      await delay(lagLineMs);
      return { ms, stallMs: isWatched ? manager.lagSince(sinceMs).itsOwn : 0 };
    };
    const round = (isWatched: boolean) => Array.fromAsync(commands, (each) => costOf(each, isWatched));
    const timed = await Array.fromAsync({ length: rounds }, () => round(false));
    // The watch for stalls takes CPU time too, so it gets a round of its own.
    manager.watchLag();
    const watched = size === sizes[1] ? await round(true) : [];
    return commands.map((_, at) => ({
      ms: median(timed.map((costs) => costs[at]?.ms ?? Number.NaN)),
      stallMs: watched[at]?.stallMs ?? 0,
    }));
  } finally {
    await manager.end();
  }
}

/** Of the main thread, in finer steps than `useOf` gives. */
function cpuMsOf(pid: number): number {
  return Number(readFileSync(`/proc/${pid}/schedstat`, "latin1").split(" ", 1)[0]) / 1e6;
}

/** Stacks of five services, each with a volume of its own. */
async function fill({ http }: LoopbackManager, size: number, Replicas: number): Promise<void> {
  for (let at = 0; at < size; at += 1) {
    const stack = `stack${Math.floor(at / 5)}`;
    const Labels = { "com.docker.stack.namespace": stack };
    const Name = `${stack}_s${at % 5}`;
    const Mounts = [{ Type: "volume", Source: `${Name}-data`, Target: "/data", VolumeOptions: { Labels } }];
    const TaskTemplate = { ContainerSpec: { Image: image, Command: command, Mounts } };
    const body = { Name, Labels, TaskTemplate, Mode: { Replicated: { Replicas } } };
    await http.ok("POST", "/services/create", { body });
  }
  const allRun = async (): Promise<boolean> => {
    const tasks = (await http.ok("GET", "/tasks")).json as readonly { Status: { State: string } }[];
    return tasks.filter(({ Status }) => Status.State === "running").length === size * Replicas;
  };
  await eventually(allRun, { what: "all tasks run", withinMs: commandMs, everyMs: 2_000 });
}

/**
 * Each service has a volume. The embedded engine has no networks. With `init`, a task stops at once, so the figure for
 * `down` does not include ten seconds of the leader's background work.
 */
function composeFile(count: number, variable: string): string {
  const names = Array.from({ length: count }, (_, at) => `s${at}`);
  const service = (name: string) => ({
    image,
    command,
    init: true,
    environment: { VARIABLE: variable },
    volumes: [`${name}:/data`],
    network_mode: "none",
  });
  return JSON.stringify({
    services: Object.fromEntries(names.map((name) => [name, service(name)])),
    volumes: Object.fromEntries(names.map((name) => [name, {}])),
  });
}
