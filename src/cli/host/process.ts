// Runs a program of this machine to its end, and collects its output.
import { spawn } from "node:child_process";
import { pipeline, Readable } from "node:stream";
import { onAbort } from "../../base/index.js";
import { CliError } from "../errors.js";
import type { ProgramOptions, ProgramResult } from "../world.js";

const defaultTimeoutMs = 120_000;
const outputBytesMax = 256 * 1024 * 1024;
/** As in a shell. */
export const notFoundCode = 127;

interface ProcessOptions extends ProgramOptions {
  /** The program has no terminal, so Ctrl-C does not reach it. */
  readonly isDetached?: boolean;
}

export function runProcess(command: readonly string[], options: ProcessOptions = {}): Promise<ProgramResult> {
  const [program = "", ...args] = command;
  const { input = "", signal, timeoutMs = defaultTimeoutMs, name = program } = options;
  return new Promise((resolve, reject) => {
    signal?.throwIfAborted();
    const child = spawn(program, args, { detached: options.isDetached ?? false });
    const timer = setTimeout(() => stop(new CliError(`${name} did not end within ${timeoutMs / 1000} s`)), timeoutMs);
    const forget = signal === undefined ? undefined : onAbort(signal, stop);
    const [stdout, stderr] = [collect(child.stdout), collect(child.stderr)];
    // A program may end before it has read its input. Its exit code then tells what happened.
    pipeline(Readable.from(typeof input === "string" ? [input] : orStop(input)), child.stdin, () => {});
    child.on("error", (error: NodeJS.ErrnoException) =>
      error.code === "ENOENT" ? end({ code: notFoundCode, stdout: "", stderr: `${program}: not found` }) : stop(error),
    );
    child.on("close", (code) => end({ code: code ?? 128, stdout: stdout(), stderr: stderr() }));

    function collect(stream: Readable): () => string {
      const chunks: Buffer[] = [];
      let bytes = 0;
      stream.on("data", (chunk: Buffer) => {
        chunks.push(chunk);
        bytes += chunk.length;
        if (bytes > outputBytesMax) stop(new CliError(`${name} printed more than ${outputBytesMax} bytes`));
      });
      return () => Buffer.concat(chunks).toString(options.encoding);
    }

    async function* orStop(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
      try {
        yield* chunks;
      } catch (error) {
        if (!child.stdin.destroyed) stop(error);
      }
    }

    function end(result: ProgramResult): void {
      clearTimeout(timer);
      forget?.();
      resolve(result);
    }

    function stop(reason: unknown): void {
      clearTimeout(timer);
      child.kill();
      for (const stream of [child.stdin, child.stdout, child.stderr]) stream.destroy();
      child.unref();
      reject(reason);
    }
  });
}
