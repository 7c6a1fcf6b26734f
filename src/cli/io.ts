// Everything outside of the CLI, as an interface. So a test can replace the terminal, the clock and the daemon.

import type { AskCredentialHelper } from "../base/index.ts";

export interface Output {
  readonly isTerminal: boolean;
  /** The width of the terminal; 80 if there is none. */
  readonly columns: number;
  write(text: string | Uint8Array): void;
  /** Resolves when the reader has room for more. Absent: it always has. */
  drained?(): Promise<void>;
}

export interface Input {
  readonly isTerminal: boolean;
  /** All bytes up to the end. The signal stops the reading, so that the process can end. */
  bytes(signal?: AbortSignal): AsyncIterable<Uint8Array>;
  /** Reads one line; "" at the end, or once `timeoutMs` has passed. */
  readLine(timeoutMs?: number): Promise<string>;
  /** Reads one line without showing it. */
  readSecret(prompt: string): Promise<string>;
}

/** The user's terminal, for commands that pass it on to a container. */
export interface Terminal {
  /** 0 where the output is not a terminal. */
  size(): { readonly rows: number; readonly columns: number };
  /** Calls `callback` after each change of the size, until the signal aborts. */
  onResize(callback: () => void, signal: AbortSignal): void;
  /** Passes every key on unchanged, also Ctrl-C, until the returned function is called. */
  makeRaw(): Promise<() => void>;
}

export interface HttpRequest {
  readonly method: string;
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: string;
  /** Replaces `body`: sent as it comes, of any size. */
  readonly upload?: AsyncIterable<Uint8Array>;
  readonly signal?: AbortSignal;
  /** Fails when nothing was sent or received for this long, before the answer or during it. */
  readonly silenceMaxMs?: number;
}

export interface HttpResponse {
  readonly status: number;
  /** Lower-case names. */
  readonly headers: Readonly<Record<string, string>>;
  readonly body: AsyncIterable<Uint8Array>;
}

/** docker's TLS flags: paths of PEM files. */
export interface TlsFiles {
  readonly verify: boolean;
  readonly ca?: string;
  readonly cert?: string;
  readonly key?: string;
  /** The contents, in place of the files. */
  readonly texts?: PemTexts;
  /** Accepts each manager that a credential's CA has signed, whichever names its certificate has. */
  readonly acceptsAnyManager?: boolean;
}

export type PemTexts = Readonly<Record<"ca" | "cert" | "key", string>>;

export interface SshTarget {
  /** A name, an address, or an alias of the user's ssh configuration. */
  readonly host: string;
  readonly user?: string;
  readonly port?: number;
  /** Set for a host that Skep has discovered: the host that the user named instead, or "here" for this machine. */
  readonly beside?: SshTarget | "here";
  /** With `beside`: another name that the user's ssh configuration may have for the host. */
  readonly alias?: string;
}

/** A socket on another host. */
export interface SshAddress {
  readonly kind: "ssh";
  readonly target: SshTarget;
  readonly path: string;
  /** Uses sudo if the user may not open the socket. */
  readonly maySudo?: boolean;
}

export interface ProgramOptions {
  readonly input?: string | AsyncIterable<Uint8Array>;
  /** Names the program in errors. */
  readonly name?: string;
  /** Of the output. latin1 keeps every byte. */
  readonly encoding?: "utf8" | "latin1";
  /** 120 s by default. */
  readonly timeoutMs?: number;
  readonly signal?: AbortSignal;
}

export interface ProgramResult {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

/** Runs a program on the target, or on this machine. Rejects with a ConnectionError if ssh fails. */
export type RunProgram = (
  target: SshTarget | undefined,
  command: readonly string[],
  options?: ProgramOptions,
) => Promise<ProgramResult>;

export type Address =
  | SshAddress
  | { readonly kind: "unix"; readonly path: string }
  | { readonly kind: "tcp"; readonly host: string; readonly port: number; readonly tls?: TlsFiles };

/** Rejects with the operating system's error (its `code`) when nobody answers. */
export type HttpTransport = (address: Address, request: HttpRequest) => Promise<HttpResponse>;

export interface Io {
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly stdin: Input;
  readonly stdout: Output;
  readonly stderr: Output;
  readonly terminal: Terminal;
  readonly transport: HttpTransport;
  readonly runProgram: RunProgram;
  readonly askCredentialHelper: AskCredentialHelper;
  /** Milliseconds since 1970. */
  now(): number;
  /** Milliseconds of a clock that only goes forward. */
  monotonic(): number;
  /** Rejects with the signal's reason when it fires. */
  sleep(ms: number, signal?: AbortSignal): Promise<void>;
  /** Calls `callback` on Ctrl-C, or on the given signals, until the returned function is called. */
  onInterrupt(callback: () => void, signals?: readonly string[]): () => void;
  /** Ends the process as the signal would have done. */
  endBy(signal: string): void;
  /** Also true for a file that this user may not see. */
  exists(path: string): Promise<boolean>;
  /** A file of any size, in pieces; `readTextFile` turns it into text. Rejects with the operating system's error. */
  openFile(path: string): Promise<AsyncIterable<Uint8Array> & { readonly size?: number }>;
  /**
   * Writes a new file that only its owner may read. It is complete or missing, and replaces an existing one. Resolves
   * with its length in bytes.
   */
  writeSecretFile(path: string, chunks: AsyncIterable<Uint8Array>): Promise<number>;
  /** The same, but it rejects with EEXIST instead of replacing anything. */
  createSecretFile(path: string, bytes: Uint8Array): Promise<void>;
  /** Loads the bundle with `skep daemon`. Nothing else loads it. */
  loadDaemon(): Promise<DaemonModule>;
}

/** The exports of the daemon's bundle. */
export interface DaemonModule {
  runDaemon(argv: readonly string[]): Promise<number>;
  /** The daemon's flags, for tab completion. */
  daemonFlags(): readonly {
    readonly name: string;
    readonly short: string | undefined;
    readonly about: string;
    readonly isSwitch: boolean;
    readonly values: readonly string[] | "files" | undefined;
  }[];
}

export function warn(warnings: readonly string[], { stderr }: Io): void {
  for (const warning of warnings) stderr.write(`WARNING: ${warning}\n`);
}
