// Asks the nodes for their copies of volumes and folders, and keeps the answers for a few seconds.

import type { Clock, Timer } from "../../base/index.js";
import type { VolumeCopy } from "../../gen/skep/v1/copies.js";
import { isAnswering, type NodeVolumes } from "../../model/index.js";
import type { View } from "../../store/index.js";

/** Nodes without an answer are asked again this often. */
export const surveyTickMs = 1_000;
/** Answers that were enough for a decision serve other tasks for this long. */
const freshMs = 10_000;
/** No decision waits this long. */
const inquiryMaxMs = 70_000;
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
  readonly onNews: (id: string) => void;
}

interface Inquiry {
  readonly id: string;
  readonly measure: boolean;
  readonly copies: Map<string, VolumeCopy | undefined>;
  /** The nodes whose answer is awaited. */
  readonly asked: Set<string>;
  readonly sinceMs: number;
  untilMs: number;
  isConcluded: boolean;
  expectedOn: string | undefined;
}

export class Survey {
  readonly #modules: SurveyModules;
  readonly #inquiries = new Map<string, Inquiry>();
  readonly #unsent = new Set<Inquiry>();
  #timer: Timer | undefined;

  constructor(modules: SurveyModules) {
    this.#modules = modules;
  }

  /** The answers so far. New data is noted for the next `send`. `measure`: the last write of each copy is needed. */
  answersOf(id: string, measure: boolean): Answers {
    const nowMs = this.#modules.clock.monotonic();
    let inquiry = this.#inquiries.get(id);
    if (inquiry === undefined || (measure && !inquiry.measure)) {
      const times = { sinceMs: nowMs, untilMs: nowMs + inquiryMaxMs };
      inquiry = {
        id,
        measure,
        copies: new Map(),
        asked: new Set(),
        isConcluded: false,
        expectedOn: inquiry?.expectedOn,
        ...times,
      };
      this.#inquiries.set(id, inquiry);
      this.#unsent.add(inquiry);
    }
    return {
      copies: inquiry.copies,
      isMeasured: inquiry.measure,
      waitedMs: nowMs - inquiry.sinceMs,
      expectedOn: inquiry.expectedOn,
    };
  }

  expect(id: string, nodeId: string): void {
    const inquiry = this.#inquiries.get(id);
    if (inquiry === undefined || inquiry.expectedOn !== undefined) return;
    inquiry.expectedOn = nodeId;
    this.#modules.onNews(id);
  }

  /** A decision has used the answers. */
  conclude(id: string): void {
    const inquiry = this.#inquiries.get(id);
    if (inquiry === undefined || inquiry.isConcluded) return;
    inquiry.isConcluded = true;
    inquiry.untilMs = this.#modules.clock.monotonic() + freshMs;
  }

  /** A decision needs more answers, or more time. */
  prolong(id: string): void {
    const inquiry = this.#inquiries.get(id);
    if (!inquiry?.isConcluded) return;
    inquiry.isConcluded = false;
    inquiry.untilMs = inquiry.sinceMs + inquiryMaxMs;
    this.#unsent.add(inquiry);
  }

  /** The answers are out of date. */
  forget(id: string): void {
    this.#inquiries.delete(id);
  }

  send(): void {
    if (this.#unsent.size === 0) return;
    const inquiries = [...this.#unsent];
    this.#unsent.clear();
    for (const node of this.#modules.store.table("node").all()) {
      if (!isAnswering(node)) continue;
      const open = inquiries.filter(({ copies, asked }) => !copies.has(node.id) && !asked.has(node.id));
      for (const measure of [false, true]) {
        const alike = open.filter((inquiry) => inquiry.measure === measure);
        for (let at = 0; at < alike.length; at += namesMax)
          void this.#ask(node.id, alike.slice(at, at + namesMax), measure);
      }
    }
    this.#timer ??= this.#modules.clock.after(surveyTickMs, () => this.#tick());
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#inquiries.clear();
    this.#unsent.clear();
  }

  /** Each node is asked by itself, so that a silent node delays no other answer. */
  async #ask(nodeId: string, inquiries: readonly Inquiry[], measure: boolean): Promise<void> {
    for (const { asked } of inquiries) asked.add(nodeId);
    const names = inquiries.map(({ id }) => id);
    const [answer] = await this.#modules.volumes.list({ names, nodeIds: [nodeId], measure });
    for (const inquiry of inquiries) {
      inquiry.asked.delete(nodeId);
      if (answer?.copies)
        inquiry.copies.set(
          nodeId,
          answer.copies.find(({ name }) => name === inquiry.id),
        );
      if (inquiry.asked.size === 0 && this.#inquiries.get(inquiry.id) === inquiry) this.#modules.onNews(inquiry.id);
    }
  }

  #tick(): void {
    const { clock, onNews } = this.#modules;
    this.#timer = undefined;
    for (const inquiry of [...this.#inquiries.values()]) {
      if (clock.monotonic() >= inquiry.untilMs) this.#inquiries.delete(inquiry.id);
      else if (!inquiry.isConcluded) this.#unsent.add(inquiry);
      if (!inquiry.isConcluded) onNews(inquiry.id);
    }
    this.send();
    if (this.#inquiries.size > 0) this.#timer ??= clock.after(surveyTickMs, () => this.#tick());
  }
}
