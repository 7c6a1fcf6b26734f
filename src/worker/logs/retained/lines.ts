// Reads the retained lines of removed containers, as the engine would have given them.

import { messageOf } from "../../../base/index.ts";
import type { LogReadOptions, LogSubscription } from "../../../gen/skep/v1/logs.ts";
import {
  logOwnerTest,
  logPeriodOf,
  logTimeText,
  type PastRange,
  slotDetail,
  timestampOf,
  withoutFilter,
} from "../../../model/index.ts";
import { failureItem, type LogItem } from "../batches.ts";
import { gapTexts, overlaps, type Span, sum } from "./bounds.ts";
import type { RetainedFiles } from "./files.ts";
import { requestsSource, type Segment } from "./segment.ts";

/** Sources that are read at once. Each holds one segment in memory. */
const lanesMax = 32;

type Items = AsyncIterable<readonly LogItem[]> | Iterable<readonly LogItem[]>;

export class RetainedLines {
  readonly #files: RetainedFiles;
  readonly #options: LogReadOptions;
  readonly #period: PastRange;
  readonly #isWanted: (each: Segment) => boolean;

  /** `options.tail` counts for each container. */
  constructor(files: RetainedFiles, subscription: LogSubscription, options: LogReadOptions) {
    const isOwner = logOwnerTest(subscription);
    this.#isWanted = (each) => each.source !== requestsSource && isOwner(each);
    this.#files = files;
    this.#options = withoutFilter(options);
    this.#period = logPeriodOf(options);
  }

  /**
   * Returns sources that are each in the order of time. Containers that ran one after another share a source, so
   * thousands of files need little memory. Never rejects.
   */
  async sources(isChosen: (containerId: string) => boolean): Promise<readonly Items[]> {
    const all = await this.#files.list().catch(messageOf);
    if (typeof all === "string") return [[[failureItem(`its retained logs cannot be read: ${all}`)]]];
    const segments = all.filter((each) => this.#isWanted(each) && isChosen(each.source));
    const stored = segments.filter(({ loss }) => !loss);
    const containers = [...Map.groupBy(stored, ({ source }) => source).values()]
      .filter((own) => own.some((each) => overlaps(each, this.#period)))
      .sort((a, b) => (a[0]?.fromMs ?? 0) - (b[0]?.fromMs ?? 0));
    // A *lane* is one such source. A container joins the lane that ends first, or opens a new one if it would overlap.
    const lanes: { toMs: number; readonly containers: (readonly Segment[])[] }[] = [];
    for (const own of containers) {
      let [lane] = lanes.sort((a, b) => a.toMs - b.toMs);
      if (!lane || (lane.toMs >= (own[0]?.fromMs ?? 0) && lanes.length < lanesMax))
        lanes.push((lane = { toMs: 0, containers: [] }));
      lane.containers.push(own);
      lane.toMs = Math.max(lane.toMs, own.at(-1)?.toMs ?? 0);
    }
    return [[this.gaps(segments)], ...lanes.map((lane) => this.#linesOf(lane.containers))];
  }

  /** Tells the leader if retention began within the period. Only the leader knows whether that can matter. */
  beginning(): readonly LogItem[] {
    const retainedSinceMs = Math.floor(this.#files.beganMs);
    const message = `it has retained logs only since ${logTimeText(retainedSinceMs)}`;
    if (retainedSinceMs <= this.#period.sinceMs) return [];
    return [{ timestamp: "", failure: { taskId: "", message, retainedSinceMs } }];
  }

  gaps(spans: readonly Span[]): readonly LogItem[] {
    return gapTexts(spans, this.#period, "some lines").map((text) => failureItem(text));
  }

  async *#linesOf(containers: readonly (readonly Segment[])[]): AsyncGenerator<readonly LogItem[], void, void> {
    const { since, tail = Number.POSITIVE_INFINITY, stdout, stderr } = this.#options;
    const first = timestampOf(since);
    for (const own of containers) {
      // The number of leading lines that `tail` leaves out. Whole files within them are not read.
      let skipped = sum(own, ({ lines }) => lines) - tail;
      for (const segment of own) {
        let skip = skipped;
        skipped -= segment.lines;
        if (skipped >= 0 || !overlaps(segment, this.#period)) continue;
        const { taskId, slot } = segment;
        for await (const part of this.#files.read(segment)) {
          // Not lines, but a gap: some lines of this file are missing.
          if ("number" in part) {
            yield this.gaps([part]);
            continue;
          }
          yield part
            .filter((line) => skip-- <= 0 && line.timestamp >= first && (line.isStderr ? stderr : stdout))
            .map((line) => {
              const details = `${line.details}${line.details && ","}${slotDetail}=${slot}`;
              return { timestamp: line.timestamp, line: { ...line, taskId, details } };
            });
        }
      }
    }
  }
}
