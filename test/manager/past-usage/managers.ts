// The history's real components on three simulated managers, without Raft: a test names the leader.

import { silentLog } from "../../../src/base/index.ts";
import { UsageCopyAnswer, UsageCopyRequest } from "../../../src/gen/skep/v1/dispatcher.ts";
import { Node } from "../../../src/gen/skep/v1/objects.ts";
import { ClockOffsets } from "../../../src/manager/dispatcher/clock-offsets.ts";
import { UsageCopy } from "../../../src/manager/usage/past/copy.ts";
import { PastUsageReader } from "../../../src/manager/usage/past/history.ts";
import type { Measured } from "../../../src/manager/usage/past/recorder.ts";
import { SwarmTime } from "../../../src/manager/usage/past/time.ts";
import type { NodeCaller } from "../../../src/model/index.ts";
import { SimDisk, VirtualClock } from "../../simulator/index.ts";
import { OwnClock } from "../../simulator/own-clock.ts";

export class HistoryManager {
  readonly node: Node;
  readonly clock: OwnClock;
  readonly disk = new SimDisk();
  /** Undefined: it is down. */
  copy: UsageCopy | undefined;

  constructor(id: string, clock: VirtualClock) {
    this.node = Node.fromPartial({ id });
    this.clock = new OwnClock(clock);
    this.start();
  }

  get bytes(): number {
    return this.disk.files().reduce((sum, path) => sum + this.disk.content(path).length, 0);
  }

  start(): void {
    this.disk.kill();
    this.copy = new UsageCopy({ disk: this.disk.mount(), clock: this.clock, log: silentLog });
  }

  /** As the kernel does by itself after a while. */
  async writeBack(): Promise<void> {
    for (const path of this.disk.files()) await (await this.disk.open(path)).sync();
    await this.disk.syncDirectory("usage");
  }

  /** True: the copy has deleted usage. */
  async setFree(freeBytes: number, isBorrowed = false): Promise<boolean> {
    let isDeleted = false;
    const space = { use: "skep", path: "/var/lib/skep", totalBytes: 100e9, freeBytes };
    await this.copy?.diskMeasured(space, isBorrowed, async () => void (isDeleted = true));
    return isDeleted;
  }
}

export class HistoryManagers {
  readonly clock = new VirtualClock(Date.parse("2027-03-01T00:00:00Z"));
  readonly all: HistoryManager[];
  /** The length of the longest message so far. */
  messageBytesMax = 0;
  readonly #measure: (tick: number) => Partial<Measured>;
  #term = new AbortController();

  /** `measure` gets the true tick. */
  constructor(count: number, measure: (tick: number) => Partial<Measured>) {
    this.all = Array.from({ length: count }, (_, at) => new HistoryManager(`m${at}`, this.clock));
    this.#measure = measure;
  }

  async depose(): Promise<void> {
    this.#term.abort(new Error("deposed"));
    await this.clock.settle();
  }

  async elect(leader: HistoryManager): Promise<PastUsageReader> {
    await this.depose();
    this.#term = new AbortController();
    const { signal } = this.#term;
    const offsets = new ClockOffsets();
    const offsetOf = ({ node, clock }: HistoryManager) => {
      offsets.sample(node.id, clock.now() - leader.clock.now(), clock.monotonic());
      return offsets.of(node.id);
    };
    if (leader.copy === undefined) throw new Error("the leader is down");
    const history = new PastUsageReader({
      clock: leader.clock,
      signal,
      own: leader.copy,
      calls: {
        call: ((node, { value }) => this.#call(node, value as unknown as UsageCopyRequest)) as NodeCaller["call"],
      },
      nodeId: leader.node.id,
      managers: () => this.all.map(({ node }) => node),
      time: new SwarmTime(leader.clock, () => this.all.filter(({ copy }) => copy).map(offsetOf)),
      measure: async () => {
        const tick = Math.floor(this.clock.now() / 10_000) - 1;
        return { Nodes: {}, Services: {}, Sites: {}, ...this.#measure(tick) };
      },
    });
    history.run(signal).catch((error: unknown) => {
      if (!signal.aborted) throw error;
    });
    return history;
  }

  async #call({ id }: Node, request: UsageCopyRequest) {
    const copy = this.all.find(({ node }) => node.id === id)?.copy;
    if (copy === undefined) return { kind: "away", message: "the node is not connected" };
    const asked = UsageCopyRequest.encode({ ...request, number: 1 }).finish();
    const answer = UsageCopyAnswer.encode({
      ...(await copy.answer(UsageCopyRequest.decode(asked))),
      number: 1,
    }).finish();
    this.messageBytesMax = Math.max(this.messageBytesMax, asked.length, answer.length);
    return UsageCopyAnswer.decode(answer);
  }
}
