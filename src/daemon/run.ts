// The lifecycle of the daemon: flags, the data directory and its lock, the engine, the API, the membership; then
// signals and the end.

import { setMaxListeners } from "node:events";
import { readFileSync } from "node:fs";
import type { Server } from "node:http";
import { systemInterfaces } from "../api/host/index.ts";
import { openDisk, openLog, openMetrics, systemClock, systemRandom } from "../base/host/index.ts";
import { type Log, messageOf } from "../base/index.ts";
import {
  DockerEngine,
  type EmbeddedEngine,
  type EngineAddress,
  parseEngineAddress,
  type ServeImage,
} from "../engine/index.ts";
import { createPki } from "../manager/ca/host/index.ts";
import { HostRoleSockets } from "../worker/host/index.ts";
import { refuseHostGateways } from "../worker/index.ts";
import { type Api, serveApi } from "./api/serve.ts";
import { waitForSwarmState } from "./api/startup-wait.ts";
import { type DaemonOptions, parseDaemonFlags, UsageExit } from "./flags.ts";
import { openHostModules } from "./host-modules.ts";
import { openStoredImages } from "./images/index.ts";
import { LocalNode } from "./node.ts";
import { type HealthResult, serveHealth } from "./process/health.ts";
import { type LoopLag, lagMaxMs, watchLoopLag } from "./process/loop-lag.ts";
import { writePidfile } from "./process/pidfile.ts";
import { inheritedSockets } from "./process/socket-activation.ts";
import { machineIsStopping, notifySystemd } from "./process/systemd.ts";
import { MemberStarter, type MemberStarterModules } from "./start.ts";
import { retryWhileDiskFull } from "./storage/free-space.ts";
import { memoryDirectoryOf } from "./storage/payload-directory.ts";
import { makePrivate } from "./storage/permissions.ts";
import { openState, type State } from "./storage/state.ts";

declare const SKEP_VERSION: string;

/** While the disk is full, systemd is told after each check to wait this much longer for the start. */
const diskFullExtensionMs = 30_000;

/** If the daemon has not stopped after this time, its process is ended. */
const stopTimeoutMs = 15_000;

/**
 * "Power failure": the whole host shuts down, so this node's tasks should be replaced at once. For hosts without
 * systemd.
 */
const hostShutdownSignal = "SIGPWR";

/** The longest time for which a silent engine delays the start. */
const bridgeCheckMs = 2_000;

const exitCodes = { stopped: 0, refused: 1, fatal: 70 } as const;

/** Runs until a signal or a fatal failure; resolves with the exit code. */
export async function runDaemon(argv: readonly string[]): Promise<number> {
  let options: DaemonOptions;
  // All files of this process are private to their owner, even those that a library makes.
  process.umask(0o077);
  try {
    options = parseDaemonFlags(argv, inheritedSockets(process.env, process.pid));
  } catch (error) {
    return printUsageError(error);
  }
  const log = openLog({ level: options.logLevel, format: options.logFormat });
  // Every session and stream listens to the signal that ends the daemon.
  setMaxListeners(0);
  process.on("uncaughtException", (error) => exitOnBug(log, error));
  // Listens from the beginning, so that a signal during the start is not lost. It then ends the start properly.
  const signalled = untilSignal();
  const stopping = new AbortController();
  void signalled.then((name) => stopping.abort(new Error(name)));
  try {
    const daemon = await Daemon.start(options, log, stopping.signal);
    const code = await daemon.run(signalled);
    // Connections to a peer that does not respond could keep this process alive for minutes.
    process.exit(code);
  } catch (error) {
    if (stopping.signal.aborted && error === stopping.signal.reason) return exitCodes.stopped;
    // @log The data directory or the address is in use, or a flag is wrong.
    log.error("daemon failed to start", { error: messageOf(error) });
    return exitCodes.refused;
  }
}

async function engineAt(address: EngineAddress, serveImage: ServeImage): Promise<DockerEngine | EmbeddedEngine> {
  const modules = { clock: systemClock, random: systemRandom };
  if (address.kind !== "embedded") return new DockerEngine({ address }, { ...modules, serveImage });
  const { openEngine } = await import("./on-demand/embedded-engine.ts");
  return openEngine(address, modules);
}

/**
 * Logs a bug, and exits. A bug ends the process, with one line in the log that says where it is. Then the supervisor
 * starts the daemon again; containers keep running.
 */
function exitOnBug(log: Log, error: Error): never {
  const at = error.stack?.split("\n")[1]?.trim() ?? "";
  // @log Bug.
  log.error("internal error, daemon exiting", { error: error.message, at });
  process.exit(exitCodes.fatal);
}

function printUsageError(error: unknown): number {
  if (error instanceof UsageExit) {
    (error.exitCode === 0 ? process.stdout : process.stderr).write(`${error.message}\n`);
    return error.exitCode;
  }
  process.stderr.write(`Error: ${messageOf(error)}\n`);
  return exitCodes.refused;
}

interface Parts {
  readonly state: State;
  readonly engine: DockerEngine | EmbeddedEngine;
  readonly node: LocalNode;
  readonly api: Api;
  readonly roleSockets: HostRoleSockets;
  readonly health: Server | undefined;
  readonly lag: LoopLag | undefined;
  readonly removePidfile: (() => Promise<void>) | undefined;
  /** From this call on the API answers. */
  readonly open: () => void;
}

class Daemon {
  readonly #log: Log;
  readonly #parts: Parts;
  readonly #fatal: Promise<Error>;

  private constructor(log: Log, parts: Parts, fatal: Promise<Error>) {
    this.#log = log;
    this.#parts = parts;
    this.#fatal = fatal;
  }

  /** Takes the lock first: a daemon that does not get it touches neither the socket nor the pid file. */
  static async start(options: DaemonOptions, log: Log, stopping: AbortSignal): Promise<Daemon> {
    const clock = systemClock;
    const metrics = openMetrics();
    const fatal = newFatal();
    const address = parseEngineAddress(options.engine);
    const waitModules = {
      clock,
      log,
      onWait: () => void notifySystemd(`EXTEND_TIMEOUT_USEC=${diskFullExtensionMs * 1_000}`),
    };
    const state = await retryWhileDiskFull(() => openState(options.dataDir, process.pid), waitModules, stopping);
    /**
     * Everything that is open, the last first. If the start fails, all of it is closed, so that the process can end.
     */
    const opened: (() => Promise<void> | void)[] = [() => state.close()];
    try {
      await makePrivate(options.dataDir, log);
      const { registry, sentFiles } = openStoredImages(() => node.member, clock);
      const engine = await engineAt(address, (...pull) => registry.serve(...pull));
      opened.unshift(() => engine.close());
      await refuseHostGateways(engine, AbortSignal.any([stopping, AbortSignal.timeout(bridgeCheckMs)]));
      const version = SKEP_VERSION;
      const roleSockets = new HostRoleSockets(memoryDirectoryOf(options), (taskId, name) =>
        api.taskServer({ taskId, name }),
      );
      const host = await openHostModules(options, address, { roleSockets, sentFiles, log });
      const modules = { ...host, engine, clock, log, metrics };
      const starter = new MemberStarter(
        {
          name: options.name,
          advertiseAddr: options.advertiseAddr,
          version,
          bootId: bootId(),
          onFatal: (error) => fatal.report(error),
        },
        {
          ...modules,
          state,
          disk: openDisk(options.dataDir),
          interfaces: systemInterfaces,
          pki: createPki(),
          random: systemRandom,
          answer: (request, signal) => api.answer({ ...request, closed: () => signal }),
          clientApi: {
            accept: (socket, client) => api.accept(socket, client),
            refused: (...what) => api.refused(...what),
          },
          answerTask: ({ request, ...task }, signal) =>
            api.answerTask({ ...task, request: { ...request, closed: () => signal } }),
        } satisfies MemberStarterModules & Record<"clientApi" | "answerTask", unknown>,
      );
      const node: LocalNode = new LocalNode({ state, starter, version, clock, log });
      const { promise: ready, resolve: open } = Promise.withResolvers<void>();
      const api: Api = await serveApi(options, { ...modules, address, node, version, ready });
      opened.unshift(() => api.close());
      // Only the metrics address shows the lag, and measuring it wakes the process.
      const lag = options.metricsAddr && watchLoopLag(clock, metrics);
      opened.unshift(() => lag?.stop());
      const health = lag && (await serveHealth(options.metricsAddr, { metrics, ...healthChecks(node, lag, fatal) }));
      if (health) opened.unshift(() => void health.close());
      const removePidfile =
        options.pidfile === undefined ? undefined : await writePidfile(options.pidfile, process.pid);
      log.info("daemon started", { version, dataDir: options.dataDir, engine: options.engine });
      return new Daemon(
        log,
        { state, engine, node, api, roleSockets, health, lag, removePidfile, open },
        fatal.happened,
      );
    } catch (error) {
      for (const close of opened) await close();
      throw error;
    }
  }

  async run(signalled: Promise<NodeJS.Signals>): Promise<number> {
    const { node } = this.#parts;
    const resumed = node.resume();
    const stopping = new AbortController();
    const ready = this.#becomeReady(stopping.signal);
    const ended = await Promise.race([signalled, this.#fatal]);
    stopping.abort(new Error("the daemon is stopping"));
    await ready;
    // @log The daemon exits with code 70. If this recurs, check the preceding log line.
    if (ended instanceof Error) this.#log.error("fatal error, daemon exiting", { error: ended.message });
    else this.#log.info("daemon stopping", { signal: ended });
    const isMachineStopping = ended === hostShutdownSignal || (await machineIsStopping());
    // This has its own timeout.
    if (isMachineStopping) await node.member?.prepareShutdown();
    const stopTimer = setTimeout(() => {
      // @log The daemon exited after the 15 s timeout. Containers keep running.
      this.#log.error("daemon shutdown timed out", { boundMs: stopTimeoutMs });
      process.exit(exitCodes.fatal);
    }, stopTimeoutMs);
    await this.#shutDown(isMachineStopping);
    await resumed;
    clearTimeout(stopTimer);
    this.#log.info("daemon stopped");
    return ended instanceof Error ? exitCodes.fatal : exitCodes.stopped;
  }

  async #becomeReady(signal: AbortSignal): Promise<void> {
    const { node, state, open } = this.#parts;
    const isMember = (await state.membership()) !== undefined;
    const waitModules = {
      clock: systemClock,
      state: () => node.state(),
      isConnected: () => node.member?.isConnected === true,
    };
    if (isMember) await waitForSwarmState(waitModules, signal).catch(() => undefined);
    if (signal.aborted) return;
    open();
    await notifySystemd("READY=1");
  }

  async #shutDown(isMachineStopping: boolean): Promise<void> {
    const { node, api, health, engine, state, lag, removePidfile } = this.#parts;
    await notifySystemd("STOPPING=1");
    await node.retire(isMachineStopping);
    await api.close();
    await node.stop();
    await this.#parts.roleSockets.close();
    health?.close();
    health?.closeAllConnections();
    engine.close();
    lag?.stop();
    await removePidfile?.();
    await state.close();
  }
}

function healthChecks(node: LocalNode, lag: LoopLag, fatal: { readonly error: Error | undefined }) {
  return {
    healthy: (): HealthResult => {
      if (fatal.error) return { ok: false, reason: fatal.error.message };
      const failure = node.member?.supervisor.failure;
      if (failure !== undefined) return { ok: false, reason: `the manager has failed: ${failure}` };
      const lagMs = Math.round(lag.lastMs());
      return lagMs < lagMaxMs ? { ok: true } : { ok: false, reason: `the event loop is lagging by ${lagMs} ms` };
    },
    ready: (): HealthResult => {
      const member = node.member;
      if (member === undefined) return { ok: false, reason: `this node is ${node.state().local}` };
      const { supervisor } = member;
      if (supervisor.failure !== undefined)
        return { ok: false, reason: `the manager has failed: ${supervisor.failure}` };
      if (supervisor.state === "starting")
        return { ok: false, reason: "the manager is not a member of the Raft cluster" };
      if (supervisor.runtime?.hasLeader === false)
        return { ok: false, reason: "the manager has no leader: the swarm may have lost quorum" };
      return member.isConnected ? { ok: true } : { ok: false, reason: "the worker has no session with a manager" };
    },
  };
}

function newFatal() {
  const { promise: happened, resolve } = Promise.withResolvers<Error>();
  const fatal: { error: Error | undefined; happened: Promise<Error>; report(error: Error): void } = {
    error: undefined,
    happened,
    report(error) {
      fatal.error ??= error;
      resolve(error);
    },
  };
  return fatal;
}

/** Waits for a signal to stop. The first signal ends the daemon properly, and a second one at once. */
function untilSignal(): Promise<NodeJS.Signals> {
  return new Promise((resolve) => {
    let isFirst = true;
    for (const signal of ["SIGTERM", "SIGINT", hostShutdownSignal] as const) {
      process.on(signal, () => {
        if (!isFirst) process.exit(exitCodes.fatal);
        isFirst = false;
        resolve(signal);
      });
    }
  });
}

/** Differs after each restart of the machine. */
function bootId(): string {
  try {
    return readFileSync("/proc/sys/kernel/random/boot_id", "utf8").trim();
  } catch {
    return "";
  }
}
