// A manager as a process on this machine's loopback: the real daemon with an embedded engine.

import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, openSync, readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { freePort } from "../../scripts/free-ports.ts";
import { skepProgram } from "../../test/e2e/support/daemon.ts";
import { eventually } from "../../test/e2e/support/eventually.ts";
import { DockerHttp } from "../../test/e2e/support/http.ts";
import { type ProcessUse, useOf } from "./process-use.ts";

const startMs = 60_000;

export interface LoopbackManagerOptions {
  readonly name: string;
  readonly directory: string;
  /** More arguments for node. They override those of the program itself. */
  readonly nodeFlags: readonly string[];
  /** Absent: that of the checkout. */
  readonly program?: readonly string[];
}

/** The longest the loop was late, in milliseconds. */
export interface LoopLag {
  readonly byTheClock: number;
  readonly itsOwn: number;
}

export class LoopbackManager {
  readonly name: string;
  readonly addr: string;
  readonly http: DockerHttp;
  readonly #lagPath: string;
  readonly #logPath: string;
  readonly #process: ChildProcess;

  private constructor(
    { name, directory, nodeFlags, program: whole = skepProgram }: LoopbackManagerOptions,
    port: number,
  ) {
    this.name = name;
    this.addr = `127.0.0.1:${port}`;
    mkdirSync(directory, { recursive: true });
    this.#lagPath = join(directory, "lag");
    this.http = new DockerHttp(join(directory, "skep.sock"));
    const preload = `file://${resolve("bench/support/loop-turns.mjs")}?out=${encodeURIComponent(this.#lagPath)}`;
    const [node = "node", ...own] = whole;
    const ownFlags = own.slice(0, own.indexOf("--"));
    const program = own.slice(own.indexOf("--"));
    this.#logPath = join(directory, "skep.log");
    const log = openSync(this.#logPath, "w");
    const data = ["--data-dir", join(directory, "data"), "--host", `unix://${this.http.socketPath}`];
    // No process outlives the bench, however the bench ends.
    process.once("exit", () => this.#process.kill("SIGKILL"));
    this.#process = spawn(
      node,
      [
        ...[...ownFlags, ...nodeFlags, "--import", preload, ...program],
        ...["daemon", ...data, "--engine", "embedded:", "--name", name],
      ],
      { stdio: ["ignore", log, log] },
    );
  }

  /** Resolves when the daemon runs. It is in no swarm yet. */
  static async start(options: LoopbackManagerOptions): Promise<LoopbackManager> {
    const manager = new LoopbackManager(options, await freePort());
    await eventually(async () => (await manager.http.get("/_ping")).status === 200, {
      what: `${options.name} answers`,
      withinMs: startMs,
      everyMs: 50,
    });
    return manager;
  }

  get pid(): number {
    return this.#process.pid ?? 0;
  }

  get use(): ProcessUse {
    return useOf(this.pid);
  }

  /** Starts recording the event loop's delays for `lagSince`. */
  watchLag(): void {
    this.#process.kill("SIGURG");
  }

  /** The longest delays since a wall time. */
  lagSince(sinceMs: number): LoopLag {
    const lines = readFileSync(this.#lagPath, "latin1").trim().split("\n");
    const rows = lines.map((line) => line.split(" ").map(Number)).filter(([at = 0]) => at >= sinceMs);
    if (rows.length === 0) throw new Error(`${this.name} recorded no delays`);
    const most = (column: number): number => Math.max(0, ...rows.map((row) => row[column] ?? 0));
    return { byTheClock: most(1), itsOwn: most(2) };
  }

  /** The warnings and errors in its log. */
  get complaints(): readonly string[] {
    return readFileSync(this.#logPath, "utf8")
      .split("\n")
      .filter((line) => /\b(WARN|ERROR|warn|error)\b/.test(line));
  }

  /** The lines of its log so far that contain `text`. */
  linesWith(text: string): readonly string[] {
    return readFileSync(this.#logPath, "utf8")
      .split("\n")
      .filter((line) => line.includes(text));
  }

  /** Sends SIGKILL, and resolves when the process is gone. */
  async kill(): Promise<void> {
    this.http.close();
    const exited = once(this.#process, "exit");
    this.#process.kill("SIGKILL");
    await exited;
  }

  /** Ends the daemon cleanly, so that node writes its profile. */
  async end(): Promise<void> {
    this.http.close();
    if (this.#process.exitCode !== null || this.#process.signalCode !== null) return;
    const exited = once(this.#process, "exit");
    this.#process.kill("SIGTERM");
    await exited;
  }
}

/**
 * The first manager makes a swarm, and the others join it. No tasks run on them. Resolves with the first, which leads.
 */
export async function formManagers(managers: readonly LoopbackManager[]): Promise<LoopbackManager> {
  const [first, ...others] = managers;
  if (first === undefined) return missing();
  const drained = { Availability: "drain" };
  const own = { ListenAddr: first.addr, AdvertiseAddr: first.addr, ...drained };
  await first.http.ok("POST", "/swarm/init", { body: own });
  const JoinToken = (await joinTokens(first)).Manager;
  for (const { http, addr } of others) {
    const body = { ListenAddr: addr, AdvertiseAddr: addr, RemoteAddrs: [first.addr], JoinToken, ...drained };
    await http.ok("POST", "/swarm/join", { body });
  }
  return first;
}

/** The manager that leads, according to the managers themselves. */
export async function leaderOf(managers: readonly LoopbackManager[]): Promise<LoopbackManager> {
  const { value } = await eventually(
    async () => {
      const { json } = await (managers[0] ?? missing()).http.ok("GET", "/nodes");
      const nodes = json as readonly {
        readonly ManagerStatus?: { readonly Leader?: boolean; readonly Addr: string };
      }[];
      const addr = nodes.find(({ ManagerStatus }) => ManagerStatus?.Leader === true)?.ManagerStatus?.Addr;
      return managers.find((each) => each.addr === addr);
    },
    { what: "a manager leads", withinMs: startMs },
  );
  return value;
}

function missing(): never {
  throw new Error("a swarm needs a manager");
}

export async function joinTokens({ http }: LoopbackManager): Promise<{ Manager: string; Worker: string }> {
  const { json } = await http.ok("GET", "/swarm");
  return (json as { JoinTokens: { Manager: string; Worker: string } }).JoinTokens;
}
