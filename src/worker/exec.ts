// Runs one command of `service exec` on this node: passes the leader's requests to the engine, and the output back.
//
// If the stream to the leader ends before a command with `endsWithClient` does:
//
// - The command is killed if its client is gone, or if its input is cut. That comes before the engine's connection
//   closes, which the command would take for the end of its input.
// - Otherwise it runs on, so an election ends no migration. Its output is dropped.

import {
  asBuffer,
  isKind,
  joinAndFree,
  type Log,
  messageOf,
  narrow,
  piecesOf,
  Queue,
  SwarmError,
  Wake,
} from "../base/index.ts";
import type { Engine, ExecProcess } from "../engine/index.ts";
import type { ExecCommand, ExecOffer, ExecOrder, ExecReport, TerminalSize } from "../gen/skep/v1/exec.ts";
import {
  execMessagesMax,
  execPieceBytesMax,
  execPieceBytesMin,
  execWindowBytes,
  execWindowsOf,
} from "../model/index.ts";
import { type ProbeRequest } from "./probe/probe.ts";
import { type PauseModules, pastOwnPause } from "./volumes/past-pause.ts";

/** Opens the stream of a command to the leader. The stream ends when `reports` throws. */
export type AttachExec = (reports: AsyncIterable<ExecReport>) => AsyncIterable<ExecOrder>;

/** The containers of `service run` that wait for their clients, by id. The function starts the container. */
export type AwaitingClient = Map<string, () => Promise<void>>;

/** Connects to the first of the container's addresses that accepts. The signal resets the connection. */
export type DialPort = (
  target: Pick<ProbeRequest, "containerId" | "pid" | "port" | "addresses">,
  signal: AbortSignal,
) => Promise<ExecProcess>;

export interface ExecKiller {
  /** Kills one command and all that it has started, so that none of them takes another step. */
  kill(pid: number, container: { readonly id: string; readonly pid: number }): Promise<void>;
}

export interface ExecModules extends PauseModules {
  readonly awaitingClient?: AwaitingClient;
  readonly dialPort?: DialPort | undefined;
  readonly engine: Engine;
  readonly execs?: ExecKiller | undefined;
  readonly log: Log;
}

export class ExecRun {
  readonly #id: string;
  readonly #modules: ExecModules;
  readonly #reports = new Queue<ExecReport>("reports of an exec", execMessagesMax);
  readonly #done = new AbortController();
  readonly #outputAcked = new Wake();
  readonly #windows: ReturnType<typeof execWindowsOf>;
  #process: ExecProcess | undefined;
  #command: ExecCommand | undefined;
  /** Resolves when the command has ended, or its output broke. */
  #output: Promise<void> | undefined;
  #hasExited = false;
  #isInputWhole = false;
  #isClientGone = false;
  #isStreamOver = false;
  #killed: Promise<void> | undefined;
  /** The newest size that the engine does not have yet. */
  #size: TerminalSize | undefined;

  constructor({ execId, windowBytes = execWindowBytes }: ExecOffer, modules: ExecModules) {
    this.#id = execId;
    this.#windows = execWindowsOf(Math.min(windowBytes, execWindowBytes));
    this.#modules = modules;
  }

  /** Resolves when the leader has ended the stream, or the stream broke. Never rejects. */
  async run(attach: AttachExec, signal: AbortSignal): Promise<void> {
    const endReports = (): void => this.#reports.end(new SwarmError("Unavailable", "the daemon is stopping"));
    const stop = async (): Promise<void> => {
      endReports();
      if (this.#mustKill) await (this.#killed ??= this.#kill());
      this.#done.abort();
    };
    signal.addEventListener("abort", () => void stop(), { once: true, signal: this.#done.signal });
    this.#reports.push({ report: { $case: "execId", value: this.#id } });
    try {
      for await (const { order } of attach(joinOutput(this.#reports))) if (order) await this.#handleOrder(order);
    } catch (error) {
      this.#modules.log.info("exec interrupted", { exec: this.#id, reason: messageOf(error) });
    }
    endReports();
    this.#isStreamOver = true;
    this.#outputAcked.notify();
    // The engine may still hold a part of the input, and drops it when its connection closes.
    const runsOnWithInput = this.#command?.endsWithClient && this.#isInputWhole && !this.#mustKill;
    if (runsOnWithInput) await this.#output;
    await stop();
  }

  get #mustKill(): boolean {
    const { endsWithClient, hasInput, terminal } = this.#command ?? {};
    if (!endsWithClient || this.#hasExited) return false;
    const isInputCut = hasInput === true && !terminal && !this.#isInputWhole;
    return this.#isClientGone || isInputCut;
  }

  async #kill(): Promise<void> {
    const { engine, execs, log } = this.#modules;
    const id = this.#command?.containerId ?? "";
    try {
      const [pid, container] = await Promise.all([this.#process?.pid?.(), engine.inspect(id, this.#done.signal)]);
      const state = container?.state;
      if (pid && (state?.kind === "running" || state?.kind === "paused"))
        await execs?.kill(pid, { id, pid: state.pid });
    } catch (error) {
      // @log The command may still be running. Look for it with `skep compose top`.
      log.warn("killing an interrupted exec failed", { exec: this.#id, error: messageOf(error) });
    }
  }

  /** Only the start is awaited. A command that does not read its input must still get answers for its output. */
  #handleOrder(order: NonNullable<ExecOrder["order"]>): Promise<void> | void {
    switch (order.$case) {
      case "start":
        return this.#start(order.value).catch((error: unknown) => this.#fail(error));
      case "input":
        return void this.#write(order.value);
      case "inputEnd":
        this.#isInputWhole = true;
        return this.#process?.endInput();
      case "clientGone":
        this.#isClientGone = true;
        return;
      case "resize":
        return void this.#resize(order.value);
      case "outputBytesTaken":
        this.#windows.output.release(order.value);
        return this.#outputAcked.notify();
      default:
        return order satisfies never;
    }
  }

  async #write(input: Uint8Array): Promise<void> {
    if (!this.#process) return;
    const { length } = input;
    await this.#process.write(input);
    const value = this.#windows.input.read(length);
    if (value > 0) this.#report({ $case: "inputBytesTaken", value });
  }

  async #start(command: ExecCommand): Promise<void> {
    const { log } = this.#modules;
    log.info("exec started in a container of this node", { exec: this.#id, container: command.containerId });
    const { signal } = this.#done;
    const open = () => this.#open(command, signal);
    // A pause disturbs neither a connection nor a read.
    const isPassive = command.port || command.attaches || (command.copy && command.copy.operation !== "write");
    this.#process = await (isPassive ? open() : pastOwnPause(command.containerId, open, this.#modules, signal));
    this.#command = command;
    if (!this.#process) throw new SwarmError("Unimplemented", "the embedded engine cannot run commands");
    // Engines before API 1.42 start every terminal without a size.
    if (command.terminal?.rows) await this.#resize(command.terminal);
    this.#report({ $case: "started", value: true });
    this.#output = this.#sendOutput(this.#process).catch((error: unknown) => this.#fail(error));
  }

  /** Besides `exec`, a command can be a `cp`, the attach of a `run`, or a connection of `port-forward`. */
  async #open(command: ExecCommand, signal: AbortSignal): Promise<ExecProcess | undefined> {
    const { engine, awaitingClient } = this.#modules;
    const { containerId, port, attaches, copy } = command;
    const mayBeStopped = copy?.mayHaveExited || awaitingClient?.has(containerId);
    if (copy?.operation === "write" && !mayBeStopped) await this.#requireRunning(containerId, signal);
    if (copy) return engine.copy?.(containerId, copy, signal);
    if (attaches) return engine.attach?.(command, () => awaitingClient?.get(containerId)?.(), signal);
    if (port) return this.#dial(containerId, port, signal);
    return engine.exec?.(command, signal);
  }

  /** A backup or a move pauses or stops the container so that its volumes do not change. */
  async #requireRunning(containerId: string, signal: AbortSignal): Promise<void> {
    const container = await this.#modules.engine.inspect(containerId, signal);
    if (container?.state.kind !== "running")
      throw new SwarmError("FailedPrecondition", "the container is paused or not running");
  }

  async #dial(containerId: string, port: number, signal: AbortSignal): Promise<ExecProcess> {
    const { engine, dialPort } = this.#modules;
    if (!dialPort)
      throw new SwarmError("Unimplemented", "the daemon cannot access the containers of this node's engine");
    const { state, endpoints = [] } = (await engine.inspect(containerId, signal)) ?? {};
    if (state?.kind !== "running" && state?.kind !== "paused")
      throw new SwarmError("Aborted", "the container has exited");
    return dialPort(
      { containerId, pid: state.pid, port, addresses: ["127.0.0.1", ...endpoints.map(({ ip }) => ip), "::1"] },
      signal,
    );
  }

  async #sendOutput(running: ExecProcess): Promise<void> {
    for await (const { stream, payload } of running.output) {
      for (const piece of piecesOf(payload, execPieceBytesMax)) {
        while (!this.#windows.output.hasRoom && !this.#isStreamOver) await this.#outputAcked.wait(this.#done.signal);
        if (this.#isStreamOver) break;
        const value = narrow(piece, asBuffer(piece));
        this.#windows.output.add(value.length);
        this.#report({ $case: stream, value });
      }
    }
    const value = await running.exitCode();
    this.#hasExited = true;
    this.#report({ $case: "exitCode", value });
  }

  /** Resizes, one call at a time, so that the last size wins. It ignores failures: the command may have just ended. */
  async #resize(wanted: TerminalSize): Promise<void> {
    const isBusy = this.#size !== undefined;
    this.#size = wanted;
    if (isBusy) return;
    for (let sent: TerminalSize | undefined; sent !== this.#size;) {
      sent = this.#size;
      await this.#process?.resize(sent).catch(() => undefined);
    }
    this.#size = undefined;
  }

  #fail(error: unknown): void {
    const isOutcomeUnknown = isKind(error, "Unavailable") || isKind(error, "DeadlineExceeded");
    this.#reports.push({
      report: { $case: "failure", value: messageOf(error) },
      ...(isOutcomeUnknown && { isOutcomeUnknown }),
    });
  }

  #report(report: ExecReport["report"]): void {
    this.#reports.push({ report });
  }
}

/** Joins the pieces of stdout that wait, because each message costs the leader and the client as much as its bytes. */
async function* joinOutput(reports: Queue<ExecReport>): AsyncGenerator<ExecReport, void, void> {
  for await (const first of reports) {
    const parts: Uint8Array[] = [];
    let bytes = 0;
    // A tiny piece counts as more than its length, so joining it would put the two windows out of step.
    const add = ({ report }: ExecReport): boolean => {
      if (report?.$case !== "stdout" || report.value.length < execPieceBytesMin) return false;
      if (bytes + report.value.length > execPieceBytesMax) return false;
      parts.push(report.value);
      bytes += report.value.length;
      return true;
    };
    if (add(first)) while (reports.takeIf(add)) continue;
    yield parts.length > 1 ? { report: { $case: "stdout", value: joinAndFree(parts) } } : first;
  }
}
