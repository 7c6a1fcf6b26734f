// The terms of `service exec` that the API, the leader and the nodes share.

import type { ExecCommand, TerminalSize } from "../../gen/skep/v1/exec.ts";

/** The largest piece of input or output. */
export const execPieceBytesMax = 256 * 1024;
/** Unacknowledged bytes in each direction of a command or a forwarded connection. */
export const execWindowBytes = 4 * 1024 * 1024;
/** A tiny piece counts as this many bytes, which bounds the number of waiting pieces. */
export const execPieceBytesMin = 1_024;
/** More messages than can wait in one direction. */
export const execMessagesMax = execWindowBytes / execPieceBytesMin + 100;

export function execWindowsOf(bytes: number) {
  return { input: new ExecWindow(bytes), output: new ExecWindow(bytes) };
}

const costOf = (length: number): number => Math.max(length, execPieceBytesMin);

/** The flow control of one direction. Sender and receiver each have one, of the same size. */
class ExecWindow {
  readonly #size: number;
  /** The bytes that were sent and not confirmed yet. */
  #open = 0;
  /** The bytes that the receiver has read and not confirmed yet. */
  #read = 0;

  constructor(size: number) {
    this.#size = size;
  }

  get hasRoom(): boolean {
    return this.#open < this.#size;
  }

  /** Counts a piece that is on its way. */
  add(length: number): void {
    this.#open += costOf(length);
  }

  /** For the sender: the receiver has confirmed this much. */
  release(amount: number): void {
    this.#open = Math.max(0, this.#open - amount);
  }

  /** For the receiver: notes a piece as read. Returns the amount to confirm, which is 0 until a quarter has gathered. */
  read(length: number): number {
    this.#read += costOf(length);
    const amount = this.#read >= this.#size / 4 ? this.#read : 0;
    this.#read -= amount;
    this.release(amount);
    return amount;
  }
}

export interface ExecRequest {
  /** A slot's number, a node, or the end of a task's name; empty: any running task. */
  readonly slot: string;
  readonly serviceId: string;
  readonly command: Omit<ExecCommand, "containerId">;
  /** The caller's identity, for the log. */
  readonly caller: Readonly<Record<string, string>>;
  /** Names the credential or the task that may use the streams. Absent: an admin without a credential. */
  readonly owner?: string;
}

export type ExecOutput =
  | { readonly $case: "stdout" | "stderr"; readonly value: Uint8Array }
  | { readonly $case: "exitCode"; readonly value: number };

/** One command, as its client uses it. */
export interface ExecHandle {
  readonly id: string;
  readonly taskId: string;
  readonly owner: string;
  /** Resolves when the command runs. The output ends with the exit code, or throws. Works once. */
  start(signal: AbortSignal): Promise<AsyncIterable<ExecOutput>>;
  /**
   * Offers the input from `offset` on, and resolves with the total number of bytes accepted so far. That number does
   * not grow while the command reads nothing. `mayBeEarly`: the bytes before `offset` may still be on their way. A
   * buffer that was marked with `own` is freed once all of it is accepted.
   */
  write(offset: number, bytes: Uint8Array, signal: AbortSignal, mayBeEarly?: boolean): Promise<number>;
  endInput(): void;
  resize(size: TerminalSize): void;
}

export interface Execs {
  /** Chooses the task. Nothing runs yet. */
  create(request: ExecRequest): ExecHandle;
  /** Throws NotFound once the exec is over. */
  get(id: string): ExecHandle;
  /** Allows the request's connections for a while. So a port-forward needs one audit record, not one for each. */
  openForward(request: ExecRequest): void;
  /** Notes a sign of life from the client of a `service run`. */
  renew(jobId: string): void;
}

export const mayHaveStartedText = "The command may have started: check its effects before you run it again.";
