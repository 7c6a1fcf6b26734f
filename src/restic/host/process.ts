// Runs restic once, and ends it with its caller, with the daemon, or when it stalls.

import type { ChildProcess } from "node:child_process";
import { randomUUID } from "node:crypto";
import { mkdir, readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { createInterface } from "node:readline";
import type { Duplex, Readable } from "node:stream";
import { killGroup, startSupervised, systemClock } from "../../base/host/index.ts";
import { atMost, drained, onAbort, SwarmError } from "../../base/index.ts";
import type { Repository } from "../../gen/skep/v1/transfer.ts";
import { accessOf, sshLogName } from "../access.ts";
import { failureOf, omitsSnapshots, parseComplaint, ResticFailure } from "../failures.ts";
import { type AbortReason, type Patience, tickMs, Watchdog, type Work } from "../watchdog.ts";

export interface Invocation {
  readonly repository: Repository;
  readonly args: readonly string[];
  readonly signal: AbortSignal;
  /** restic takes no lock, and writes nothing. */
  readonly isReadOnly?: boolean;
  /** The directory for restic's cache and unfinished packs. Absent: it has no cache. */
  readonly scratch?: string | undefined;
  /** A command that runs restic. */
  readonly wrapper?: readonly string[];
  /** restic may go on without a file. The call then fails only at its end, as `incomplete`. */
  readonly maySkipFiles?: boolean;
  /** The call fails if restic leaves a snapshot out of its list. */
  readonly listsSnapshots?: boolean;
  /** Gets restic's PID, and returns a function that is called at its end. */
  readonly onStart?: (pid: number) => ((hasSucceeded: boolean) => void) | undefined;
  readonly cwd?: string;
  readonly input?: string;
  /** The output of `sourceCommand`. It is read only after restic has opened the repository. */
  readonly source?: AsyncIterable<Uint8Array>;
}

/**
 * The command for `--stdin-from-command`. It signals on descriptor 5 that restic is ready, copies the data from
 * descriptor 3, and fails unless the daemon then writes "complete" to descriptor 5.
 */
export const sourceCommand = ["sh", "-c", "echo >&5 && cat <&3 && read -r word <&5 && [ $word = complete ]"];

const memoryDirectory = "/dev/shm";
const linesKept = 50;
const lineLengthMax = 2_000;
const inherited = /^(PATH|TMPDIR|SSL_CERT_(FILE|DIR)|(HTTPS?|NO)_PROXY|(https?|no)_proxy)$/;

/**
 * The shell becomes restic. Its child acts when file descriptor 4 closes, as it does when the daemon dies. That child
 * ends restic, and removes its lock and its key files. Other hosts would have to wait 30 minutes for that lock.
 */
const supervisor = `
directory=$1 locks=$2 option=$3 restic=$4
shift 4
{
  trap '' TERM HUP
  read -r _ <&4
  kill -TERM $$
  for _ in 1 2 3 4 5 6 7 8 9 10; do kill -0 $$ || break; sleep 0.3; done
  kill -KILL $$ && sleep 1
  cd /
  [ -z "$locks" ] || timeout -s KILL 60 "$restic" --no-cache \${option:+--option "$option"} unlock
  rm -rf "$directory"
  kill -KILL 0
} >/dev/null 2>&1 3>&- 5>&- &
exec "$@" 4<&-`;

/** Yields restic's output, and throws at its end unless restic succeeded. */
export async function* runRestic(
  program: string,
  invocation: Invocation,
  patience: Patience,
): AsyncGenerator<Buffer, void, void> {
  const directory = join(memoryDirectory, `skep-restic-${randomUUID()}`);
  const child = await start(program, invocation, directory);
  const run = new Run(child, invocation, patience);
  const onEnd = child.pid === undefined ? undefined : invocation.onStart?.(child.pid);
  try {
    yield* run.output(join(directory, sshLogName));
  } finally {
    const isClean = await run.end();
    onEnd?.(child.exitCode === 0);
    if (isClean) await rm(directory, { recursive: true, force: true });
  }
}

async function start(program: string, invocation: Invocation, directory: string): Promise<ChildProcess> {
  const { repository, args, signal, isReadOnly, scratch, wrapper = [], cwd = "/" } = invocation;
  signal.throwIfAborted();
  const { env, option, files } = accessOf(repository, directory);
  if (Object.keys(files).length > 0) await mkdir(directory, { mode: 0o700 });
  for (const [name, text] of Object.entries(files)) await writeFile(join(directory, name), text, { mode: 0o600 });
  const cache = scratch === undefined ? "--no-cache" : `--cache-dir=${scratch}`;
  const flags = [cache, ...(isReadOnly ? ["--no-lock"] : []), ...(option ? ["--option", option] : [])];
  const command = [...wrapper, program, ...flags, ...args];
  const own = Object.fromEntries(Object.entries(process.env).filter(([name]) => inherited.test(name)));
  return startSupervised([directory, isReadOnly ? "" : "locks", option, program, ...command], {
    cwd,
    env: { ...(scratch && { TMPDIR: scratch }), ...own, ...env, TZ: "UTC", LC_ALL: "C", RESTIC_PROGRESS_FPS: "1" },
    supervisor,
    stdio: ["pipe", "pipe", "pipe", "pipe", "pipe", "pipe"],
  });
}

class Run {
  readonly #child: ChildProcess;
  readonly #streams: Readonly<Record<"stdin" | "stdout" | "stderr" | "source" | "life" | "outcome", Duplex>>;
  readonly #repository: Repository;
  readonly #watchdog: Watchdog;
  readonly #lines: string[] = [];
  /** Undefined: a signal ended restic. */
  readonly #exit: Promise<number | undefined>;
  readonly #complaintsRead: Promise<unknown>;
  readonly #cleanups: (() => void)[];
  readonly #listsSnapshots: boolean;
  #stopped: { readonly error: unknown } | undefined;

  constructor(
    child: ChildProcess,
    { repository, signal, input, source, maySkipFiles = false, listsSnapshots = false }: Invocation,
    patience: Patience,
  ) {
    this.#child = child;
    this.#repository = repository;
    this.#listsSnapshots = listsSnapshots;
    this.#watchdog = new Watchdog(patience);
    this.#exit = new Promise((resolve) => {
      child.once("exit", (code) => resolve(code ?? undefined));
      child.once("error", (error) => {
        this.#stopped ??= { error: new SwarmError("Unknown", `restic failed to start: ${error.message}`) };
        resolve(undefined);
      });
    });
    type Six = [Duplex, Duplex, Duplex, Duplex, Duplex, Duplex];
    const all = child.stdio as unknown as Six;
    const [stdin, stdout, stderr, toCommand, life, outcome] = all;
    this.#streams = { stdin, stdout, stderr, source: toCommand, life, outcome };
    for (const stream of all) stream.on("error", () => undefined);
    // Node drops the output of an ended program unless somebody listens.
    stdout.on("readable", () => undefined);
    stdin.end(input);
    const complaints = createInterface({ input: stderr }).on("error", () => undefined);
    complaints.on("line", (line) => this.#complained(line, maySkipFiles));
    this.#complaintsRead = new Promise((resolve) => complaints.once("close", resolve));
    if (source) outcome.once("data", () => void this.#feed(source).catch((error: unknown) => this.#stop(error)));
    const watch = async (): Promise<void> => this.#abortFor(this.#watchdog.tick(await workOf(child.pid)));
    const timer = setInterval(() => void watch(), tickMs);
    this.#cleanups = [() => clearInterval(timer), onAbort(signal, (reason) => this.#stop(reason))];
  }

  async *output(sshLogPath: string): AsyncGenerator<Buffer, void, void> {
    try {
      for await (const chunk of this.#streams.stdout as Readable) {
        const resume = this.#whileReaderWorks();
        yield chunk as Buffer;
        resume();
      }
    } catch (error) {
      this.#stop(error);
    }
    const code = this.#stopped ? undefined : await this.#exit;
    // restic's exit can be noticed before its last complaint.
    if (code === 0 && this.#listsSnapshots) await atMost(systemClock, tickMs, this.#complaintsRead);
    if (this.#stopped) throw this.#stopped.error;
    if (code === 0) return;
    if (code === undefined)
      throw new SwarmError("Aborted", "restic was killed, possibly because the host ran out of memory");
    await atMost(systemClock, tickMs, this.#complaintsRead);
    const sshLog = await readFile(sshLogPath, "utf8").catch(() => "");
    throw failureOf(this.#repository, code, [...(sshLog.slice(-lineLengthMax).match(/.+/g) ?? []), ...this.#lines]);
  }

  /** True: restic ended by itself. Otherwise the shell's child cleans up. */
  async end(): Promise<boolean> {
    for (const cleanup of this.#cleanups) cleanup();
    const { pid, exitCode } = this.#child;
    const isClean = pid === undefined || (exitCode !== null && this.#stopped === undefined);
    if (isClean) killGroup(this.#child);
    this.#stop(new SwarmError("Aborted", "restic has exited"));
    // A process that waits for a dead file server cannot be killed.
    await atMost(systemClock, 10 * tickMs, this.#exit);
    for (const stream of Object.values(this.#streams)) stream.destroy();
    return isClean;
  }

  /** Tells the watchdog about a slow reader. */
  #whileReaderWorks(): () => void {
    // A reader that takes a chunk at once, as that of restic's progress does, is no sign of life.
    let isSlow = false;
    const timer = setTimeout(() => {
      isSlow = true;
      this.#watchdog.waitsForPeer(true);
    }, tickMs).unref();
    return () => {
      clearTimeout(timer);
      if (isSlow) this.#watchdog.waitsForPeer(false);
    };
  }

  async #feed(bytes: AsyncIterable<Uint8Array>): Promise<void> {
    const { source, outcome } = this.#streams;
    let length = 0;
    this.#watchdog.waitsForPeer(true);
    for await (const chunk of bytes) {
      this.#watchdog.waitsForPeer(false);
      if (!source.writable) return;
      length += chunk.length;
      if (!source.write(chunk)) await drained(source);
      this.#watchdog.waitsForPeer(true);
    }
    this.#watchdog.waitsForPeer(false);
    if (length === 0) throw new SwarmError("FailedPrecondition", "the dump is empty: its command must print the data");
    source.end();
    outcome.end("complete\n");
  }

  #complained(line: string, maySkipFiles: boolean): void {
    if (line.trim() === "") return;
    const complaint = parseComplaint(line);
    // The first and the last lines are kept, and those in the middle are dropped.
    if (this.#lines.push(complaint.text.slice(0, lineLengthMax)) > linesKept) this.#lines.splice(linesKept / 2, 1);
    // Without this, restic would save a snapshot that lacks the file, or an older backup would pass for the latest.
    const isPartial = (complaint.skipsFile && !maySkipFiles) || (this.#listsSnapshots && omitsSnapshots(line));
    this.#abortFor(isPartial ? "failing" : this.#watchdog.complained(complaint));
  }

  #abortFor(outcome: AbortReason | undefined): void {
    const repository = this.#repository;
    if (outcome === "failing") this.#stop(failureOf(repository, undefined, this.#lines));
    if (outcome === "silent") this.#stop(new ResticFailure("unreachable", repository, "it is not responding"));
    // The *peer* is what feeds restic or reads its output. restic itself was only waiting.
    if (outcome === "peer")
      this.#stop(new SwarmError("DeadlineExceeded", "the dump timed out: no data was transferred for 30 minutes"));
    if (outcome === "long") this.#stop(new SwarmError("DeadlineExceeded", "restic timed out after 24 hours"));
  }

  #stop(error: unknown): void {
    this.#stopped ??= { error };
    const { life, source, outcome, stdout } = this.#streams;
    for (const stream of [life, source, outcome, stdout]) stream.destroy();
  }
}

/** Reads the process's I/O and CPU time, as signs of life. The kernel counts that time in hundredths of a second. */
async function workOf(pid: number | undefined): Promise<Work | undefined> {
  const read = (name: string): Promise<string> => readFile(`/proc/${pid}/${name}`, "latin1").catch(() => "");
  const [io, stat] = await Promise.all([read("io"), read("stat")]);
  const [, readBytes, writtenBytes] = /rchar: (\d+)\s+wchar: (\d+)/.exec(io) ?? [];
  // utime and stime, the fields 14 and 15. They are counted from the end of the name, which may contain spaces.
  const [user, system] = stat.slice(stat.lastIndexOf(")")).split(" ").slice(12);
  if (readBytes === undefined || system === undefined) return undefined;
  return { bytes: Number(readBytes) + Number(writtenBytes), processorMs: (Number(user) + Number(system)) * 10 };
}
