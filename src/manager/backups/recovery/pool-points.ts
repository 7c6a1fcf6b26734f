// Presents the *restore points* of a storage pool, its local file system snapshots, as backup snapshots. Only the
// volume's *home*, the node that stores it, has them, so they need no backup target.

import { type Clock, newId, type Random, SwarmError, Wake } from "../../../base/index.ts";
import { TransferStep } from "../../../gen/skep/v1/transfer.ts";
import {
  type BackupSnapshot,
  bytesOfPath,
  type NodeVolumes,
  nodeName,
  type Restic,
  type SavedFile,
  type SavedName,
} from "../../../model/index.ts";
import type { View } from "../../../store/index.ts";
import { type Bytes, Pipes, type RestoreSource, type TransferJobs } from "../../volumes/transfer/index.ts";

/** Far more than a path and a link's target take. */
const recordBytesMax = 64 * 1024;
const types: Readonly<Record<string, SavedFile["type"]>> = { f: "file", d: "directory", l: "symlink" };

export interface PoolPointsModules {
  readonly store: View;
  readonly clock: Clock;
  readonly random: Random;
  readonly volumes: Pick<NodeVolumes, "list">;
  readonly jobs: Pick<TransferJobs, "run">;
}

/** The methods of `Restic` that read a snapshot's files, for one snapshot. */
export interface SnapshotReader {
  listNames(path: string, signal: AbortSignal): ReturnType<Restic["listNames"]>;
  listFiles(path: string, call: Parameters<Restic["listFiles"]>[3]): AsyncIterable<SavedFile>;
  readFile(path: string, signal: AbortSignal): Bytes;
}

export class PoolPoints {
  readonly #modules: PoolPointsModules;

  constructor(modules: PoolPointsModules) {
    this.#modules = modules;
  }

  /** The oldest comes first. A home that does not answer has none, or with `needsAnswer` makes this throw Unavailable. */
  async list(volume: string, { needsAnswer = false } = {}): Promise<readonly BackupSnapshot[]> {
    const { store, volumes } = this.#modules;
    const row = store.table("volume").get(volume);
    if (!row?.home || !row.pool) return [];
    const [answer] = await volumes.list({ names: [volume], nodeIds: [row.home], asksPool: true, isBrief: true });
    if (needsAnswer && answer && !answer.copies)
      throw new SwarmError("Unavailable", `node ${nodeName(answer.node)} ${answer.unanswered.message}`);
    const copy = answer?.copies?.find(({ name }) => name === volume);
    const pool = copy?.pool ?? copy?.formerPool;
    if (!answer || !copy || !pool) return [];
    const common = {
      kind: "files",
      generation: 0,
      number: 0,
      isUnconfirmed: false,
      writer: "",
      idMapping: "",
      bytes: 0,
    } as const;
    const place = { hostname: nodeName(answer.node), poolNodeId: row.home, labels: copy.labels };
    return pool.points.map(({ id, timeMs }) => ({ ...common, ...place, id, timeMs }));
  }

  /**
   * The source for a restore from a point. With an empty `snapshotId`, `volume` names a copy that was set aside
   * earlier, and that copy is the source. `labels`: those of a new volume.
   */
  sourceOf(volume: string, snapshotId: string, labels: BackupSnapshot["labels"] = {}): RestoreSource {
    const { jobs } = this.#modules;
    return {
      totalBytes: 0,
      async fill({ nodeId, order }, { signal, progress }) {
        progress("copying");
        const copied = await jobs.run(
          nodeId,
          { ...order, step: TransferStep.DOWNLOAD, pointOf: volume, snapshotId },
          signal,
        );
        return { labels: { ...labels, ...copied.labels }, warnings: [] };
      },
    };
  }

  readerOf(volume: string, snapshot: BackupSnapshot): SnapshotReader {
    const read = (path: string, signal: AbortSignal, depth?: string) =>
      this.#read(volume, snapshot, { path, depth }, signal);
    return {
      readFile: read,
      listFiles: (path, { signal, recurses }) => parseListing(read(path, signal, recurses ? "all" : "children"), path),
      async listNames(path, signal): Promise<readonly SavedName[]> {
        const entries = await Array.fromAsync(parseListing(read(path, signal, "children"), ""));
        return entries.slice(1).map(({ path: name, type, target }) => ({ name, type, target }));
      },
    };
  }

  async *#read(
    volume: string,
    { id, poolNodeId = "" }: BackupSnapshot,
    what: { path: string; depth: string | undefined },
    signal: AbortSignal,
  ): Bytes {
    const { jobs, clock, random } = this.#modules;
    const pipes = new Pipes(clock, signal);
    const read = new Wake();
    // The leader sends nothing, but keeps its direction open until it has read the last byte, because the node closes
    // the pipe as soon as that direction ends.
    const pipe = pipes.open(async function* () {
      await read.wait(pipes.signal);
      yield* [];
    });
    const entry = { path: bytesOfPath(what.path), isDirectory: false, mayReplace: false };
    const order = { volume, moveId: newId(random), snapshotId: id, entry, listingDepth: what.depth };
    const done = jobs.run(poolNodeId, { ...order, step: TransferStep.READ_POINT }, pipes.signal, pipe);
    done.catch((error: unknown) => pipes.close(error));
    try {
      yield* pipe.fromNode;
      read.notify();
      await done;
    } finally {
      pipes.close();
    }
  }
}

/** Reads the output of `find` in worker/volumes/pools/host/entries.ts: an entry, and then the target of a link. */
async function* parseListing(bytes: Bytes, top: string): AsyncIterable<SavedFile & { readonly target: string }> {
  const decoder = new TextDecoder();
  let rest = "";
  for await (const chunk of bytes) {
    const fields = (rest + decoder.decode(chunk, { stream: true })).split("\0");
    // An entry is two fields, each ended by a NUL. The fields of an incomplete entry wait for the next chunk.
    rest = fields.splice(fields.length - (fields.length % 2 === 0 ? 2 : 1)).join("\0");
    if (rest.length > recordBytesMax) throw new SwarmError("Internal", "the node sent an invalid listing");
    for (let at = 0; at < fields.length; at += 2) {
      // For example `f 1024 644 0 0 1767225600 logs/a.txt`.
      const [, kind = "", size, mode = "", uid, gid, seconds, name = ""] =
        /^(.) (\d+) (\d+) (\d+) (\d+) (-?\d{1,12}) (.*)$/s.exec(fields[at] ?? "") ?? [];
      if (kind === "") throw new SwarmError("Internal", "the node sent an invalid listing");
      yield {
        path: [top, name].filter(Boolean).join("/"),
        type: types[kind] ?? "other",
        bytes: kind === "f" ? Number(size) : 0,
        mode: Number.parseInt(mode, 8),
        uid: Number(uid),
        gid: Number(gid),
        modifiedMs: Number(seconds) * 1_000,
        target: fields[at + 1] ?? "",
      };
    }
  }
}
