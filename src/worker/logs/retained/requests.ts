// Retains the failed and slow requests of the access log, and answers from both.
//
// The access log in memory has every recent request, and the files have only the failed and slow ones. A request can be
// in both, and two requests can have equal lines. So the lists are combined by counting equal lines.
//
// While the proxy runs, an open gap has the boot, and the time up to which the files have all requests. If a later boot
// finds it, the host has stopped before its proxy did, and the gap ends with that boot.

import { type Clock } from "../../../base/index.ts";
import type { LogLine } from "../../../gen/skep/v1/logs.ts";
import type { AccessLogAnswer, AccessLogGap, AccessLogRequest } from "../../../gen/skep/v1/sites.ts";
import {
  asksOnlyRetained,
  firstSessionMs,
  isRetainedRequest,
  logTimestamp,
  logTimeText,
  outlineOf,
  type PastRange,
  requestMatcher,
  serviceOfAlias,
} from "../../../model/index.ts";
import { type AccessLog, newestWithin } from "../../sites/access-log.ts";
import type { Proxy } from "../../sites/proxy.ts";
import { gapTexts, overlaps } from "./bounds.ts";
import type { RetainedFiles } from "./files.ts";
import { isOpen, type Origin, requestsSource, type Segment } from "./segment.ts";

/** Lines in one block, so that it stays far below the size that a reader accepts. */
const blockLines = 500;
/**
 * A *gap* records a period whose requests are missing from the files. One with this origin and no period is only a
 * marker: it says that the node has served requests at all, since most of them never reach the files.
 */
const served: Origin = { serviceId: "", source: requestsSource, taskId: "", slot: 0 };

/** The precision of the time from which a power cut may have cost requests. */
const renewMs = 60_000;

export interface RetainedRequestsModules {
  readonly clock: Clock;
  readonly bootId: string;
  readonly proxy?: Proxy | undefined;
  readonly isServing: () => boolean;
}

export class RetainedRequests {
  readonly #files: RetainedFiles;
  readonly #modules: RetainedRequestsModules;
  readonly #startedMs: number;
  /** How far the access log is stored, and the wall time of that. */
  #position = 0;
  #storedMs: number;

  constructor(files: RetainedFiles, modules: RetainedRequestsModules) {
    this.#files = files;
    this.#modules = modules;
    this.#startedMs = this.#storedMs = modules.clock.now();
  }

  /** Stores the new requests of the log. Never rejects: what cannot be stored becomes a gap. */
  async store(): Promise<void> {
    const { proxy, clock, isServing } = this.#modules;
    const mayGetMore = isServing();
    // A *share* is one service's part of the new requests. It `isCut` if some were dropped from memory before this
    // call.
    const { shares = [], position = 0 } = proxy?.accessLog.after(this.#position) ?? {};
    const fromMs = this.#storedMs;
    const toMs = clock.now();
    [this.#position, this.#storedMs] = [position, toMs];
    if (shares.length > 0 && !(await this.#hasServed())) await this.#files.addGap(served, 0, 0, "unwritten");
    for (const [serviceId, own] of Map.groupBy(shares, (share) => serviceOfAlias(share.serviceId))) {
      const origin = { ...served, serviceId };
      if (fromMs >= this.#files.beganMs && own.some(({ isCut }) => isCut))
        await this.#files.addGap(origin, Math.min(fromMs, toMs), toMs, "rate");
      const lines = own.flatMap((share) => share.lines).filter((line) => isRetainedRequest(outlineOf(line)));
      if (lines.length === 0) continue;
      const times = lines.map((line) => outlineOf(line).timeMs).sort((a, b) => a - b);
      const period = { sinceMs: times[0] ?? 0, untilMs: times.at(-1) ?? 0 };
      const failed = () => this.#files.addGap(origin, period.sinceMs, period.untilMs, "unwritten");
      await this.#append(origin, lines, period).catch(failed);
    }
    const open = await this.#openGap();
    // While the proxy serves, the open gap is renewed once a minute. Once it has stopped, the gap is removed.
    if (mayGetMore ? open && Math.abs(fromMs - open.fromMs) < renewMs : !open) return;
    const gap = { ...served, taskId: this.#modules.bootId, fromMs, toMs: 0, loss: "unsaved" } as const;
    await this.#files.replace(({ number }) => number === open?.number, mayGetMore ? gap : undefined);
  }

  /** Returns the open gap of this boot, whose `taskId` holds the boot ID. That of an earlier boot is given its end. */
  async #openGap(): Promise<Segment | undefined> {
    const open = (await this.#all()).find((each) => each.loss === "unsaved" && isOpen(each));
    if (open === undefined || open.taskId === this.#modules.bootId) return open;
    const toMs = Math.max(open.fromMs, this.#startedMs);
    await this.#files.replace(({ number }) => number === open.number, { ...open, toMs });
    return undefined;
  }

  /** Answers a request that has a filter. Never rejects. */
  async read(log: AccessLog, request: AccessLogRequest): Promise<AccessLogAnswer> {
    const { filter, serviceIds, site, linesMax } = request;
    const recent = log.read(request);
    if (!filter || request.after > 0) return recent;
    const period = { sinceMs: filter.sinceMs, untilMs: filter.untilMs || Number.POSITIVE_INFINITY };
    const matches = requestMatcher(filter, site);
    await this.#openGap();
    const segments = await this.#segmentsOf(serviceIds, period).catch(() => undefined);
    const gaps = segments?.filter(({ loss }) => loss) ?? [];
    const files = segments?.filter(({ loss }) => !loss).sort((a, b) => b.toMs - a.toMs) ?? [];
    let stored: string[] = [];
    for (const segment of files) {
      // The other files have only older lines than those that fill the answer.
      if (stored.length > linesMax && segment.toMs < outlineOf(stored[0] ?? "").timeMs) break;
      stored = inOrder([...stored, ...(await this.#linesOf(segment, gaps, matches))]).slice(-linesMax - 1);
    }
    const { lines, isCut } = newestWithin(inOrder([...recent.lines, ...without(stored, recent.lines)]), request);
    // The periods whose requests were lost in memory when the host stopped.
    const cuts = (await this.#all()).filter((each) => each.loss === "unsaved" && overlaps(each, period));
    // The leader hides a gap that ends within `firstSessionMs` of the services' creation. Adding that time keeps these
    // gaps visible unless they ended before the services existed.
    const cutMs = (cuts.at(-1)?.toMs ?? 0) + firstSessionMs;
    const known = [
      ...this.#beginning(log, request),
      ...gapTexts(gaps, period, "some failed or slow requests").map((message) => ({ message, untilMs: 0 })),
      ...(segments ? [] : [{ message: "its retained requests cannot be read", untilMs: 0 }]),
      ...gapTexts(cuts, period, "some requests").map((message) => ({ message, untilMs: cutMs })),
    ];
    const hasServed = await this.#hasServed();
    return { ...recent, lines, isCut: isCut || recent.isCut, gaps: filter.sinceMs > 0 ? known : [], hasServed };
  }

  #all(): Promise<readonly Segment[]> {
    return this.#files.list().catch(() => []);
  }

  async #hasServed(): Promise<boolean> {
    return (await this.#all()).some((each) => each.source === requestsSource && each.loss !== "unsaved");
  }

  /** Says since when the node has the requests that are asked for, if that is within the period. */
  #beginning(log: AccessLog, { filter, serviceIds }: AccessLogRequest): readonly AccessLogGap[] {
    const allMs = log.completeSinceMs(serviceIds, this.#startedMs);
    const retainedMs = this.#files.isOn ? Math.min(allMs, this.#files.beganMs) : allMs;
    const gap = (untilMs: number, text: string): AccessLogGap[] =>
      untilMs > (filter?.sinceMs ?? 0) ? [{ untilMs: Math.floor(untilMs), message: text + logTimeText(untilMs) }] : [];
    const hasOthers = retainedMs < allMs && !(filter && asksOnlyRetained(filter));
    return [
      ...gap(retainedMs, "it has no requests from before "),
      ...(hasOthers ? gap(allMs, "it has only failed and slow requests from before ") : []),
    ];
  }

  async #append(origin: Origin, lines: readonly string[], period: PastRange): Promise<void> {
    // The proxy outlives a daemon, and gives the next one its recent requests again.
    const earlier = await this.#segmentsOf([origin.serviceId], period);
    const wanted = new Set(lines);
    const stored: string[] = [];
    for (const segment of earlier.filter((each) => !each.loss && this.#files.isInherited(each)))
      for (const line of await this.#linesOf(segment, [], (each) => wanted.has(each))) stored.push(line);
    const fresh = without(lines, stored);
    while (fresh.length > 0) await this.#files.append(origin, fresh.splice(0, blockLines).map(asLogLine));
  }

  async #segmentsOf(serviceIds: readonly string[], period: PastRange): Promise<readonly Segment[]> {
    const ids = new Set(serviceIds);
    const all = await this.#files.list();
    return all.filter((each) => each.source === requestsSource && ids.has(each.serviceId) && overlaps(each, period));
  }

  /** Adds to `gaps` if the file is damaged. */
  async #linesOf(segment: Segment, gaps: Segment[], matches: (line: string) => boolean): Promise<readonly string[]> {
    const found: string[] = [];
    for await (const part of this.#files.read(segment)) {
      if ("number" in part) gaps.push(part);
      else found.push(...part.map(({ data }) => data.toString("latin1")).filter(matches));
    }
    return found;
  }
}

function asLogLine(line: string): LogLine {
  const timestamp = logTimestamp(outlineOf(line).timeMs);
  return { taskId: "", timestamp, isStderr: false, data: Buffer.from(line, "latin1"), details: "" };
}

function inOrder(lines: readonly string[]): string[] {
  const timed = lines.map((line) => ({ line, atMs: outlineOf(line).timeMs }));
  return timed.sort((a, b) => a.atMs - b.atMs).map(({ line }) => line);
}

/** Removes one equal line for each of the others. */
function without(lines: readonly string[], others: readonly string[]): string[] {
  const equal = Map.groupBy(others, (line) => line);
  return lines.filter((line) => equal.get(line)?.pop() === undefined);
}
