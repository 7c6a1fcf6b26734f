// Knows, on every manager, when the swarm last had a leader. A file keeps that time across a reboot of all hosts.
//
// Only the winner of an election is asked. It has every committed entry, so it has not missed another leader's term.
// A file that is missing, damaged or could not be renewed makes the time unknown, never wrong.

import { asBuffer, type Clock, type Disk, settledWithin, type Timer } from "../../base/index.ts";
import { crc32c } from "../../raft/index.ts";

/** The precision of the time without a leader, after all managers were down. */
const saveEveryMs = 10_000;
const lastSaveMs = 1_000;
/** Beside the log, so that it is deleted with it. */
const directory = "raft";
const path = `${directory}/leader-seen`;
const fileBytes = 12;

export interface Election {
  readonly atMs: number;
  /** How long no manager led before. Undefined: unknown. */
  readonly gapMs: number | undefined;
  /** This manager has started since it last saw a leader. */
  readonly wasDown: boolean;
}

export class LeaderWatch {
  /** The last one that this manager has won. */
  election: Election | undefined;
  readonly #raftId: number;
  readonly #clock: Clock;
  readonly #disk: Disk;
  #leader: number | undefined;
  #term = 0;
  #seenMonotonicMs: number | undefined;
  #savedWallMs: number | undefined;
  #saving: Promise<void> | undefined;
  #isCreated = false;
  #isStopped = false;
  #timer: Timer | undefined;

  constructor(raftId: number, { clock, disk }: { readonly clock: Clock; readonly disk: Disk }) {
    this.#raftId = raftId;
    this.#clock = clock;
    this.#disk = disk;
  }

  /** Call it before Raft starts. */
  async load(): Promise<void> {
    const bytes = await this.#disk.readFile(path).catch(() => undefined);
    if (bytes?.length !== fileBytes) return;
    const saved = asBuffer(bytes);
    if (saved.readUInt32BE(8) === crc32c(saved.subarray(0, 8))) this.#savedWallMs = saved.readDoubleBE(0);
  }

  /** Ignores repeats: Raft also reports a leader each time that it has to confirm its leadership. */
  leaderIs(leader: number | undefined, term: number): void {
    if (this.#isStopped || (leader === this.#leader && term === this.#term)) return;
    const nowMs = this.#clock.monotonic();
    // A process that was frozen has seen no leader since its timer was due.
    if (this.#hasLeader) this.#seenMonotonicMs = Math.min(nowMs, (this.#seenMonotonicMs ?? nowMs) + saveEveryMs);
    if (leader === this.#raftId) this.election = this.#electionAt(nowMs);
    this.#leader = leader;
    this.#term = term;
    this.#timer?.cancel();
    if (this.#hasLeader) this.#keepSaving();
  }

  async stop(): Promise<void> {
    this.#timer?.cancel();
    if (this.#hasLeader) this.#save();
    this.#isStopped = true;
    if (this.#saving) await settledWithin(this.#clock, lastSaveMs, this.#saving);
  }

  get #hasLeader(): boolean {
    return this.#leader !== undefined;
  }

  #electionAt(monotonicMs: number): Election {
    const atMs = this.#clock.now();
    if (this.#seenMonotonicMs !== undefined)
      return { atMs, gapMs: monotonicMs - this.#seenMonotonicMs, wasDown: false };
    const savedMs = this.#savedWallMs ?? Number.POSITIVE_INFINITY;
    return { atMs, gapMs: savedMs <= atMs ? atMs - savedMs : undefined, wasDown: true };
  }

  #keepSaving(): void {
    this.#seenMonotonicMs = this.#clock.monotonic();
    this.#save();
    this.#timer = this.#clock.after(saveEveryMs, () => this.#keepSaving());
  }

  #save(): void {
    this.#saving ??= this.#write()
      .catch(() => {
        this.#isCreated = false;
        return this.#disk.remove(path);
      })
      .catch(() => undefined)
      .finally(() => {
        this.#saving = undefined;
      });
  }

  /** Overwrites the file in place, so that the sync is one block, and needs no free space. */
  async #write(): Promise<void> {
    const bytes = Buffer.alloc(fileBytes);
    bytes.writeDoubleBE(this.#clock.now());
    bytes.writeUInt32BE(crc32c(bytes.subarray(0, 8)), 8);
    await using file = await this.#disk.open(path, { create: true });
    await file.write(bytes, 0);
    if (!this.#isCreated) await file.truncate(fileBytes);
    await file.sync();
    if (!this.#isCreated) await this.#disk.syncDirectory(directory);
    this.#isCreated = true;
  }
}
