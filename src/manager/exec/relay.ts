// Carries one command between its client and its node: created → offered → attached → running → over.

import {
  asBuffer,
  atMost,
  type Clock,
  type ErrorKind,
  type Log,
  type LogFields,
  messageOf,
  narrow,
  Queue,
  SwarmError,
  type Timer,
  Wake,
} from "../../base/index.ts";
import type { ExecOffer, ExecOrder, ExecReport, TerminalSize } from "../../gen/skep/v1/exec.ts";
import {
  type ExecHandle,
  type ExecOutput,
  type ExecRequest,
  execMessagesMax,
  execPieceBytesMax,
  execWindowsOf,
  mayHaveStartedText,
} from "../../model/index.ts";
import type { ExecTarget } from "./target.ts";

/**
 * The time from the creation until the command runs.
 * @limit Requests: timeout for a node to confirm that the command of an `exec` or a `run` has started; it may still run after that
 */
const startTimeoutMs = 20_000;
/** A write waits this long for the command to read. Then the client asks again, so that no request runs too long. */
const writeTimeoutMs = 10_000;
const programLengthMax = 200;

export interface RelayOptions {
  readonly id: string;
  readonly target: ExecTarget;
  readonly request: ExecRequest;
  readonly windowBytes: number;
}

export interface RelayModules {
  readonly clock: Clock;
  readonly log: Log;
  /** Asks the node to open a stream. False: the node has no session. */
  readonly offer: (nodeId: string, offer: ExecOffer) => boolean;
  readonly ended: () => void;
}

export class Relay implements ExecHandle {
  readonly id: string;
  readonly taskId: string;
  readonly owner: string;
  readonly #options: RelayOptions;
  readonly #modules: RelayModules;
  readonly #orders = new Queue<ExecOrder>("orders of an exec", execMessagesMax);
  readonly #output = new Queue<ExecOutput>("output of an exec", execMessagesMax);
  readonly #startTimer: Timer;
  readonly #started = new Wake();
  /** Resolves when a waiting write should look again. */
  #inputMoved = Promise.withResolvers<void>();
  readonly #windows: ReturnType<typeof execWindowsOf>;
  #phase: "created" | "offered" | "attached" | "running" | "over" = "created";
  #failure: SwarmError | undefined;
  #inputBytes = 0;
  #isInputOpen: boolean;

  constructor(options: RelayOptions, modules: RelayModules) {
    const { id, target, request } = options;
    this.id = id;
    this.owner = options.request.owner ?? "";
    this.taskId = target.taskId;
    this.#options = options;
    this.#modules = modules;
    this.#windows = execWindowsOf(options.windowBytes);
    this.#isInputOpen = request.command.hasInput;
    const copy = request.command.copy && { ...request.command.copy, mayHaveExited: target.hasEnded };
    this.#order({ $case: "start", value: { ...request.command, copy, containerId: target.containerId } });
    this.#startTimer = modules.clock.after(startTimeoutMs, () => {
      const what = this.#phase === "attached" ? "confirm the start of" : "start";
      this.fail(`node ${target.nodeName} did not ${what} the command within ${startTimeoutMs / 1000} s`);
    });
  }

  get request(): ExecRequest {
    return this.#options.request;
  }

  get isRunning(): boolean {
    return this.#phase === "running";
  }

  /** created → offered (X1). */
  async start(signal: AbortSignal): Promise<AsyncIterable<ExecOutput>> {
    const { nodeId, nodeName } = this.#options.target;
    signal.throwIfAborted();
    if (this.#phase !== "created") throw new SwarmError("AlreadyExists", "this exec has already started");
    this.#phase = "offered";
    this.#logStart();
    signal.addEventListener("abort", () => this.#loseClient(), { once: true });
    const offer = { execId: this.id, windowBytes: this.#options.windowBytes };
    if (!this.#modules.offer(nodeId, offer)) this.fail(`node ${nodeName} is not connected to the leader: try again`);
    await this.#started.next();
    if (this.#failure) throw this.#failure;
    return this.#read();
  }

  /**
   * Passes on input that starts at byte `offset` of the command's input, and returns the total taken so far. Bytes are
   * early if some before them are still missing. With `mayBeEarly` they wait for those; otherwise that is an error.
   */
  async write(offset: number, bytes: Uint8Array, signal: AbortSignal, mayBeEarly = false): Promise<number> {
    const { clock } = this.#modules;
    const isEarly = (): boolean => offset > this.#inputBytes;
    const mustWait = (): boolean => this.#phase !== "over" && (isEarly() ? mayBeEarly : !this.#windows.input.hasRoom);
    for (const endMs = clock.monotonic() + writeTimeoutMs; mustWait() && clock.monotonic() < endMs;)
      await atMost(clock, endMs - clock.monotonic(), this.#inputMoved.promise);
    signal.throwIfAborted();
    if (!this.#isInputOpen) throw new SwarmError("FailedPrecondition", "the input of this exec is closed");
    if (isEarly() && !mayBeEarly)
      throw new SwarmError(
        "InvalidArgument",
        `invalid offset for the command's input: resume at byte ${this.#inputBytes}`,
      );
    // X1: a repeated request brings bytes that were taken already.
    const piece = bytes.subarray(this.#inputBytes - offset).subarray(0, execPieceBytesMax);
    if (piece.length > 0 && !isEarly() && this.#windows.input.hasRoom) {
      this.#windows.input.add(piece.length);
      this.#inputBytes += piece.length;
      const value = asBuffer(piece);
      this.#order({ $case: "input", value: piece.length === bytes.length ? narrow(bytes, value) : value });
      this.#wakeWrites();
    }
    return this.#inputBytes;
  }

  endInput(): void {
    if (this.#isInputOpen) this.#order({ $case: "inputEnd", value: true });
    this.#isInputOpen = false;
  }

  resize(size: TerminalSize): void {
    if (this.#options.request.command.terminal === undefined)
      throw new SwarmError("FailedPrecondition", "this exec has no TTY");
    this.#order({ $case: "resize", value: size });
  }

  /** offered → attached (X3). */
  attach(nodeId: string, reports: AsyncIterator<ExecReport>): AsyncIterable<ExecOrder> {
    const { target } = this.#options;
    if (this.#phase !== "offered" || nodeId !== target.nodeId) {
      throw new SwarmError("PermissionDenied", "Permission denied: this exec is not waiting for this node");
    }
    this.#phase = "attached";
    this.#readReports(reports).catch((error: unknown) =>
      this.fail(`the connection to node ${target.nodeName} was lost: ${messageOf(error)}`),
    );
    return this.#orders;
  }

  /**
   * Ends the exec with an error. The default kind tells the client that the node or the leader was out of reach. An
   * attached node has the start request, so only its own report can rule out that the command runs.
   */
  fail(reason: string, kind: ErrorKind = "Unavailable", isOutcomeUnknown = true): void {
    if (this.#phase === "over") return;
    const { port, copy } = this.#options.request.command;
    this.#failure =
      this.#phase === "attached" && isOutcomeUnknown && !port && !copy
        ? new SwarmError(kind, `${reason}. ${mayHaveStartedText}`, { code: "outcome-unknown" })
        : new SwarmError(kind, reason);
    this.#end({ reason });
  }

  async #readReports(reports: AsyncIterator<ExecReport>): Promise<void> {
    for (;;) {
      const step = await reports.next();
      if (this.#phase === "over") return;
      if (step.done) throw new SwarmError("Unavailable", "the stream has ended");
      this.#handleReport(step.value);
    }
  }

  #handleReport({ report, isOutcomeUnknown = false }: ExecReport): void {
    if (report === undefined) return;
    switch (report.$case) {
      case "execId":
        return;
      case "started":
        this.#phase = "running";
        this.#startTimer.cancel();
        return this.#started.notify();
      case "stdout":
      case "stderr":
        if (!this.#windows.output.hasRoom)
          throw new SwarmError("ResourceExhausted", "it exceeded the flow control window");
        this.#windows.output.add(report.value.length);
        return this.#output.push(report);
      case "inputBytesTaken":
        this.#windows.input.release(report.value);
        return this.#wakeWrites();
      case "exitCode":
        this.#output.push(report);
        return this.#end({ exitCode: report.value });
      case "failure":
        return this.fail(`node ${this.#options.target.nodeName}: ${report.value}`, "Aborted", isOutcomeUnknown);
      default:
        return report satisfies never;
    }
  }

  /** Yields the output. X4: a piece counts as read when the client asks for the next piece. */
  async *#read(): AsyncGenerator<ExecOutput, void, void> {
    try {
      for await (const piece of this.#output) {
        const length = piece.$case === "exitCode" ? undefined : piece.value.length;
        yield piece;
        const value = length === undefined ? 0 : this.#windows.output.read(length);
        if (value > 0) this.#order({ $case: "outputBytesTaken", value });
      }
    } finally {
      this.#loseClient();
    }
  }

  #loseClient(): void {
    if (this.#options.request.command.endsWithClient && this.#orders.size < execMessagesMax)
      this.#order({ $case: "clientGone", value: true });
    this.fail("the client disconnected");
  }

  #wakeWrites(): void {
    this.#inputMoved.resolve();
    this.#inputMoved = Promise.withResolvers<void>();
  }

  /** Queues a message for the node. */
  #order(order: ExecOrder["order"]): void {
    this.#orders.push({ order });
  }

  /** Logs the start (X2). The program's name ends at a blank, as a user may put a whole command line into it. */
  #logStart(): void {
    const { target, request } = this.#options;
    const { argv, user, terminal, port, copy } = request.command;
    const program = argv[0]?.split(/[\s=]/, 1)[0]?.slice(0, programLengthMax);
    const where = { exec: this.id, task: target.taskName, node: target.nodeId };
    this.#modules.log.info("exec started", {
      ...where,
      ...(port ? { port } : copy ? { copy: copy.operation } : { program }),
      ...(user && { user }),
      tty: terminal !== undefined,
      ...request.caller,
    });
  }

  #end(outcome: LogFields): void {
    if (this.#phase !== "created") this.#modules.log.info("exec ended", { exec: this.id, ...outcome });
    this.#phase = "over";
    this.#startTimer.cancel();
    this.#orders.end();
    this.#output.end(this.#failure);
    this.#started.notify();
    this.#wakeWrites();
    this.#modules.ended();
  }
}
