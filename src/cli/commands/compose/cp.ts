// `skep compose cp`. The paths follow the rules of `docker cp`.
import { lstat, realpath, stat } from "node:fs/promises";
import { basename, dirname, join, posix } from "node:path";
import { PassThrough } from "node:stream";
import { drained, escapeControls, messageOf, tryParseJson } from "../../../base/index.js";
import type { Query } from "../../client.js";
import type { CommandContext } from "../../command.js";
import { listStackObjects } from "../../deploy/read/members.js";
import { CliError, needsNewerManagers } from "../../errors.js";
import type { Output } from "../../io.js";
import { ExecInterrupted, type NewExec, runExec } from "../service/exec-streams.js";
import { extractTree, packTree } from "./cp-archive.js";
import { findService, notRunning } from "./exec.js";
import type { ComposeCall, cpFlags } from "./flags.js";
import { findProject } from "./project.js";

type CopyCall = ComposeCall<typeof cpFlags>;

/** Go's fs.ModeDir. */
const directoryBit = 2 ** 31;

export async function cp(call: CopyCall): Promise<void> {
  const { flags, args, client } = call;
  const source = parsePath(args[0]);
  const target = parsePath(args[1]);
  if (source.service && target.service) throw new CliError("copying between services is not supported");
  const key = source.service ?? target.service;
  if (key === undefined) throw new CliError("unknown copy direction: write one path as SERVICE:PATH");
  const { name } = await findProject(call);
  const { ID } = await findService(name, key, client);
  const slots = (await listStackObjects(name, "tasks", client, { filters: { service: [ID] } }))
    .filter(({ Status, DesiredState }) => ["starting", "running"].includes(Status.State) && DesiredState !== "shutdown")
    .filter(({ Slot }) => !flags.index || Slot === flags.index)
    .sort((a, b) => (a.Slot ?? 0) - (b.Slot ?? 0))
    .map(({ Slot, NodeID }) => new ContainerFiles(`${ID}.${Slot ?? NodeID}`, call));
  if (slots[0] === undefined) throw notRunning(key, flags.index);
  if (source.path === "-" && slots.length > 1)
    throw new CliError("stdin can be copied to only one replica: use --index");
  try {
    if (source.service) await download(slots[0], source.path, target.path, call);
    else for (const files of slots) await upload(files, source.path, target.path, call);
  } catch (error) {
    const reason = error instanceof ExecInterrupted ? error.reason : messageOf(error);
    throw new CliError(escapeControls(`cannot copy ${args[0]} to ${args[1]}: ${reason}`), 1, error);
  }
}

function parsePath(text = ""): { readonly service: string | undefined; readonly path: string } {
  const [, service, path = text] = /^([^./:][^/:]*):(.*)$/s.exec(text) ?? [];
  if (path === "") throw new CliError("the source and the destination must not be empty");
  return { service, path: service && !path.startsWith("/") ? `/${path}` : path };
}

async function download(files: ContainerFiles, source: string, target: string, { flags, io }: CopyCall): Promise<void> {
  const found = await files.stat(source, flags["follow-link"] === true || source.endsWith("/"));
  if (found.kind === undefined) throw new CliError("no such file or directory in the container");
  if (target === "-") return files.transfer({ operation: "read", path: found.path }, io.stdout);
  const existing = await stat(target).catch(() => undefined);
  const place = existing ? await realpath(target) : target;
  const root = destinationOf({ ...found, path: source }, { path: place, kind: existing && kindOf(existing) });
  const archive = new PassThrough();
  const stop = new AbortController();
  const output = {
    write: (bytes: string | Uint8Array) => void archive.write(bytes),
    drained: async () => void (archive.writableNeedDrain && (await drained(archive))),
  };
  const reading = files.transfer({ operation: "read", path: found.path }, output, undefined, stop.signal).then(
    () => archive.end(),
    (error: Error) => archive.destroy(error),
  );
  try {
    await extractTree(archive, root, (name) =>
      io.stderr.write(`WARNING: skipped the special file ${escapeControls(name)}\n`),
    );
  } finally {
    stop.abort();
    await reading;
  }
}

async function upload(files: ContainerFiles, source: string, target: string, { flags, io }: CopyCall): Promise<void> {
  const write = (path: string, input: Input) =>
    files.transfer({ operation: "write", path, chown: flags.archive }, io.stdout, input);
  if (source === "-") return write(target, (signal) => io.stdin.bytes(signal));
  const local = flags["follow-link"] ? await realpath(source) : source;
  const existing = await files.stat(target, true);
  const root = destinationOf({ path: source, kind: kindOf(await lstat(local)) }, existing);
  // The parent of a volume may be read-only.
  const parent = existing.kind === "directory" ? existing.path : dirname(root);
  return write(parent, () => packTree(local, posix.relative(parent, root)));
}

interface Found {
  readonly path: string;
  /** Undefined: nothing is there. */
  readonly kind: "file" | "directory" | undefined;
}

const kindOf = (stats: { isDirectory(): boolean }): Found["kind"] => (stats.isDirectory() ? "directory" : "file");

/** The path that the source itself gets. `DIRECTORY/.` stands for the directory's content. */
function destinationOf(source: Found, target: Found): string {
  const name = basename(source.path);
  if (target.kind === "directory") return name === ".." ? target.path : join(target.path, name);
  if (source.kind === "directory" && target.kind === "file") throw new CliError("cannot copy a directory to a file");
  if (source.kind === "file" && target.path.endsWith("/")) throw new CliError("no such directory");
  return target.path;
}

type Input = (signal: AbortSignal) => AsyncIterable<Uint8Array>;

class ContainerFiles {
  readonly #task: string;
  readonly #context: CommandContext;

  /** `task`: SERVICE.SLOT */
  constructor(task: string, context: CommandContext) {
    this.#task = task;
    this.#context = context;
  }

  async stat(path: string, followsLink: boolean): Promise<Found> {
    const chunks: Uint8Array[] = [];
    await this.transfer({ operation: "stat", path }, { write: (bytes) => void chunks.push(Buffer.from(bytes)) });
    const found = tryParseJson(Buffer.concat(chunks).toString()) as { mode: number; linkTarget: string } | undefined;
    if (found?.linkTarget && followsLink) return this.stat(posix.resolve(dirname(path), found.linkTarget), false);
    return { path, kind: found && (found.mode >= directoryBit ? "directory" : "file") };
  }

  async transfer(
    query: Query,
    output: Pick<Output, "write" | "drained">,
    input?: Input,
    until?: AbortSignal,
  ): Promise<void> {
    const { client, io } = this.#context;
    const created = await client
      .post<NewExec>(`/skep/v1/services/${this.#task}/copy`, { query })
      .catch(needsNewerManagers("compose cp"));
    const write: Output["write"] = (bytes) => {
      until?.throwIfAborted();
      output.write(bytes);
    };
    const stdout = { ...io.stdout, write, drained: async () => output.drained?.() };
    // The transport would report an unreadable local file as a lost connection.
    let failure: unknown;
    async function* watched(signal: AbortSignal): AsyncGenerator<Uint8Array> {
      try {
        yield* input?.(signal) ?? [];
      } catch (error) {
        if (!signal.aborted && (error as NodeJS.ErrnoException).path) failure = error;
        throw error;
      }
    }
    await runExec(
      { ...created, hasInput: input !== undefined, hasTty: false },
      { client, io: { ...io, stdout } },
      watched,
    ).catch((error: unknown) => Promise.reject(failure ?? error));
  }
}
