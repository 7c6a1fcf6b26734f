// The HAProxy processes of one daemon. The newest takes the connections, and the older ones finish theirs. There is no
// master process: a new process gets the listening sockets from the one before it.

import { once } from "node:events";
import { rm } from "node:fs/promises";
import { connect, type Socket } from "node:net";
import { totalmem } from "node:os";
import { basename, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { Log } from "../../../base/index.ts";
import type { ReachedLimit, SiteRequests } from "../../../gen/skep/v1/sites.ts";
import { readSockets } from "../../listeners/host/read-sockets.ts";
import { clientsOf } from "../../listeners/sockets.ts";
import { type AccessLog } from "../access-log.ts";
import { type Capacity, LimitWatch } from "../capacity.ts";
import { controlFile, hopFile, jailDirectory } from "../config.ts";
import { liveFile } from "../live.ts";
import { RequestCounter } from "../requests.ts";
import { Control } from "./control.ts";
import { directoryOf, hasOldLibrary, memoryOf, processesOf, signalProcess } from "./program.ts";
import { followRing } from "./ring.ts";

/** @limit Sites: earlier configurations that keep their open connections on one node */
const oldProcessesMax = 100;
/** The old processes may take this share of the host's memory. */
const oldMemoryShare = 0.25;
/** When the proxy stops, open requests get this much time. */
const stopMs = 3_000;
/** The reader of the access log gets this much time after the last request of a process. */
const lastLinesMs = 1_000;
const pollMs = 20;
const idlePollMs = 100;
const quietMs = 500;
/** When the host shuts down, idle connections stay open for this long after the last request. */
const idleClientsMs = 3_000;

interface Process {
  readonly pid: number;
  readonly directory: string;
  readonly counter: RequestCounter;
  readonly limits: LimitWatch;
  /** Absent: it was old already when this daemon began. */
  control?: Control | undefined;
  ring?: Socket;
  /** The text of its live map. Absent: it is unknown. */
  live?: string;
}

export class Processes {
  readonly #root: string;
  readonly #log: Log;
  readonly #onEnd: () => void;
  readonly #accessLog: AccessLog;
  #current: Process | undefined;
  /** The oldest comes first. */
  #old: Process[] = [];
  #requests: SiteRequests[] = [];

  constructor(root: string, log: Log, accessLog: AccessLog, onEnd: () => void) {
    this.#accessLog = accessLog;
    this.#root = root;
    this.#log = log;
    this.#onEnd = onEnd;
  }

  /** Takes over the processes that run. Their requests so far are left out, because they may have been reported. */
  async adopt(): Promise<void> {
    this.release();
    const found = [...(await processesOf(this.#root))].map(([pid, directory]) => newProcess(pid, directory));
    this.#old = found.sort((a, b) => numberOf(a.directory) - numberOf(b.directory));
    // The newest process that answers becomes the current one. SIGUSR1 tells each other one to stop listening, and to
    // exit once its connections have ended.
    for (const each of this.#old.toReversed()) {
      if (this.#current || !(await this.#connect(each))) await signalProcess(each.pid, this.#root, "SIGUSR1");
      else this.#current = each;
    }
    this.#old = this.#old.filter((each) => each !== this.#current);
    if (this.#current) await this.#count(this.#current);
    if (this.#current) this.#follow(this.#current);
    this.#requests = [];
  }

  /** The directory of the process that takes connections. Undefined: there is none. */
  async current(): Promise<string | undefined> {
    const current = this.#current;
    if (!current || current.control?.isOpen) return current?.directory;
    // HAProxy closes the connection of a daemon that was frozen.
    if (!current.control?.isFrozen && (await this.#connect(current))) return current.directory;
    // @log The process was killed, crashed or hung. Its open connections are lost, and Skep starts a new process.
    this.#log.warn("the proxy has ended", { pid: current.pid, wasFrozen: current.control?.isFrozen === true });
    await this.#kill(current);
    this.#current = undefined;
    return undefined;
  }

  /** Whether the current process lacks an update of the host's libraries. */
  async isOutdated(): Promise<boolean> {
    return this.#current !== undefined && (await hasOldLibrary(this.#current.pid));
  }

  /** Makes the process that has started in this directory the current one, once it answers. */
  async replace(directory: string): Promise<void> {
    const control = await Control.open(join(directory, controlFile), this.#onEnd);
    if (!control) throw new Error("haproxy exited immediately after starting");
    await control.ask("prompt");
    const pid = infoOf(await control.ask("show info"), "Pid");
    const before = this.#current;
    this.#current = {
      ...newProcess(pid, directory),
      control,
      ring: followRing(join(directory, controlFile), this.#accessLog, 0),
    };
    if (!before) return;
    // With some configurations, HAProxy 2.4 hides the counters of a process that stops.
    await this.#count(before);
    await signalProcess(before.pid, this.#root, "SIGUSR1");
    this.#old.push(before);
    await this.#stopsListening(before);
    await this.#bound();
  }

  /** Returns and forgets the last answer of the current process that did not fit its command. */
  takeUnexpected(): string | undefined {
    const control = this.#current?.control;
    const text = control?.unexpected;
    if (control) control.unexpected = undefined;
    return text;
  }

  /** Tries the commands that the daemon relies on, without any effect. Returns what is wrong with an answer. */
  async tryCommands(): Promise<string | undefined> {
    for (const command of [`prepare map ${liveFile}`, "del map routes.map -", "show stat -1 1 -1", "get var proc.none"])
      await this.#ask(command).catch(() => undefined);
    return this.takeUnexpected();
  }

  /** Runs commands that close sites. A process that does not obey is ended, because it would leave them open. */
  async close(commands: readonly string[]): Promise<void> {
    try {
      for (const command of commands) await this.#ask(command);
    } catch {
      if (this.#current) await this.#kill(this.#current);
    }
  }

  /** Runs a command in the current process. Rejects when there is none. */
  async #ask(command: string): Promise<string> {
    if (!this.#current?.control) throw new Error("haproxy is not running");
    return await this.#current.control.ask(command);
  }

  /** Replaces the live map of the current process in one step. */
  async setLive(lines: readonly string[]): Promise<void> {
    const current = this.#current;
    const text = lines.join("\n");
    if (!current || current.live === text) return;
    const version = /created: (\d+)/.exec(await this.#ask(`prepare map ${liveFile}`))?.[1];
    for (const line of lines) await this.#ask(`add map @${version} ${liveFile} ${line}`);
    await this.#ask(`commit map @${version} ${liveFile}`);
    current.live = text;
  }

  async takeRequests(): Promise<readonly SiteRequests[]> {
    await Promise.all([this.#current && this.#count(this.#current), ...this.#old.map((old) => this.#checkOld(old))]);
    if (this.#current?.ring?.destroyed) this.#follow(this.#current);
    // A start that fails beside an unknown process replaces that process's socket. Only a new process fixes that.
    if (this.#current && (await this.#hasLostHop())) await this.#kill(this.#current);
    return this.#requests.splice(0);
  }

  /**
   * An enforced limit holds for each process. Without one, the clients of old processes count too: their WebSockets would
   * meet the limit when they reconnect.
   */
  async takeReachedLimit(
    fitting: Capacity,
    isEnforced: boolean,
    ports: readonly number[],
  ): Promise<ReachedLimit | undefined> {
    const { control, limits } = this.#current ?? {};
    if (!control?.isOpen) return undefined;
    const [old] = isEnforced || fitting.requestsMax === undefined ? [] : this.#old;
    // An old process may have no control socket, but the kernel lists the connections of all.
    const sockets = old && (await readSockets(old.pid));
    return limits
      ?.take(fitting, (command) => control.ask(command), sockets && clientsOf(ports, sockets))
      .catch(() => undefined);
  }

  async stop(): Promise<void> {
    this.release();
    const all = [...(await processesOf(this.#root))].map(([pid, directory]) => newProcess(pid, directory));
    for (const { pid } of all) await signalProcess(pid, this.#root, "SIGUSR1");
    await Promise.all(all.map((each) => this.#ended(each, stopMs).then(() => this.#kill(each))));
  }

  /**
   * Resolves when no process has had an open request for a moment. The wait is longer while clients are connected: a
   * connection ends safely with its next response, but closing it fails a request that is on its way.
   */
  async untilIdle(signal: AbortSignal): Promise<void> {
    const askEach = (all: readonly (Process | undefined)[], command: string) =>
      Promise.all(all.map(async (each) => (await each?.control?.ask(command).catch(() => "")) ?? ""));
    for (let idleMs = 0; ; idleMs += idlePollMs) {
      const hasClients = (await askEach(this.#old, "show info")).some((info) => infoOf(info, "CurrConns") > 0);
      if ((await askEach([this.#current, ...this.#old], "show stat -1 2 -1")).some(hasOpenRequests)) idleMs = 0;
      if (idleMs >= (hasClients ? idleClientsMs : quietMs)) return;
      await sleep(idlePollMs, undefined, { signal });
    }
  }

  /** Closes the idle connections too, whose clients would otherwise send to a host that is off. */
  async killAll(): Promise<void> {
    this.release();
    await Promise.all(
      [...(await processesOf(this.#root))].map(([pid, directory]) => this.#kill(newProcess(pid, directory))),
    );
  }

  /** The processes keep running. */
  release(): void {
    for (const each of [this.#current, ...this.#old]) {
      each?.control?.close();
      each?.ring?.destroy();
    }
    this.#current = undefined;
    this.#old = [];
  }

  /** Connects to a process. A process that hangs would keep the ports, so it is killed. */
  async #connect(each: Process): Promise<boolean> {
    each.control = await Control.open(join(each.directory, controlFile), this.#onEnd);
    await each.control?.ask("prompt").catch(() => undefined);
    if (each.control?.isFrozen) await this.#kill(each);
    return each.control?.isOpen === true;
  }

  #follow(each: Process): void {
    each.ring = followRing(join(each.directory, controlFile), this.#accessLog, this.#accessLog.newestMs);
  }

  async #count({ control, counter }: Process): Promise<void> {
    if (!control?.isOpen) return;
    const requests = await counter.take((command) => control.ask(command)).catch(() => []);
    this.#requests.push(...requests);
  }

  /**
   * Whether nothing listens on the *hop*, the Unix socket through which HAProxy passes requests between its frontends.
   */
  async #hasLostHop(): Promise<boolean> {
    const socket = connect(join(this.#root, jailDirectory, hopFile));
    const isLost = await once(socket, "connect").then(
      () => false,
      ({ code }: NodeJS.ErrnoException) => code === "ECONNREFUSED" || code === "ENOENT",
    );
    socket.destroy();
    return isLost;
  }

  async #checkOld(old: Process): Promise<void> {
    const info = await old.control?.ask("show info").catch(() => undefined);
    await this.#count(old);
    if (info !== undefined && infoOf(info, "CurrConns") === 0) {
      old.control?.close();
      // The reader also keeps the process alive.
      setTimeout(() => old.ring?.destroy(), lastLinesMs).unref();
    }
    if (old.control?.isFrozen || (await directoryOf(old.pid, this.#root)) === undefined) await this.#kill(old);
  }

  /** Kills the oldest processes beyond the limits on their number and memory. The newest old process always stays. */
  async #bound(): Promise<void> {
    let bytes = 0;
    for (const [at, old] of this.#old.toReversed().entries()) {
      bytes += await memoryOf(old.pid);
      if (at === 0 || (at < oldProcessesMax && bytes <= totalmem() * oldMemoryShare)) continue;
      // @log Too many old proxy processes were waiting for their WebSockets to close.
      this.#log.warn("closed the connections of an earlier proxy configuration", { pid: old.pid });
      await this.#kill(old);
    }
  }

  async #kill(each: Process): Promise<void> {
    each.control?.close();
    await signalProcess(each.pid, this.#root, "SIGKILL");
    await this.#ended(each, stopMs);
    await rm(each.directory, { recursive: true, force: true }).catch(() => undefined);
    this.#old = this.#old.filter((other) => other !== each);
  }

  /** Until a process has handled its signal, it may take a connection and serve the old routes on it. */
  async #stopsListening({ control }: Process): Promise<void> {
    for (let ms = 0; ms < stopMs; ms += pollMs) {
      const info = await control?.ask("show info").catch(() => undefined);
      if (info === undefined || infoOf(info, "Stopping") !== 0) return;
      await sleep(pollMs);
    }
  }

  async #ended({ pid }: Process, limitMs: number): Promise<void> {
    for (let ms = 0; ms < limitMs && (await directoryOf(pid, this.#root)) !== undefined; ms += pollMs)
      await sleep(pollMs);
  }
}

/** The number of a configuration. Each configuration has a directory with its number. */
export function numberOf(directory: string): number {
  return Number(basename(directory)) || 0;
}

function newProcess(pid: number, directory: string): Process {
  return { pid, directory, counter: new RequestCounter(), limits: new LimitWatch(Date.now()) };
}

/** The fifth column of a backend's row counts its open requests. */
function hasOpenRequests(table: string): boolean {
  return table.split("\n").some((row) => Number(row.split(",")[4]) > 0);
}

function infoOf(text: string, name: string): number {
  return Number(new RegExp(`^${name}: (\\d+)$`, "m").exec(text)?.[1]);
}
