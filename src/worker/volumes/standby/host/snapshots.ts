// The snapshots that one pool sends or receives, with `btrfs send` and `btrfs receive`.
//
// A stream is not trusted. `btrfs receive` sees only the subvolume `snapshots`, in which the stream may leave anything.
// So nothing follows a path there until `open` has found real directories at it, and has deleted all other entries.

import { existsSync, lstatSync, readFileSync } from "node:fs";
import { readdir, rename, rm, statfs } from "node:fs/promises";
import { dirname, join } from "node:path";
import { SwarmError, tryParseJson } from "../../../../base/index.ts";
import type { StandbySnapshot } from "../../../../gen/skep/v1/transfer.ts";
import { megabytes } from "../../../../model/index.ts";
import { shell } from "../../pools/host/image.ts";
import { keyOf } from "../../pools/pools.ts";
import { hasRoom, type Space, sizeFor } from "../../pools/space.ts";
import type { Bytes, Step } from "../../transfer/files.ts";
import { inside } from "../../transfer/host/jail.ts";
import { absent, flush, writeNote } from "../../transfer/host/notes.ts";
import { exitError, run, runOnPipe } from "../../transfer/host/programs.ts";
import type { Contents } from "../retention.ts";
import { PoolSnapshots, type SnapshotIndex, snapshotName } from "../snapshots.ts";
import { ChangeCheck, type CheckedPool } from "./changes.ts";

const indexName = "standby.json";
/** The root of every Btrfs subvolume has this inode. */
const subvolumeInode = 256;
/** A receiving pool gets its room for this much of a stream at a time. */
const portionBytes = 32 * 1024 * 1024;
const never = new AbortController().signal;

/** The part of pools/host/pool.ts that its snapshots use. */
interface SnapshotPool extends CheckedPool {
  readonly name: string;
  readonly live: string;
  readonly space: Space;
  mount(): Promise<void>;
  prepareSnapshot(): Promise<void>;
  reserve(bytes: number): Promise<void>;
  dropUnreachablePoints(): Promise<void>;
  removeIfUnused(): Promise<unknown>;
}

export class HostSnapshots extends PoolSnapshots {
  readonly pool: string;
  index: SnapshotIndex | undefined;
  readonly #pool: SnapshotPool;
  readonly #indexPath: string;
  readonly #path: string;
  readonly #changes: ChangeCheck;
  /** The disk has the snapshots of the index, and nothing else. */
  #isTidy = false;

  constructor(pool: SnapshotPool) {
    super();
    this.pool = pool.name;
    this.#pool = pool;
    this.#indexPath = join(dirname(pool.mountPath), indexName);
    this.#path = join(pool.mountPath, "standby/snapshots");
    this.#changes = new ChangeCheck(pool);
    if (this.hasIndex) this.index = tryParseJson(readFileSync(this.#indexPath, "utf8")) as SnapshotIndex | undefined;
  }

  /** Also a damaged index keeps the pool from removal. */
  get hasIndex(): boolean {
    return existsSync(this.#indexPath);
  }

  get usedBytes(): number {
    return existsSync(this.#pool.live) ? this.#pool.space.usedBytes : 0;
  }

  /** Whether `giveWay` would free any space. What a standby has received may be the last copy. */
  get canGiveWay(): boolean {
    return this.index?.isReceiving === false && this.index.snapshots.length > 0;
  }

  pathOf(snapshot: StandbySnapshot): string {
    return join(this.#path, snapshotName(snapshot));
  }

  /**
   * Frees space on the sending node by deleting its snapshots, so the next cycle sends everything. It works on a full
   * disk.
   */
  giveWay(): Promise<void> {
    this.interrupt(new SwarmError("Aborted", "its snapshot gave way to the application's data"));
    return this.exclusively(async () => {
      if (!this.index || !this.canGiveWay) return;
      this.index = { ...this.index, snapshots: [] };
      await this.#sweep();
    }, never);
  }

  /** Saves the index, and deletes the snapshots that it does not list. Undefined deletes them all, and the index. */
  async store(index: SnapshotIndex | undefined): Promise<void> {
    if (index) {
      await writeNote(`${this.#indexPath}.new`, index);
      await rename(`${this.#indexPath}.new`, this.#indexPath);
      await flush(dirname(this.#indexPath));
      this.index = index;
      return this.#sweep();
    }
    this.index &&= { ...this.index, snapshots: [] };
    await this.#sweep();
    for (const path of [`${this.#indexPath}.new`, this.#indexPath]) await rm(path, { force: true });
    this.index = undefined;
    await this.#pool.removeIfUnused();
  }

  isCurrent(snapshot: StandbySnapshot): Promise<boolean> {
    return this.#changes.isCurrent(this.pathOf(snapshot), snapshot.uuid);
  }

  async take(name: string): Promise<string> {
    await this.#pool.prepareSnapshot();
    await this.#makeDirectory();
    const script = 'btrfs -q subvolume snapshot -r live "$1"; exec btrfs subvolume show "$1"';
    return fieldOf(await shell(this.#pool.mountPath, script, join(this.#path, name)), "UUID");
  }

  async send(snapshot: StandbySnapshot, base: StandbySnapshot | undefined, { signal, pipe }: Step): Promise<void> {
    const words = [...(base ? ["-p", this.pathOf(base)] : []), this.pathOf(snapshot)];
    const exit = await runOnPipe(["sh", "-c", 'exec btrfs -q send "$@"', "sh", ...words], { signal }, pipe);
    if (exit.code === 0) return;
    this.#isTidy = false;
    throw exitError("btrfs send", exit);
  }

  async receive(snapshot: StandbySnapshot, { signal, pipe }: Step): Promise<void> {
    await this.#pool.dropUnreachablePoints();
    await this.#makeDirectory();
    const command = ["sh", "-c", `exec btrfs -q receive -e --chroot -m ${inside.copy} ${inside.copy}`] as const;
    const options = { directories: { copy: this.#path }, signal };
    try {
      const exit = await runOnPipe(command, options, (outgoing) => this.#withRoom(pipe(outgoing)));
      if (exit.code !== 0)
        throw exitError("btrfs receive", { ...exit, message: exit.message.replace(/^Chroot to \S+ ?/, "") });
      const script = 'sync -f .; exec btrfs subvolume show "$1"';
      const shown = (await this.isIntact(snapshot)) ? await shell(this.#path, script, this.pathOf(snapshot)) : "";
      if (fieldOf(shown, "Received UUID") !== snapshot.uuid || fieldOf(shown, "Flags") !== "readonly")
        throw new SwarmError("Unknown", `the stream did not contain the whole snapshot ${snapshotName(snapshot)}`);
      await this.#forgetDamaged();
    } catch (error) {
      // A partial copy may be large, and the next step may be far off.
      await this.open().catch(() => undefined);
      throw error;
    }
  }

  /** Whether the snapshot is a subvolume with real directories, not links, for each of the pool's volumes. */
  async isIntact(snapshot: StandbySnapshot): Promise<boolean> {
    const root = this.pathOf(snapshot);
    const homes = snapshot.members.map(({ id }) => join(root, keyOf(id)));
    const isDirectory = (path: string) => lstatSync(path, { throwIfNoEntry: false })?.isDirectory();
    const isIntact = isSubvolume(root) && homes.every((home) => isDirectory(home) && isDirectory(join(home, "data")));
    this.#isTidy &&= isIntact;
    return isIntact;
  }

  /** Sums up one volume's files in the snapshot. `older` counts those that were last written by `atMs`. */
  async measure(snapshot: StandbySnapshot, member: string, atMs: number, signal: AbortSignal): Promise<Contents> {
    const sum = { bytes: 0, files: 0, older: 0, lastWriteMs: 0 };
    // A stream may rename the snapshot meanwhile, so its path is followed only in the sandbox.
    const tree = join(snapshotName(snapshot), keyOf(member), "data");
    const options = { directories: { volume: this.#path }, signal };
    let rest = "";
    await run(["find", tree, "-type", "f", "-printf", "%s %T@\\n"], options, (chunk) => {
      const lines = (rest + chunk.toString()).split("\n");
      rest = lines.pop() ?? "";
      for (const line of lines) {
        const [bytes = 0, seconds = 0] = line.split(" ").map(Number);
        sum.bytes += bytes;
        sum.files += 1;
        sum.older += Number(seconds * 1_000 <= atMs);
        sum.lastWriteMs = Math.max(sum.lastWriteMs, seconds * 1_000);
      }
    });
    return sum;
  }

  protected async open(): Promise<void> {
    await this.#pool.mount();
    if (this.#isTidy) return;
    await this.#forgetDamaged();
    await this.#sweep();
  }

  async #forgetDamaged(): Promise<void> {
    const snapshots = [];
    for (const each of this.index?.snapshots ?? []) if (await this.isIntact(each)) snapshots.push(each);
    this.index &&= { ...this.index, snapshots };
  }

  /** Only root may enter it, because a stream can hold setuid programs. */
  async #makeDirectory(): Promise<void> {
    this.#isTidy = false;
    if (!existsSync(this.#path))
      await shell(this.#pool.mountPath, 'mkdir -p -m 700 standby; btrfs -q subvolume create "$1"', this.#path);
  }

  /** Deletes all that the index does not list. */
  async #sweep(): Promise<void> {
    this.#isTidy = false;
    const kept = (this.index?.snapshots ?? []).map(snapshotName);
    const strays = async () => ((await readdir(this.#path).catch(absent)) ?? []).filter((name) => !kept.includes(name));
    const old = (await strays()).filter((name) => /^\d+-\d+$/.test(name) && isSubvolume(join(this.#path, name)));
    if (old.length > 0) await shell(this.#path, 'btrfs -q subvolume delete "$@" || :', ...old);
    // Only a forged stream leaves other files, or nested subvolumes.
    const script = `for entry in ./* ./.[!.]* ./..?*; do
        for name; do [ "$entry" != "./$name" ] || continue 2; done
        find "$entry" -depth -type d -inum ${subvolumeInode} -exec btrfs -q subvolume delete {} ';' 2>/dev/null
        rm -rf "$entry" || exit
      done`;
    const options = { directories: { copy: this.#path }, signal: never };
    if ((await strays()).length > 0) await run(["sh", "-c", script, "sh", ...kept], options);
    this.#isTidy = true;
  }

  /** Grows the pool as the bytes arrive, so that the sender's claims reserve nothing. */
  async *#withRoom(stream: Bytes): Bytes {
    let leftBytes = 0;
    for await (const bytes of stream) {
      leftBytes -= bytes.length;
      if (leftBytes < 0) {
        leftBytes = portionBytes;
        await this.#makeRoom();
      }
      yield bytes;
    }
  }

  async #makeRoom(): Promise<void> {
    const { sizeBytes, usedBytes } = this.#pool.space;
    if (hasRoom({ sizeBytes, usedBytes, comingBytes: portionBytes })) return;
    const root = dirname(dirname(this.#indexPath));
    const growthBytes = sizeFor(usedBytes + portionBytes) - sizeBytes;
    if (growthBytes > (await roomForStandbys(root))) {
      const text = `the disk of ${root} has too little free space for ${megabytes(growthBytes)} more of the standby`;
      throw new SwarmError("ResourceExhausted", text);
    }
    await this.#pool.reserve(portionBytes);
  }
}

/** Standbys leave a tenth of the disk to the node's own tasks. */
export async function roomForStandbys(root: string): Promise<number> {
  const { bavail, blocks, bsize } = await statfs(existsSync(root) ? root : dirname(root));
  return Math.max(0, Math.floor(bavail - blocks / 10) * bsize);
}

function isSubvolume(path: string): boolean {
  const found = lstatSync(path, { throwIfNoEntry: false });
  return found?.isDirectory() === true && found.ino === subvolumeInode;
}

/** Reads the output of `btrfs subvolume show`. */
function fieldOf(shown: string, name: string): string {
  return new RegExp(`^\\s*${name}:\\s*(\\S+)`, "m").exec(shown)?.[1] ?? "";
}
