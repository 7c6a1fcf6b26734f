// Asks the nodes for their copies of volumes and directories, and keeps the answers for a few seconds.

import type { Clock, Timer } from "../../base/index.ts";
import type { VolumeCopy } from "../../gen/skep/v1/copies.ts";
import { isBindDirectory, isResponsive, type NodeVolumes, pathsOverlap } from "../../model/index.ts";
import type { View } from "../../store/index.ts";

/** Nodes without an answer are asked again this often. */
export const surveyTickMs = 1_000;
/** Answers that were enough for a decision serve other tasks for this long. */
const cacheTtlMs = 10_000;
/** No decision waits this long. */
const lookupMaxMs = 70_000;
/** The names in one request. */
const namesMax = 100;

export interface Answers {
  /** By the id of each node that answered. Undefined: the node has no copy. */
  readonly copies: ReadonlyMap<string, VolumeCopy | undefined>;
  /** The copies show their last write. */
  readonly isMeasured: boolean;
  /** The time since the nodes were first asked. */
  readonly waitedMs: number;
  /** The node of a task that was placed with this data since. */
  readonly expectedOn: string | undefined;
}

export interface SurveyModules {
  readonly store: View;
  readonly clock: Clock;
  readonly volumes: Pick<NodeVolumes, "list">;
  /** There are new answers about this data, or time has passed. */
  readonly onUpdate: (id: string) => void;
}

interface Lookup {
  readonly id: string;
  readonly measure: boolean;
  readonly copies: Map<string, VolumeCopy | undefined>;
  /** The nodes whose answer is awaited. */
  readonly awaited: Set<string>;
  readonly sinceMs: number;
  /** When the lookup is dropped. */
  untilMs: number;
  readAtMs: number;
  /** A decision has used the answers. The nodes are not asked again, and the answers only serve as a cache. */
  isConcluded: boolean;
  /** A search for the data's home is still waiting for a node. */
  isKeptOpen?: boolean;
  expectedOn: string | undefined;
}

export class Survey {
  readonly #modules: SurveyModules;
  readonly #lookups = new Map<string, Lookup>();
  readonly #unsent = new Set<Lookup>();
  #timer: Timer | undefined;

  constructor(modules: SurveyModules) {
    this.#modules = modules;
  }

  /** The answers so far. New data is noted for the next `send`. `measure`: the last write of each copy is needed. */
  answersOf(id: string, measure: boolean): Answers {
    const nowMs = this.#modules.clock.monotonic();
    let lookup = this.#lookups.get(id);
    // A task that is removed while it waits leaves its lookup open. A lookup never refreshes an answer, so one that
    // nobody has read for a while has old answers, and is replaced.
    if (lookup && nowMs - lookup.readAtMs > cacheTtlMs) lookup = undefined;
    if (lookup === undefined || (measure && !lookup.measure)) {
      const times = { sinceMs: nowMs, readAtMs: nowMs, untilMs: nowMs + lookupMaxMs };
      lookup = {
        id,
        measure,
        copies: new Map(),
        awaited: new Set(),
        isConcluded: false,
        expectedOn: lookup?.expectedOn,
        ...times,
      };
      this.#lookups.set(id, lookup);
      this.#unsent.add(lookup);
    }
    lookup.readAtMs = nowMs;
    return {
      copies: lookup.copies,
      isMeasured: lookup.measure,
      waitedMs: nowMs - lookup.sinceMs,
      expectedOn: lookup.expectedOn,
    };
  }

  /** Notes that a task with this data was placed on the node, which is about to have a copy. The first node counts. */
  expect(id: string, nodeId: string): void {
    const lookup = this.#lookups.get(id);
    if (lookup === undefined || lookup.expectedOn !== undefined) return;
    lookup.expectedOn = nodeId;
    this.#modules.onUpdate(id);
  }

  /** Keeps a lookup open until `release`. If another decision ended it, it would expire and start its wait again. */
  keepOpen(id: string): void {
    this.prolong(id);
    const lookup = this.#lookups.get(id);
    if (lookup) lookup.isKeptOpen = true;
  }

  release(id: string): void {
    const lookup = this.#lookups.get(id);
    if (lookup) lookup.isKeptOpen = false;
    this.conclude(id);
  }

  /** Stops asking, because a decision has used the answers. */
  conclude(id: string): void {
    const lookup = this.#lookups.get(id);
    if (lookup === undefined || lookup.isConcluded || lookup.isKeptOpen) return;
    lookup.isConcluded = true;
    lookup.untilMs = this.#modules.clock.monotonic() + cacheTtlMs;
  }

  /** Resumes asking, because a decision needs more answers or more time. */
  prolong(id: string): void {
    const lookup = this.#lookups.get(id);
    if (!lookup?.isConcluded) return;
    lookup.isConcluded = false;
    lookup.untilMs = lookup.sinceMs + lookupMaxMs;
    this.#unsent.add(lookup);
  }

  /** Drops a lookup whose answers are out of date. */
  forget(id: string): void {
    this.#lookups.delete(id);
  }

  /** Drops the lookups above and below a directory that has changed its node. */
  forgetTree(path: string): void {
    for (const id of [...this.#lookups.keys()].filter((each) => pathsOverlap(each, path))) {
      this.forget(id);
      this.#modules.onUpdate(id);
    }
  }

  send(): void {
    if (this.#unsent.size === 0) return;
    const lookups = [...this.#unsent];
    this.#unsent.clear();
    for (const node of this.#modules.store.table("node").all()) {
      if (!isResponsive(node)) continue;
      const open = lookups.filter(({ copies, awaited }) => !copies.has(node.id) && !awaited.has(node.id));
      for (const measure of [false, true]) {
        const alike = open.filter((lookup) => lookup.measure === measure);
        for (let at = 0; at < alike.length; at += namesMax)
          void this.#queryNode(node.id, alike.slice(at, at + namesMax), measure);
      }
    }
    this.#timer ??= this.#modules.clock.after(surveyTickMs, () => this.#tick());
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#lookups.clear();
    this.#unsent.clear();
  }

  /** Asks one node. Each node is asked by itself, so that a silent node delays no other answer. */
  async #queryNode(nodeId: string, lookups: readonly Lookup[], measure: boolean): Promise<void> {
    for (const { awaited } of lookups) awaited.add(nodeId);
    const names = lookups.map(({ id }) => id);
    const [answer] = await this.#modules.volumes.list({ names, nodeIds: [nodeId], measure });
    for (const lookup of lookups) {
      lookup.awaited.delete(nodeId);
      if (answer?.copies)
        lookup.copies.set(
          nodeId,
          answer.copies.find(({ name }) => name === lookup.id),
        );
      if (lookup.awaited.size === 0 && this.#lookups.get(lookup.id) === lookup) this.#modules.onUpdate(lookup.id);
    }
  }

  #tick(): void {
    const { clock, onUpdate } = this.#modules;
    this.#timer = undefined;
    for (const lookup of [...this.#lookups.values()]) {
      const isOver = clock.monotonic() >= lookup.untilMs;
      if (isOver) this.#lookups.delete(lookup.id);
      else if (!lookup.isConcluded) this.#unsent.add(lookup);
      // A task that waits for a directory asks again, because nothing tells the leader that a user has made it.
      if (!lookup.isConcluded || (isOver && isBindDirectory(lookup.id))) onUpdate(lookup.id);
    }
    this.send();
    if (this.#lookups.size > 0) this.#timer ??= clock.after(surveyTickMs, () => this.#tick());
  }
}
