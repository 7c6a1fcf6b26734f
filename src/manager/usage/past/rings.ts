// The format of a series' file. Pure.
//
// Time is counted in ticks of 10 s since 1970. A file has two rings of slots: a day of minutes, and then 30 days of
// five minutes. A slot has these 32-bit little-endian words:
//
//   its number since 1970 | a bit for each tick that it includes | a sum and a peak for each figure | a checksum
//
// 1. A slot counts only if its checksum is right, and its number is the one that was asked for. So a hole, damage and
//    an earlier turn of the ring are all gaps, and a file needs no header, no lock and no sync.
// 2. The checksum includes the series' name, so the content of another file is a gap too.
// 3. Of two copies of a slot, the one with more ticks wins. All managers therefore settle on the same one.

import { free, own } from "../../../base/index.ts";
import type { UsageBlock } from "../../../gen/skep/v1/dispatcher.ts";
import { usagePeriodMs } from "../../../model/index.ts";
import { figuresOf, type Kind } from "./series.ts";

export interface Ring {
  /** The position of its first slot in the file. */
  readonly first: number;
  readonly slots: number;
  readonly ticksPerSlot: number;
}

/** How long usage is kept in periods of a minute. */
export const minutesKeptMs = 24 * 3_600_000;
/** How long usage is kept in periods of five minutes. */
export const keptMs = 30 * 24 * 3_600_000;

/** It has an hour more, so that a day can begin at a round time. */
export const minuteRing: Ring = { first: 0, slots: minutesKeptMs / 60_000 + 60, ticksPerSlot: 60_000 / usagePeriodMs };
export const monthRing: Ring = {
  first: minuteRing.slots,
  slots: keptMs / 300_000,
  ticksPerSlot: 300_000 / usagePeriodMs,
};
export const fileSlots = monthRing.first + monthRing.slots;

/** Copies are compared in blocks of this many slots. */
const blockSlots = 260;
const blocks = fileSlots / blockSlots;
/** The clocks of two leaders may differ by this much, so both may report the same tick. */
const overlapTicks = 3;

export function slotBytesOf(kind: Kind): number {
  return 4 * (3 + 2 * figuresOf[kind].length);
}

export function positionOf({ first, slots, ticksPerSlot }: Ring, tick: number): number {
  return first + (Math.floor(tick / ticksPerSlot) % slots);
}

/** Consecutive slots of one series: a whole file, a block, or a single slot. */
export class Slots {
  readonly bytes: Uint8Array;
  readonly #name: string;
  readonly #kind: Kind;
  readonly #words: Uint32Array;
  readonly #floats: Float32Array;
  readonly #width: number;
  readonly #seed: number;

  constructor(name: string, kind: Kind, count: number, content?: Uint8Array) {
    this.#name = name;
    this.#kind = kind;
    this.bytes = new Uint8Array(count * slotBytesOf(kind));
    if (content) this.bytes.set(content.subarray(0, this.bytes.length));
    this.#words = new Uint32Array(this.bytes.buffer);
    this.#floats = new Float32Array(this.bytes.buffer);
    this.#width = slotBytesOf(kind) / 4;
    this.#seed = name.split("").reduce((hash, letter) => mixed(hash, letter.charCodeAt(0)), 1);
  }

  /** Frees the bytes at once. A comparison reads half a megabyte for each series, faster than V8 collects it. */
  [Symbol.dispose](): void {
    free(own(this.bytes));
  }

  /** The ticks that the slot includes, if it is intact and has a number in this range. Otherwise 0. */
  ticksAt(at: number, numberMin: number, numberMax = numberMin): number {
    const number = this.#word(at, 0);
    if (number < numberMin || number > numberMax) return 0;
    return this.#word(at, this.#width - 1) === this.#checksum(at) ? bitsOf(this.#word(at, 1)) : 0;
  }

  sumAt(at: number, figure: number): number {
    return this.#floats[at * this.#width + 2 + 2 * figure] ?? 0;
  }

  peakAt(at: number, figure: number): number {
    return this.#floats[at * this.#width + 3 + 2 * figure] ?? 0;
  }

  /** Adds a sample to a slot. If the clock was set back, the present replaces what the slot had. */
  add({ ticksPerSlot }: Ring, tick: number, values: readonly number[], at = 0): void {
    const number = Math.floor(tick / ticksPerSlot);
    const bit = tick % ticksPerSlot;
    const bits = this.ticksAt(at, number) > 0 ? this.#word(at, 1) : 0;
    const isRepeat = (bits & (1 << bit)) !== 0;
    // A repeated tick near the slot's newest one is a duplicate from another leader, and is dropped. One that lies
    // further back means that the clock was set back, so the slot starts over.
    if (isRepeat && bits >>> bit < 2 << overlapTicks) return;
    const first = at * this.#width;
    if (isRepeat || bits === 0) this.#words.fill(0, first, first + this.#width);
    this.#words.set([number, this.#word(at, 1) | (1 << bit)], first);
    const figures = values.flatMap((value, each) => [
      this.sumAt(at, each) + value,
      Math.max(this.peakAt(at, each), value),
    ]);
    this.#floats.set(figures, first + 2);
    this.#words[first + this.#width - 1] = this.#checksum(at);
  }

  /** The same ticks for another series, with figures of 0. */
  blankAs(name: string): Slots {
    const count = this.#words.length / this.#width;
    const blank = new Slots(name, this.#kind, count);
    for (let at = 0; at < count; at++) {
      if (this.ticksAt(at, 0, Infinity) === 0) continue;
      blank.#words.set([this.#word(at, 0), this.#word(at, 1)], at * this.#width);
      blank.#words[(at + 1) * this.#width - 1] = blank.#checksum(at);
    }
    return blank;
  }

  /** The slots of a ring that have been written. */
  usedIn({ first, slots }: Ring): number {
    return Array.from({ length: slots }, (_, at) => this.#word(first + at, 1)).filter(Boolean).length;
  }

  /** Whether the file has nothing of the last 30 days, and nothing later. */
  isExpired(nowTick: number): boolean {
    for (let at = 0; at < fileSlots; at++) {
      const { ticksPerSlot } = ringAt(at);
      if (this.ticksAt(at, (nowTick - keptMs / usagePeriodMs) / ticksPerSlot, Infinity) > 0) return false;
    }
    return true;
  }

  /** For each block of the file. Equal digests mean equal content, as far as a read at this time can see it. */
  digests(nowTick: number): number[] {
    return Array.from({ length: blocks }, (_, block) => {
      let digest = 0;
      for (let at = block * blockSlots; at < (block + 1) * blockSlots; at++)
        if (this.#currentTicks(at, at, nowTick) > 0) digest = mixed(digest, this.#word(at, this.#width - 1));
      return digest;
    });
  }

  /** The blocks of the file that may have something for a copy with these digests. */
  blocksFor(other: readonly number[], nowTick: number): UsageBlock[] {
    return this.digests(nowTick).flatMap((digest, index) =>
      digest === 0 || digest === other[index] ? [] : this.#block(index),
    );
  }

  /** Takes the better slots of another copy into the file. Returns the blocks that have changed. */
  merge(others: readonly UsageBlock[], nowTick: number): UsageBlock[] {
    const last = this.#width - 1;
    return others.flatMap(({ index, slots }) => {
      const other = new Slots(this.#name, this.#kind, blockSlots, slots);
      let isChanged = false;
      for (let from = 0, at = index * blockSlots; from < blockSlots && index < blocks; from++, at++) {
        const ticks = other.#currentTicks(from, at, nowTick);
        // Positive if the other slot is better: it has more ticks, or as many and the higher checksum.
        const lead = ticks - this.#currentTicks(at, at, nowTick) || other.#word(from, last) - this.#word(at, last);
        if (ticks === 0 || lead <= 0) continue;
        this.#words.set(other.#words.subarray(from * this.#width, (from + 1) * this.#width), at * this.#width);
        isChanged = true;
      }
      return isChanged ? this.#block(index) : [];
    });
  }

  /** A copy, because it may be sent after the bytes are freed. */
  #block(index: number): UsageBlock {
    const length = blockSlots * this.#width * 4;
    return { index, slots: Buffer.from(this.bytes.subarray(index * length, (index + 1) * length)) };
  }

  /** As `ticksAt`, for the number that this position of the file has in the ring's latest turn. */
  #currentTicks(at: number, position: number, nowTick: number): number {
    const { first, slots, ticksPerSlot } = ringAt(position);
    // A sample may arrive while two copies are compared.
    const newest = Math.floor((nowTick + overlapTicks) / ticksPerSlot);
    return this.ticksAt(at, newest - ((newest - (position - first)) % slots));
  }

  #word(at: number, word: number): number {
    return this.#words[at * this.#width + word] ?? 0;
  }

  #checksum(at: number): number {
    let hash = this.#seed;
    for (let word = 0; word < this.#width - 1; word++) hash = mixed(hash, this.#word(at, word));
    return hash;
  }
}

function ringAt(position: number): Ring {
  return position < monthRing.first ? minuteRing : monthRing;
}

/** Each step is a bijection, so a change of one word always changes the result. */
function mixed(hash: number, word: number): number {
  const product = Math.imul(hash ^ word, 0x9e3779b1);
  return (product ^ (product >>> 15)) >>> 0;
}

/** Counts the bits that are set. */
function bitsOf(word: number): number {
  const pairs = word - ((word >>> 1) & 0x55555555);
  const nibbles = (pairs & 0x33333333) + ((pairs >>> 2) & 0x33333333);
  return Math.imul((nibbles + (nibbles >>> 4)) & 0x0f0f0f0f, 0x01010101) >>> 24;
}
