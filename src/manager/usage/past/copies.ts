// The leader's access to the copies of all managers. It sends them the samples, and fills the gaps of each from the
// others: for one series when a read finds a gap, and for all series when a copy may lack something.
//
// A copy is whole from the end of a comparison until it misses a request. For example, m2 is promoted, and is not whole.
// The next comparison gives it each series of m1. Only then may m1 be demoted, which deletes its copy.

import { atMost, type Clock, sleep } from "../../../base/index.ts";
import type { UsageSamples } from "../../../gen/skep/v1/dispatcher.ts";
import type { Node } from "../../../gen/skep/v1/objects.ts";
import { type NodeCaller, usagePeriodMs } from "../../../model/index.ts";
import { blocksPerMessage, type CopyAnswer, type CopyRequest, type UsageCopy } from "./copy.ts";
import type { Slots } from "./rings.ts";
import { kindOf } from "./series.ts";
import type { SwarmTime } from "./time.ts";

/** Keeps a request small, as `blocksPerMessage` does. */
const seriesPerRequest = 200;
/** The wait of a read for the other managers' copies. */
const readWaitMs = 2_000;
/** How long a demotion waits for another manager to get the usage. */
const handOverWaitMs = 20_000;
const handOverRetryMs = 500;
const answerWaitMs = 30_000;
const checkPeriodMs = 30_000;
/** Finds the damage that no read has met. */
const comparePeriodMs = 24 * 3_600_000;
const pausePerSeriesMs = 50;

const nothing: CopyRequest = { tick: 0, samples: [], series: "", digests: [], blocks: [], wantsNames: false };

export interface CopiesModules {
  readonly clock: Clock;
  readonly signal: AbortSignal;
  readonly time: SwarmTime;
  readonly nodeId: string;
  readonly own: UsageCopy;
  readonly calls: Pick<NodeCaller, "call">;
  /** With this one. */
  readonly managers: () => readonly Node[];
}

export class Copies {
  /** The newest tick that this leader has handed to the copies. */
  addedTick: number | undefined;
  readonly #modules: CopiesModules;
  /** The IDs of the managers whose copies are whole, or will be when the running comparison ends. */
  readonly #whole = new Set<string>();
  #comparison: Promise<readonly Node[]> | undefined;
  #isAwaited = false;

  constructor(modules: CopiesModules) {
    this.#modules = modules;
  }

  /** Waits for no disk and no manager. */
  add(tick: number, all: readonly UsageSamples[]): void {
    this.addedTick = tick;
    for (let at = 0; at < all.length; at += seriesPerRequest) {
      const request = { ...nothing, tick, samples: all.slice(at, at + seriesPerRequest) };
      for (const manager of this.#modules.managers()) void this.#ask(manager, request, answerWaitMs);
    }
  }

  /** The series that any copy has. */
  async names(): Promise<readonly string[]> {
    const { own, nodeId } = this.#modules;
    return this.#whole.has(nodeId) && !this.#comparison ? own.names() : (await this.#list()).names;
  }

  /** Adds to `file` what the other managers have, also if this manager cannot store it. */
  async fill(name: string, file: Slots): Promise<void> {
    await this.#pullAll(this.#modules.managers(), name, file, readWaitMs);
  }

  /** Waits until one of the `staying` managers has all that the leaving one has. False: the copying continues. */
  async handOver(leavingId: string, staying: readonly Node[], isNeeded: () => boolean): Promise<boolean> {
    const { clock, signal } = this.#modules;
    const untilMs = clock.monotonic() + handOverWaitMs;
    while (isNeeded()) {
      if (clock.monotonic() >= untilMs) return false;
      this.#isAwaited = true;
      const compared = await atMost(clock, untilMs - clock.monotonic(), this.#compared());
      if (compared?.some(({ id }) => id === leavingId) && staying.some(({ id }) => this.#whole.has(id))) break;
      await sleep(clock, handOverRetryMs, signal);
    }
    return true;
  }

  /** Rejects with the signal's reason. */
  async run(signal: AbortSignal): Promise<never> {
    const { clock, managers } = this.#modules;
    for (let check = 1; ; check++) {
      await sleep(clock, checkPeriodMs, signal);
      if (check % (comparePeriodMs / checkPeriodMs) === 0 && !this.#comparison) this.#whole.clear();
      if (managers().some(({ id }) => !this.#whole.has(id))) await this.#compared();
    }
  }

  /** Starts a comparison, or joins the running one. Resolves with the managers that took part. */
  #compared(): Promise<readonly Node[]> {
    return (this.#comparison ??= this.#compareAll().finally(() => {
      this.#comparison = undefined;
      this.#isAwaited = false;
    }));
  }

  async #compareAll(): Promise<readonly Node[]> {
    const { clock, time, signal } = this.#modules;
    const { managers, names } = await this.#list();
    const due = managers.filter(({ id }) => !this.#whole.has(id));
    for (const { id } of due) this.#whole.add(id);
    time.check();
    for (const name of managers.length > 1 ? names : []) {
      if (!due.some(({ id }) => this.#whole.has(id))) break;
      const isCompared = time.isCertain && (await this.#compare(managers, name));
      if (!isCompared) for (const { id } of due) this.#whole.delete(id);
      await sleep(clock, this.#isAwaited ? 0 : pausePerSeriesMs, signal);
    }
    return managers;
  }

  /** The managers that have a copy and answer, and all their series. */
  async #list(): Promise<{ readonly managers: readonly Node[]; readonly names: readonly string[] }> {
    const all = this.#modules.managers();
    const answers = await Promise.all(all.map((each) => this.#ask(each, { ...nothing, wantsNames: true }, readWaitMs)));
    return {
      // A manager with no series takes part only if it reports no storage problem: its copy is then just new.
      managers: all.filter((_, at) => answers[at]?.names.length || answers[at]?.isIncomplete === false),
      names: [...new Set(answers.flatMap((answer) => answer?.names ?? []))],
    };
  }

  /** Gives each copy what the others have of one series. False: one could not be read. */
  async #compare(managers: readonly Node[], series: string): Promise<boolean> {
    const kind = kindOf(series);
    if (kind === undefined) return true;
    using file = await this.#modules.own.read(series, kind);
    const pulled = await this.#pullAll(managers, series, file, answerWaitMs);
    const tick = this.#nowTick;
    for (const { peer, digests } of pulled) {
      const blocks = digests ? file.blocksFor(digests, tick) : [];
      while (blocks.length > 0 && this.#whole.has(peer.id))
        await this.#ask(peer, { ...nothing, tick, series, blocks: blocks.splice(0, blocksPerMessage) }, answerWaitMs);
    }
    return pulled.every(({ digests }) => digests);
  }

  #pullAll(managers: readonly Node[], series: string, file: Slots, withinMs: number) {
    const peers = managers.filter(({ id }) => id !== this.#modules.nodeId);
    return Promise.all(peers.map(async (peer) => ({ peer, digests: await this.#pull(peer, series, file, withinMs) })));
  }

  /** Takes the peer's better slots into `file` and the own copy. Returns the peer's digests, unless it gave up. */
  async #pull(peer: Node, series: string, file: Slots, withinMs: number): Promise<readonly number[] | undefined> {
    const { clock, nodeId } = this.#modules;
    const tick = this.#nowTick;
    const untilMs = clock.monotonic() + withinMs;
    const seen = file.digests(tick);
    while (clock.monotonic() < untilMs) {
      const answer = await this.#ask(peer, { ...nothing, tick, series, digests: seen }, untilMs - clock.monotonic());
      if (!answer?.digests.length) return undefined;
      const blocks = file.merge(answer.blocks, tick);
      // With this manager's own ID, `#ask` writes the blocks to the local copy.
      if (blocks.length > 0) await this.#ask({ ...peer, id: nodeId }, { ...nothing, tick, series, blocks }, withinMs);
      if (answer.blocks.length < blocksPerMessage) return answer.digests;
      // A digest is the hash of a block, and the peer sends the blocks whose digests differ from `seen`. The message
      // was full, so the received blocks are marked as seen, and the next request gets the following ones.
      for (const { index } of answer.blocks) if (index < seen.length) seen[index] = answer.digests[index] ?? 0;
    }
    this.#whole.delete(nodeId);
    return undefined;
  }

  /** Never rejects. Undefined: no answer. */
  async #ask(manager: Node, value: CopyRequest, withinMs: number): Promise<CopyAnswer | undefined> {
    const { own, nodeId, calls, signal } = this.#modules;
    const outcome =
      manager.id === nodeId
        ? await own.answer(value)
        : await calls.call(manager, { $case: "copyUsage", value }, { withinMs, signal }).catch(() => undefined);
    const answer = outcome && "blocks" in outcome ? outcome : undefined;
    if (answer?.isIncomplete ?? true) this.#whole.delete(manager.id);
    return answer;
  }

  get #nowTick(): number {
    return Math.floor(this.#modules.time.nowMs / usagePeriodMs);
  }
}
