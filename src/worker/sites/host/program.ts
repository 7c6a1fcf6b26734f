// Runs the host's `haproxy`, and finds its processes.

import type { ChildProcess } from "node:child_process";
import { rmSync, writeFileSync } from "node:fs";
import { readdir, readFile, readlink, stat } from "node:fs/promises";
import { availableParallelism, totalmem } from "node:os";
import { basename, join } from "node:path";
import { setImmediate } from "node:timers/promises";
import {
  deletedCodeOf,
  findPrograms,
  makeDirectories,
  pathDirectories,
  runProgram,
  startSupervised,
  withUsualPriority,
} from "../../../base/host/index.ts";
import { type Build, parseBuild } from "../build.ts";
import type { HostSize } from "../capacity.ts";
import { configFile, directoryVariable, type ProxyFacts } from "../config.ts";

/** The longest start. A thousand certificates take seconds. */
const startMs = 120_000;
/** Each process that still has a websocket keeps its threads. */
const threadsMax = 8;
/** Otherwise glibc returns freed buffers to the kernel at once, and the next requests pay page faults for them. */
const keepsBuffers = { MALLOC_TRIM_THRESHOLD_: String(32 * 1024 * 1024) };
const batchFiles = 100;
const installText = "install it with 'apt-get install haproxy' or 'dnf install haproxy'";

export interface Program extends Build, HostSize, Pick<ProxyFacts, "threads"> {
  readonly path: string;
  /** Changes when a package replaces the program. */
  readonly stamp: string | undefined;
}

export interface Outcome {
  readonly isOk: boolean;
  readonly output: string;
}

/** The places in which `haproxy` is looked for. A service's PATH may lack the directories for administrators. */
export function programDirectories(): readonly string[] {
  return [...pathDirectories(), "/usr/local/sbin", "/usr/sbin"];
}

/** Rejects with an error that says how to fix it. It does not run the `known` program again. */
export async function findProgram(
  directories: readonly string[],
  signal: AbortSignal,
  known?: Program,
): Promise<Program> {
  const [path] = await findPrograms("haproxy", directories);
  if (path === undefined) throw new Error(`haproxy is not installed: ${installText}`);
  const stamp = await stampOf(path);
  const build = known?.stamp !== undefined && known.stamp === stamp ? known : await buildOf(path, signal);
  const filesMax = Number(/^Max open files +\S+ +(\d+)/m.exec(await readFile("/proc/self/limits", "utf8"))?.[1]);
  return {
    ...build,
    path,
    stamp,
    threads: Math.min(threadsMax, availableParallelism()),
    memoryBytes: Math.min(totalmem(), process.constrainedMemory() || Infinity),
    filesMax,
  };
}

async function buildOf(path: string, signal: AbortSignal): Promise<Build> {
  const { output } = await run([path, "-vv"], "/", signal);
  const build = parseBuild(output);
  if (build === undefined) throw new Error(`${path} failed to run: ${output.trim() || "it gave no reason"}`);
  const { version } = build;
  // 204 stands for 2.4.
  if (version < 204) {
    throw new Error(`haproxy ${Math.floor(version / 100)}.${version % 100} is too old: install version 2.4 or newer`);
  }
  return build;
}

/** Whether another file has taken the program's place. A program that is only missing serves on. */
export async function isReplaced({ path, stamp }: Program): Promise<boolean> {
  return ((await stampOf(path)) ?? stamp) !== stamp;
}

/** Whether the process has a library, such as OpenSSL, that an update has replaced. */
export async function hasOldLibrary(pid: number): Promise<boolean> {
  return (await deletedCodeOf(pid)).some((path) => /\.so(\.[^/]*)?$/.test(path));
}

async function stampOf(path: string): Promise<string | undefined> {
  const file = await stat(path).catch(() => undefined);
  return file && `${file.ino} ${file.size} ${file.mtimeMs}`;
}

/** Resolves when the process listens, in a session of its own. It does not inherit the daemon's priority. */
export function start({ path }: Program, directory: string, sockets: string | undefined, signal: AbortSignal) {
  const words = ["-D", "-f", join(directory, configFile), ...(sockets === undefined ? [] : ["-x", sockets])];
  return run(withUsualPriority([path, ...words]), directory, signal);
}

/** The process ends with the daemon at the latest. */
export function startInForeground({ path }: Program, cwd: string): ChildProcess {
  const stdio = ["ignore", "ignore", "ignore", "ignore", "pipe"] as const;
  return startSupervised([path, "-db", "-f", configFile], { cwd, env: environmentOf(cwd), stdio: [...stdio] });
}

export function check({ path }: Program, directory: string, signal: AbortSignal): Promise<Outcome> {
  return run([path, "-c", "-f", configFile], directory, signal);
}

async function run(command: readonly string[], cwd: string, signal: AbortSignal): Promise<Outcome> {
  const env = environmentOf(cwd);
  const { code, stdout, stderr } = await runProgram(command, { cwd, env, signal, detached: true, timeoutMs: startMs });
  return { isOk: code === 0, output: stdout + stderr };
}

function environmentOf(cwd: string): NodeJS.ProcessEnv {
  return { PATH: process.env["PATH"], LC_ALL: "C", ...keepsBuffers, [directoryVariable]: basename(cwd) };
}

export async function writeFiles(directory: string, files: ReadonlyMap<string, string>): Promise<void> {
  await makeDirectories(directory, 0o700);
  await inBatches([...files], ([name, text]) => writeFileSync(join(directory, name), text, { mode: 0o600 }));
}

export function removeFiles(directory: string, names: readonly string[]): Promise<void> {
  return inBatches(names, (name) => rmSync(join(directory, name), { force: true }));
}

/** The files are in memory, where a synchronous call costs a fraction of an asynchronous one. Each certificate has a file. */
async function inBatches<T>(items: readonly T[], act: (item: T) => void): Promise<void> {
  for (const [at, item] of items.entries()) {
    act(item);
    if ((at + 1) % batchFiles === 0) await setImmediate();
  }
}

/** The directory below `root` with which this process was started. Undefined: it has ended, or is another program. */
export async function directoryOf(pid: number, root: string): Promise<string | undefined> {
  const words = (await readFile(`/proc/${pid}/cmdline`, "utf8").catch(() => "")).split("\0");
  const config = words[1] === "-D" && words[2] === "-f" ? words[3] : undefined;
  return config?.startsWith(`${root}/`) ? config.slice(0, config.lastIndexOf("/")) : undefined;
}

/** Asks the kernel, because a daemon may have died before it could note a process. */
export async function processesOf(root: string): Promise<ReadonlyMap<number, string>> {
  const found = new Map<number, string>();
  const mounts = (pid: number | "self") => readlink(`/proc/${pid}/ns/mnt`).catch(() => undefined);
  for (const pid of (await readdir("/proc")).map(Number).filter(Boolean)) {
    const directory = await directoryOf(pid, root);
    // A daemon in a container may have a directory with the same path.
    if (directory !== undefined && (await mounts(pid)) === (await mounts("self"))) found.set(pid, directory);
  }
  return found;
}

/** Checks the process first, because its id may have been given again. */
export async function signalProcess(pid: number, root: string, name: "SIGUSR1" | "SIGKILL"): Promise<void> {
  try {
    if ((await directoryOf(pid, root)) !== undefined) process.kill(pid, name);
  } catch {
    // The process has ended already.
  }
}

/** 0: the process has ended. */
export async function memoryOf(pid: number): Promise<number> {
  const status = await readFile(`/proc/${pid}/status`, "utf8").catch(() => "");
  return Number(/^RssAnon:\s+(\d+)/m.exec(status)?.[1] ?? 0) * 1024;
}
