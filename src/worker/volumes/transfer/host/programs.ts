// Runs the programs that read and write the files of volumes. They end with their step and with the daemon.

import { delimiter } from "node:path";
import type { Duplex, Readable, Writable } from "node:stream";
import { findPrograms, killGroup, pathDirectories, startSupervised } from "../../../../base/host/index.ts";
import { drained, isNoSpace, own, SwarmError, writeAndFree } from "../../../../base/index.ts";
import type { Bytes } from "../files.ts";
import { confined, type JailDirectories, readyFd, systemDirectories } from "./jail.ts";

/** Each program with the package that has it. */
const packages = {
  rsync: "rsync",
  tar: "tar",
  find: "findutils",
  xargs: "findutils",
  unshare: "util-linux",
  mount: "mount",
  chroot: "coreutils",
  sort: "coreutils",
  comm: "coreutils",
  sync: "coreutils",
  cp: "coreutils",
} as const;
const messageLengthMax = 400;

export type Command = readonly [keyof typeof packages | "sh", ...string[]];

export interface Exit {
  /** -1: a signal ended the program, or it never ran. */
  readonly code: number;
  /** The start of its error output, on one line. */
  readonly message: string;
}

export interface Running {
  readonly input: Writable;
  readonly output: Readable;
  /** Resolves after the output was read to its end. Never rejects. */
  readonly exit: Promise<Exit>;
}

export interface ProgramOptions {
  readonly signal: AbortSignal;
  /** All that the program sees. Absent only for a program that opens nothing in a volume. */
  readonly directories?: JailDirectories;
  /** Input and output use file descriptor 3, and not the standard streams. */
  readonly usesSocket?: boolean;
}

export async function requirePrograms(): Promise<void> {
  const directories = searchPath();
  for (const [program, source] of Object.entries(packages)) {
    if ((await findPrograms(program, directories)).length > 0) continue;
    const text = `${program} is not installed, but is required to copy volumes: install the package ${source}`;
    throw new SwarmError("FailedPrecondition", text);
  }
}

/** Starts a program without the environment, because variables such as TAR_OPTIONS would change the result. */
export function start(command: Command, { signal, directories, usesSocket = false }: ProgramOptions): Running {
  signal.throwIfAborted();
  const child = startSupervised(directories ? confined(command, directories) : command, {
    cwd: "/",
    // Without TZ, find looks for the time zone's file for each entry, which doubles its time.
    env: { PATH: searchPath().join(delimiter), LC_ALL: "C", TZ: "UTC0" },
    stdio: usesSocket
      ? ["ignore", "ignore", "pipe", "pipe", "pipe", "pipe"]
      : ["pipe", "pipe", "pipe", "ignore", "pipe", "pipe"],
  });
  // With `directories`, the program runs in a sandbox, which writes to `readyFd` just before it starts the program.
  // That tells a failure of the sandbox from one of the program.
  let hasRun = directories === undefined;
  child.stdio
    .at(readyFd)
    ?.on("data", () => (hasRun = true))
    .on("error", () => undefined);
  const input = child.stdio[usesSocket ? 3 : 0] as Duplex;
  const output = child.stdio[usesSocket ? 3 : 1] as Duplex;
  // A program that ends early does not read its input. Its exit code tells why.
  input.on("error", () => undefined);
  // Node drops the output of an ended program unless somebody listens.
  output.on("readable", () => undefined).on("error", () => undefined);
  let stderrText = "";
  child.stderr?.on("data", (chunk: Buffer) => {
    if (stderrText.length < messageLengthMax) stderrText += chunk.toString();
  });
  const kill = (): void => {
    output.destroy();
    killGroup(child);
  };
  signal.addEventListener("abort", kill, { once: true });
  const exit = new Promise<Exit>((resolve) => {
    child.once("error", (error) => resolve({ code: -1, message: error.message }));
    child.once("close", (code) => {
      const message = oneLine(stderrText);
      if (hasRun || code === null) resolve({ code: code ?? -1, message });
      else resolve({ code: -1, message: `${command[0]} could not be started in its sandbox: ${message}` });
    });
  }).finally(() => signal.removeEventListener("abort", kill));
  return { input, output, exit };
}

interface RunOptions extends ProgramOptions {
  readonly tolerated?: number | undefined;
  /** Writes the input of a program that prints nothing. Absent: it has no input. */
  readonly feed?: (write: (bytes: Uint8Array) => Promise<void>) => Promise<void>;
}

/** Runs a program. Throws unless its exit code is 0 or `tolerated`. */
export async function run(
  command: Command,
  options: RunOptions,
  onOutput: (chunk: Buffer) => Promise<void> | void = () => {},
): Promise<void> {
  const { input, output, exit } = start(command, options);
  const write = async (bytes: Uint8Array): Promise<void> => {
    if (input.writable && !input.write(bytes)) await drained(input);
  };
  const [fed] = await Promise.allSettled([options.feed?.(write)]);
  input.end();
  for await (const chunk of output) await onOutput(chunk as Buffer);
  const ended = await exit;
  if (fed.status === "rejected") throw fed.reason;
  if (ended.code === 0) return;
  const error = exitError(command[0], ended);
  if (isNoSpace(error)) throw new SwarmError("ResourceExhausted", error.message);
  if (ended.code !== options.tolerated) throw error;
}

/** The part of PATH that a confined program sees. A user's PATH often lacks the directory of chroot. */
function searchPath(): string[] {
  const isVisible = (directory: string): boolean =>
    systemDirectories.some((top) => `${directory}/`.startsWith(`${top}/`));
  return [...pathDirectories().filter(isVisible), "/usr/sbin", "/sbin"];
}

/** Connects a program with a pipe to the leader, and returns its exit. The program has ended when this settles. */
export async function runOnPipe(
  command: Command,
  options: ProgramOptions,
  pipe: (outgoing: Bytes, exit: Promise<Exit>) => Bytes,
): Promise<Exit> {
  const broken = new AbortController();
  const { input, output, exit } = start(command, {
    ...options,
    signal: AbortSignal.any([options.signal, broken.signal]),
  });
  let hasFailed = false;
  void exit.then(({ code }) => {
    hasFailed = code !== 0;
  });
  try {
    for await (const bytes of pipe(untilEnd(output), exit)) {
      if (hasFailed) break;
      if (input.writable && !writeAndFree(input, bytes)) await drained(input);
    }
    input.end();
  } catch (error) {
    broken.abort();
    await exit;
    throw error;
  }
  return exit;
}

export function exitError(program: string, { code, message }: Exit): SwarmError {
  return new SwarmError("Unknown", message || `${program} exited with ${code < 0 ? "a signal" : `code ${code}`}`);
}

/** A program that ends without reading all of its input resets its socket. That is an end like any other. */
async function* untilEnd(output: Readable): Bytes {
  try {
    for await (const chunk of output as AsyncIterable<Buffer>) {
      yield own(chunk);
    }
  } catch {
    return;
  }
}

/** Makes one printable line. File names in the text may have control characters. */
function oneLine(text: string): string {
  const lines = text.slice(0, messageLengthMax).trim().split("\n").slice(0, 2);
  return lines.join("; ").replace(/\p{Cc}/gu, "?");
}
