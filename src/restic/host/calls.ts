// Finds restic, gives each call a cache, and reads its output as bytes, text or JSON messages.

import { dirname } from "node:path";
import { StringDecoder } from "node:string_decoder";
import { findPrograms } from "../../base/host/index.ts";
import { childController, onAbort, SwarmError, tryParseJson } from "../../base/index.ts";
import { type BackupTarget, backupTargetKind, isVolumeRepository, stateRepositoryName } from "../../model/index.ts";
import { hasFailedWith, ResticFailure } from "../failures.ts";
import { type Patience, usualPatience } from "../watchdog.ts";
import { requireMounted } from "./directory-target.ts";
import { type Invocation, runRestic } from "./process.ts";
import { findRestic, requireSsh, usualDirectories } from "./program.ts";
import { Scratch, type ScratchPlace } from "./scratch.ts";

/** @limit Backups: size of one repository's snapshot list */
const outputBytesMax = 64 * 1024 * 1024;
/** These commands read the records of directories, or write packs. */
const scratchCommands = ["backup", "restore", "ls", "dump", "check", "prune"];

/** `writtenBytes`: what the call may write to this host's disks. */
export type Command = Invocation & { readonly writtenBytes?: number | undefined };

export interface CallOptions extends Partial<Patience> {
  /** Where restic may be. */
  readonly directories?: readonly string[];
  /** Where restic may keep its cache during a call. */
  readonly scratch?: readonly ScratchPlace[];
}

export class ResticCalls {
  readonly #options: Required<CallOptions>;
  readonly #scratch: Scratch;
  #program: string | undefined;

  constructor(options: CallOptions) {
    this.#options = { ...usualPatience, directories: usualDirectories(), scratch: [], ...options };
    this.#scratch = new Scratch(this.#options.scratch);
  }

  async requireUsable(target: BackupTarget & { readonly name?: string }, signal: AbortSignal): Promise<void> {
    await this.findProgram();
    const { url, name = stateRepositoryName } = target;
    const kind = backupTargetKind(url);
    if (kind === "sftp") await requireSsh();
    if (kind === "folder")
      await requireMounted(url, isVolumeRepository(name) ? stateRepositoryName : undefined, signal);
  }

  withCache<T>(repository: string, work: () => Promise<T>): Promise<T> {
    return this.#scratch.keep(repository, work);
  }

  /**
   * Returns restic's output. If its cache was deleted for lack of space, it runs again with the next cache location.
   */
  async text(invocation: Invocation): Promise<string> {
    for (let count = 0; ; count++) {
      try {
        return await this.#output(invocation);
      } catch (error) {
        if (!hasFailedWith(error, "crowded") || count >= this.#options.scratch.length) throw error;
      }
    }
  }

  async #output(invocation: Invocation): Promise<string> {
    const chunks: Buffer[] = [];
    let length = 0;
    for await (const chunk of this.run(invocation)) {
      length += chunk.length;
      if (length > outputBytesMax) throw new SwarmError("ResourceExhausted", "restic printed more than 64 MiB");
      chunks.push(chunk);
    }
    return Buffer.concat(chunks).toString();
  }

  async *messages(invocation: Command): AsyncIterable<unknown> {
    const decoder = new StringDecoder();
    let rest = "";
    for await (const chunk of this.run(invocation)) {
      const lines = (rest + decoder.write(chunk)).split("\n");
      rest = lines.pop() ?? "";
      yield* lines.map((line) => tryParseJson(line)).filter((message) => message !== undefined);
    }
  }

  async *run(invocation: Command): AsyncIterable<Buffer> {
    const { repository, args, writtenBytes, signal } = invocation;
    if (!/^[a-z][\w.-]*$/.test(repository.name))
      throw new SwarmError("InvalidArgument", `${JSON.stringify(repository.name)} is not a valid repository name`);
    await this.requireUsable(repository, signal);
    const program = await this.findProgram();
    const directory =
      scratchCommands.includes(args[0] ?? "") && (await this.#scratch.open(repository.name, writtenBytes));
    if (!directory) return yield* runRestic(program, invocation, this.#options);
    const call = childController(signal);
    onAbort(directory.crowded, () => call.abort(new ResticFailure("crowded", repository)));
    try {
      yield* runRestic(program, { ...invocation, scratch: directory.path, signal: call.signal }, this.#options);
    } finally {
      call.abort();
      await directory.close();
    }
  }

  /** Finds restic. A restic that is installed or removed later needs no restart of the daemon. */
  async findProgram(): Promise<string> {
    const known = this.#program;
    if (known !== undefined && (await findPrograms("restic", [dirname(known)])).length > 0) return known;
    this.#program = await findRestic(this.#options.directories);
    return this.#program;
  }
}
