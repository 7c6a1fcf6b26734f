// Follows the task of a `service run`: waits for it, attaches, attaches again after a break, and removes it.
import { escapeControls, messageOf, orAborted } from "../../../base/index.ts";
import { type RunStatus } from "../../../docker/index.ts";
import { oneOffLeaseMs } from "../../../model/index.ts";
import type { CommandContext } from "../../command.ts";
import { CliError, ignoreCliError } from "../../errors.ts";
import { retryDuringOutage, shortPollMs } from "../../progress/wait.ts";
import {
  connectionLostCode,
  ExecInterrupted,
  type NewExec,
  runExec,
  StartUnconfirmed,
  startExec,
} from "./exec-streams.ts";

/** @limit Requests: timeout for a `service run` container to start, including the pull */
const startWaitMaxMs = 30 * 60_000;
/** The timeout for an unschedulable `service run`. */
const blockedMaxMs = 10_000;
/** The timeout for `service run` to reconnect to its node. */
const reattachMaxMs = 2 * 60_000;
/** Time that `service run` waits to learn whether writes were discarded. */
const endWaitMaxMs = 10_000;
const noticeEveryMs = 5_000;
const retryMs = 1_000;
/** The codes of `docker run`. */
const codes = { notStarted: 125, notExecutable: 126, notFound: 127, interrupted: 130 } as const;

interface CreatedRun {
  readonly path: string;
  readonly hasInput: boolean;
  readonly hasTty: boolean;
  /** Whether the command may write to anonymous volumes that its service does not get, which then needs a warning. */
  readonly mayDiscard?: boolean;
  /** The session ends once the command has started. */
  readonly detaches?: boolean | undefined;
  /** The container stays after its command has exited. */
  readonly isKept?: boolean;
}

export class RunSession {
  /** Whether the command has written files that its service did not get. */
  hasDiscarded = false;
  readonly #run: CreatedRun;
  readonly #context: CommandContext;
  readonly #over = new AbortController();
  #input: AsyncIterator<Uint8Array> | undefined;
  /** A read that began under an earlier attachment. */
  #reading: Promise<IteratorResult<Uint8Array>> | undefined;
  /** Whether the command has got a part of its input, and not the end. */
  #isInputPartial = false;
  #removal: Promise<unknown> | undefined;

  constructor(run: CreatedRun, context: CommandContext) {
    this.#run = run;
    this.#context = context;
  }

  /** Resolves with the exit code. After Ctrl-C, the output continues while the command stops. */
  async run(): Promise<number> {
    const forget = this.#context.io.onInterrupt(() => {
      forget();
      this.#over.abort();
      void this.#remove();
    }, ["SIGINT", "SIGTERM", "SIGHUP"]);
    let stays = false;
    try {
      await this.#untilReady();
      const code = await this.#attach(this.#run.hasInput).catch((error: unknown) =>
        error instanceof ExecInterrupted ? this.#resume(error) : Promise.reject(startError(error)),
      );
      stays = Boolean(this.#run.detaches || this.#run.isKept);
      if (this.#run.mayDiscard) await this.#warnOfDiscarded().catch(ignoreCliError);
      return this.#over.signal.aborted ? codes.interrupted : code;
    } catch (error) {
      if (this.#over.signal.aborted) return codes.interrupted;
      throw error;
    } finally {
      forget();
      this.#over.abort();
      await (stays ? this.#removal : this.#remove());
    }
  }

  /** Calls `use` while the container exists, and removes it without starting its command. */
  async withContainer(use: () => Promise<void>): Promise<void> {
    const { io } = this.#context;
    const keepAlive = async (): Promise<never> => {
      for (;;) await io.sleep(oneOffLeaseMs / 4, this.#over.signal).then(() => this.#renew());
    };
    try {
      await this.#untilReady();
      await Promise.race([use(), keepAlive()]);
    } finally {
      this.#over.abort();
      await this.#remove();
    }
  }

  /** If the request fails, the leader removes the run a little later. */
  #remove(): Promise<unknown> {
    return (this.#removal ??= this.#context.client.delete(this.#run.path).catch(ignoreCliError));
  }

  /** Gets the run's status, and renews its lease. The leader removes a run whose client has gone silent. */
  #renew(): Promise<RunStatus> {
    const { client, io } = this.#context;
    const { signal } = this.#over;
    return retryDuringOutage(() => client.post(`${this.#run.path}/renew`, { signal }), io, signal);
  }

  async #untilReady(): Promise<void> {
    const { io } = this.#context;
    const startMs = io.monotonic();
    const pause = () => io.sleep(shortPollMs(io.monotonic() - startMs), this.#over.signal);
    for (let toldMs = startMs, told = "", unblockedMs = startMs; ; await pause()) {
      const { State, Message = "" } = await this.#renew();
      const nowMs = io.monotonic();
      if (State === "ready") return;
      if (State !== "blocked") unblockedMs = nowMs;
      if (State === "failed" || nowMs - unblockedMs >= blockedMaxMs || nowMs - startMs >= startWaitMaxMs)
        throw notStarted(Message);
      if (Message === told || nowMs - toldMs < noticeEveryMs) continue;
      io.stderr.write(`Waiting: ${escapeControls(Message)}\n`);
      [toldMs, told] = [nowMs, Message];
    }
  }

  /** Waits for the node's report, so that the next command finds the task running. It may be removed by then. */
  async #untilStarted(): Promise<void> {
    const { io } = this.#context;
    const startMs = io.monotonic();
    for (let waitedMs = 0; waitedMs < endWaitMaxMs; waitedMs = io.monotonic() - startMs) {
      const { State } = (await this.#renew().catch(ignoreCliError)) ?? {};
      if (State !== "ready" && State !== "waiting") return;
      await io.sleep(shortPollMs(waitedMs), this.#over.signal);
    }
  }

  /** The node reports the writes with the end of the task, a moment after the exit code has arrived. */
  async #warnOfDiscarded(): Promise<void> {
    const { client, io } = this.#context;
    const { signal } = this.#over;
    const startMs = io.monotonic();
    for (let waitedMs = 0; waitedMs < endWaitMaxMs; waitedMs = io.monotonic() - startMs) {
      const { State, Discarded } = await client.post<RunStatus>(`${this.#run.path}/renew`, { signal });
      this.hasDiscarded ||= Discarded !== undefined;
      if (Discarded)
        io.stderr.write(
          `WARNING: what the command wrote to ${escapeControls(Discarded.join(", "))} did not reach the service, which does ` +
            "not share that anonymous volume. To keep it, mount a named volume there. If the service runs, also stop it first, " +
            "or use --share-data if concurrent writes are safe. If the node sets the files aside, 'skep volume ls' lists the copy.\n",
        );
      if (State === "exited" || State === "failed") return;
      await io.sleep(shortPollMs(waitedMs), signal);
    }
  }

  async #attach(hasInput: boolean): Promise<number> {
    const { client, io } = this.#context;
    const { rows: h, columns: w } = io.terminal.size();
    const query = { h, w, stdin: hasInput && !this.#run.detaches };
    const created = await client.post<NewExec>(`${this.#run.path}/attach`, { query });
    if (this.#run.detaches) {
      await startExec(created, client, this.#over.signal);
      await this.#untilStarted();
      return 0;
    }
    return runExec({ ...created, hasInput, hasTty: this.#run.hasTty }, this.#context, (signal) => this.#read(signal));
  }

  /** Yields the input until this attachment ends, and leaves it open for the next attachment. */
  async *#read(signal: AbortSignal): AsyncGenerator<Uint8Array, void, void> {
    this.#input ??= this.#context.io.stdin.bytes(this.#over.signal)[Symbol.asyncIterator]();
    for (;;) {
      // Ctrl-C closes the input. That is not its end, and no reason to leave the output.
      this.#reading ??= this.#input
        .next()
        .catch((error: unknown) =>
          this.#over.signal.aborted ? new Promise<never>(() => undefined) : Promise.reject(error),
        );
      const { done = false, value } = await orAborted(this.#reading, signal);
      [this.#reading, this.#isInputPartial] = [undefined, !done];
      if (done) return;
      yield value;
    }
  }

  /** Continues after a change of the leader, or a restart of a daemon. A script must not trust output with a gap. */
  async #resume({ reason }: ExecInterrupted): Promise<number> {
    const { hasTty } = this.#run;
    const lost = (text: string) => new CliError(`the run was interrupted: ${reason}\n${text}`, connectionLostCode);
    this.#over.signal.throwIfAborted();
    if (this.#isInputPartial && !hasTty) throw lost("The command was killed, because part of its input was lost.");
    this.#context.io.stderr.write(`\nReconnecting: ${reason}\n`);
    const code = await this.#reattach().catch((error: unknown) => {
      throw lost(
        `${escapeControls(messageOf(error))}\nThe one-off task is removed ` +
          `automatically ${oneOffLeaseMs / 1000} s after its client disconnects.`,
      );
    });
    if (hasTty) return code;
    throw lost(`The command kept running and exited with ${code}, but some input or output may be missing.`);
  }

  async #reattach(): Promise<number> {
    const { io } = this.#context;
    const { hasInput, hasTty } = this.#run;
    for (let sinceMs = io.monotonic(); ; await io.sleep(retryMs, this.#over.signal)) {
      const { State, Message = "", ExitCode } = await this.#renew();
      if (ExitCode !== undefined) return ExitCode;
      if (State === "failed") throw new CliError(Message);
      try {
        // Only a terminal gets its input back. Piped input cannot continue after a gap.
        return await this.#attach(hasInput && hasTty);
      } catch (error) {
        if (error instanceof ExecInterrupted) sinceMs = io.monotonic();
        else if (io.monotonic() - sinceMs >= reattachMaxMs) throw error;
      }
    }
  }
}

function startError(error: unknown): CliError {
  if (!(error instanceof StartUnconfirmed)) return notStarted(messageOf(error));
  return new CliError(`${withoutPrefix(error.message)}\nThe one-off task is being removed.`, codes.notStarted);
}

function notStarted(reason: string): CliError {
  const fault = /exec: .*(not found|no such file|permission denied)/.exec(reason)?.[1];
  const code =
    fault === undefined ? codes.notStarted : fault === "permission denied" ? codes.notExecutable : codes.notFound;
  return new CliError(`the command failed to start: ${withoutPrefix(reason)}`, code);
}

function withoutPrefix(reason: string): string {
  return escapeControls(reason.replace("Error response from daemon: ", ""));
}
