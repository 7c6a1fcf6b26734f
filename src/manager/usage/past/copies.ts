// The leader's access to the copies of all managers. It sends them the samples, and fills the gaps of each from the
// others: for one series when a read finds a gap, and for all series when a manager is new or has missed samples.

import { type Clock, sleep } from "../../../base/index.ts";
import type { UsageSamples } from "../../../gen/skep/v1/dispatcher.ts";
import type { Node } from "../../../gen/skep/v1/objects.ts";
import { type NodeCaller, usagePeriodMs } from "../../../model/index.ts";
import { blocksPerMessage, type CopyAnswer, type CopyRequest, type UsageCopy } from "./copy.ts";
import type { Slots } from "./rings.ts";
import { type Kind, kindOf } from "./series.ts";
import type { SwarmTime } from "./time.ts";

/** Keeps a request small, as `blocksPerMessage` does. */
const seriesPerRequest = 200;
/** @limit History: wait of a read for the other managers' copies */
const readWaitMs = 2_000;
const answerWaitMs = 30_000;
const checkPeriodMs = 30_000;
/** Finds the damage that no read has met. */
const comparePeriodMs = 24 * 3_600_000;
const pausePerSeriesMs = 50;

const nothing: CopyRequest = { tick: 0, samples: [], series: "", digests: [], blocks: [], wantsNames: false };

export interface CopiesModules {
  readonly clock: Clock;
  readonly signal: AbortSignal;
  readonly own: UsageCopy;
  readonly calls: Pick<NodeCaller, "call">;
  /** The other managers. */
  readonly peers: () => readonly Node[];
  readonly time: SwarmTime;
}

export class Copies {
  readonly #modules: CopiesModules;
  /** The managers that have missed nothing since their copy was compared, with the monotonic time of that. */
  readonly #comparedMs = new Map<string, number>();

  #addedTick: number | undefined;

  constructor(modules: CopiesModules) {
    this.#modules = modules;
  }

  /** The newest tick that this leader has handed to the copies. */
  get addedTick(): number | undefined {
    return this.#addedTick;
  }

  /** Waits for no disk and no manager. */
  add(tick: number, all: readonly UsageSamples[]): void {
    const { own, peers } = this.#modules;
    this.#addedTick = tick;
    for (let at = 0; at < all.length; at += seriesPerRequest) {
      const request = { ...nothing, tick, samples: all.slice(at, at + seriesPerRequest) };
      void own.answer(request).then(({ isIncomplete }) => isIncomplete && this.#comparedMs.clear());
      for (const peer of peers()) void this.#ask(peer, request, answerWaitMs);
    }
  }

  /** Adds to `file` what the other managers have, also if this manager cannot store it. True if it has changed. */
  async fill(name: string, file: Slots, tick: number): Promise<boolean> {
    const pulls = this.#modules.peers().map((peer) => this.#pull(peer, name, file, tick, readWaitMs));
    return (await Promise.all(pulls)).some(({ isChanged }) => isChanged);
  }

  /** Rejects with the signal's reason. */
  async run(signal: AbortSignal): Promise<never> {
    const { clock, own, peers } = this.#modules;
    for (;;) {
      await sleep(clock, checkPeriodMs, signal);
      for (const peer of own.isShortOfSpace ? [] : peers()) {
        if (clock.monotonic() - (this.#comparedMs.get(peer.id) ?? -Infinity) < comparePeriodMs) continue;
        // A request that fails meanwhile deletes the entry.
        this.#comparedMs.set(peer.id, clock.monotonic());
        await this.#compareAll(peer, signal);
      }
    }
  }

  async #compareAll(peer: Node, signal: AbortSignal): Promise<void> {
    const { clock, own } = this.#modules;
    const listed = await this.#ask(peer, { ...nothing, wantsNames: true }, answerWaitMs);
    if (listed === undefined) return;
    for (const name of new Set([...listed.names, ...(await own.names())])) {
      const kind = kindOf(name);
      if (!this.#comparedMs.has(peer.id)) return;
      if (kind) await this.#compare(peer, name, kind);
      await sleep(clock, pausePerSeriesMs, signal);
    }
  }

  async #compare(peer: Node, series: string, kind: Kind): Promise<void> {
    const { own, time } = this.#modules;
    const tick = Math.floor(time.nowMs / usagePeriodMs);
    if (!time.isCertain) return void this.#comparedMs.delete(peer.id);
    const file = await own.read(series, kind);
    const { isChanged, digests } = await this.#pull(peer, series, file, tick, answerWaitMs);
    if (isChanged) for (const id of this.#comparedMs.keys()) if (id !== peer.id) this.#comparedMs.delete(id);
    const blocks = digests ? file.blocksFor(digests, tick) : [];
    file.release();
    while (blocks.length > 0 && this.#comparedMs.has(peer.id))
      await this.#ask(peer, { ...nothing, tick, series, blocks: blocks.splice(0, blocksPerMessage) }, answerWaitMs);
  }

  /** Takes the peer's better slots into `file` and the own copy. Returns the peer's digests, unless it gave up. */
  async #pull(peer: Node, series: string, file: Slots, tick: number, withinMs: number) {
    const { clock, own } = this.#modules;
    const untilMs = clock.monotonic() + withinMs;
    const seen = file.digests(tick);
    let isChanged = false;
    while (clock.monotonic() < untilMs) {
      const answer = await this.#ask(peer, { ...nothing, tick, series, digests: seen }, untilMs - clock.monotonic());
      if (answer === undefined) return { isChanged };
      const blocks = file.merge(answer.blocks, tick);
      if (blocks.length > 0) await own.answer({ ...nothing, tick, series, blocks });
      isChanged ||= blocks.length > 0;
      if (answer.blocks.length < blocksPerMessage) return { isChanged, digests: answer.digests };
      for (const { index } of answer.blocks) if (index < seen.length) seen[index] = answer.digests[index] ?? 0;
    }
    this.#comparedMs.delete(peer.id);
    return { isChanged };
  }

  /** Never rejects. Undefined: no answer. */
  async #ask(peer: Node, value: CopyRequest, withinMs: number): Promise<CopyAnswer | undefined> {
    const { calls, signal } = this.#modules;
    const outcome = await calls.call(peer, { $case: "copyUsage", value }, { withinMs, signal }).catch(() => undefined);
    const answer = outcome && "blocks" in outcome ? outcome : undefined;
    if (answer?.isIncomplete ?? true) this.#comparedMs.delete(peer.id);
    return answer;
  }
}
