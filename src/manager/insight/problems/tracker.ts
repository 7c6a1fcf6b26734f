// Keeps the list of problems of one store, and the start of each problem. Nothing is written. Every manager keeps the
// starts by itself, so a new leader knows them too.
//
// A scan reads a pinned view, one object a step. Who takes the steps depends on the number of rows:
//
// - In a small swarm, a reader takes them all at once.
// - In a larger one, a reader first awaits `prepare`, which takes them in turns. Such readers share one scan.
// - A scan of 100,000 tasks takes seconds. So in the largest swarms only `observe` scans, and no reader waits.

import { truncate } from "../../../base/index.ts";
import type { Problem } from "../../../docker/index.ts";
import { atOnce, mapInSteps, pinned, type View } from "../../../store/index.ts";
import type { Control } from "../../control/index.ts";
import { firstHints } from "../explain/help.ts";
import { compareNatural, timeText } from "../names.ts";
import type { SwarmFacts } from "./kind.ts";
import { type Found, problemKinds, scanService, scanSteps } from "./scan.ts";

/** Time alone can begin or end a problem, so a scan of an unchanged store is repeated after this time. */
const rescanMs = 1_000;
/**
 * Cache lifetime of the problem list, per 1,000 tasks and services.
 * A large swarm reuses its last scan, so that readers cannot keep the leader busy.
 */
const reuseMs = 200;
/** A scan takes up to 0.3 ms for each row, so an open dashboard costs about 3% of a core. */
const repeatMsPerRow = 10;
const repeatMsMax = 10_000;
/** Nodes, services and tasks from which a scan takes too long for one turn. */
const turnsRowsMin = 100;
/** The number of such rows from which problems are found only in the background. */
const backgroundRowsMin = 10_000;
/** Problems whose suggested fixes use a scheduling dry run. */
const hintedMax = 20;
/** @limit Logs and dashboards: characters in the message of a problem */
const messageMax = 1_000;
/** Possible fixes of a problem; with more, the last entry counts the others. */
const remediesMax = 8;

export type ProblemSource = Pick<Control, "view" | "managerStatuses" | "turns"> &
  Partial<Pick<Control, "proxies" | "diskContentsOf">>;

const trackers = new WeakMap<View, ProblemTracker>();

/** The routes and the metric of a manager share one tracker, through all its terms. */
export function trackerOf(source: ProblemSource): ProblemTracker {
  return trackers.getOrInsertComputed(source.view, () => new ProblemTracker(source));
}

interface Scan {
  /** Scans are numbered as they begin. */
  readonly number: number;
  readonly swarm: SwarmFacts;
  readonly state: string;
  readonly found: readonly Found[];
  readonly startsMs: ReadonlyMap<string, number>;
  /** The list for each reader's view. */
  readonly lists: WeakMap<View, readonly Problem[]>;
  plainList?: readonly Problem[];
}

class ProblemTracker {
  readonly #source: ProblemSource;
  #last: Scan | undefined;
  /** The scan under way. Each reader that waits for it takes some of its steps. */
  #running: Generator<void, void> | undefined;
  #begun = 0;
  readonly #preparedLists = new WeakMap<View, { readonly nowMs: number; readonly list: readonly Problem[] }>();
  /** Whether scans in the background keep the list fresh. After one has failed, readers scan, and so see its error. */
  #isFollowed = false;

  constructor(source: ProblemSource) {
    this.#source = source;
  }

  /**
   * Does the work of `list` in turns, so that a call with the same arguments has none left. `isRepeat`: the reader asks
   * all the time, so it gets the last scan for longer.
   */
  async prepare(nowMs: number, visible: View, isRepeat = false): Promise<void> {
    if (!this.#isLarge) return void this.#preparedLists.delete(visible);
    const ageMaxMs = isRepeat ? Math.min(repeatMsMax, this.#rows * repeatMsPerRow) : 0;
    const list = await this.#source.turns.finish(this.#listOf(nowMs, visible, ageMaxMs));
    this.#preparedLists.set(visible, { nowMs, list });
  }

  /** All problems, as the same array until the next scan. `visible`: the store with the errors that the reader may see. */
  list(nowMs: number, visible: View): readonly Problem[] {
    const prepared = this.#preparedLists.get(visible);
    return prepared?.nowMs === nowMs ? prepared.list : atOnce(this.#listOf(nowMs, visible));
  }

  /**
   * As `list`, but in steps, and without the remedies that are costly to find. All callers must pass views that show the
   * same. A scan that is younger than `ageMaxMs` is not repeated.
   */
  *plainList(nowMs: number, visible: View, ageMaxMs = 0): Generator<void, readonly Problem[]> {
    const scan = yield* this.#fresh(nowMs, ageMaxMs);
    const encode = (each: Found) => encodeProblem(each, [], scan.startsMs.get(each.id) ?? nowMs);
    return (scan.plainList ??= yield* mapInSteps((yield* asSeenIn(visible, scan)).toSorted(byUrgency), encode));
  }

  /** The kind of each problem, and of those that it includes. A large swarm has those of its last scan, if any. */
  kinds(nowMs: number): readonly string[] | undefined {
    const scan = this.#isLarge ? this.#last : atOnce(this.#scanned(nowMs));
    return scan?.found.flatMap(({ kind, includes }) => (includes ? [kind, includes] : kind));
  }

  /** Notes the starts and ends. A healthy swarm at rest costs nothing while its readers scan by themselves. */
  async observe(nowMs: number, signal: AbortSignal): Promise<void> {
    const isAtRest = this.#last?.found.length === 0 && this.#last.state === this.#state();
    if (isAtRest && !this.#isLarge) return;
    this.#isFollowed = true;
    try {
      await this.#source.turns.finish(this.#scanned(nowMs), signal);
    } catch (error) {
      this.#isFollowed = false;
      throw error;
    }
  }

  *#listOf(nowMs: number, visible: View, ageMaxMs = 0): Generator<void, readonly Problem[]> {
    const scan = yield* this.#fresh(nowMs, ageMaxMs);
    const known = scan.lists.get(visible);
    if (known) return known;
    const found = visible === this.#source.view ? scan.found : yield* asSeenIn(visible, scan);
    let hinted = 0;
    const list = yield* mapInSteps(found.toSorted(byUrgency), (each) => {
      const hints = each.hints && hinted++ < hintedMax && this.#exists(each) ? each.hints() : [];
      return encodeProblem(each, hints, scan.startsMs.get(each.id) ?? nowMs);
    });
    return scan.lists.getOrInsert(visible, list);
  }

  *#fresh(nowMs: number, ageMaxMs = 0): Generator<void, Scan> {
    const last = this.#last;
    const isKeptFresh = this.#isFollowed && this.#rows >= backgroundRowsMin;
    return last && (isKeptFresh || Math.abs(nowMs - last.swarm.nowMs) < ageMaxMs) ? last : yield* this.#scanned(nowMs);
  }

  /** A scan that has seen every change from before this call, unless the last one may be reused. */
  *#scanned(nowMs: number): Generator<void, Scan> {
    const state = this.#state();
    const begun = this.#begun;
    for (;;) {
      const usable = this.#last && this.#last.number > begun ? this.#last : this.#reusable(nowMs, state);
      if (usable) return usable;
      (this.#running ??= this.#scan(nowMs)).next();
      yield;
    }
  }

  *#scan(nowMs: number): Generator<void, void> {
    const number = ++this.#begun;
    try {
      using view = pinned(this.#source.view);
      const state = this.#state();
      const swarm = this.#facts(view, nowMs);
      this.#keep({ number, swarm, state, found: yield* scanSteps(swarm) });
    } finally {
      this.#running = undefined;
    }
  }

  #reusable(nowMs: number, state: string): Scan | undefined {
    const last = this.#last;
    // A scan stays valid for longer in a larger swarm, and for at least `rescanMs` if nothing has changed.
    const validMs = Math.max(Math.floor(this.#rows / 1_000) * reuseMs, last?.state === state ? rescanMs : 0);
    return last && Math.abs(nowMs - last.swarm.nowMs) < validMs ? last : undefined;
  }

  get #rows(): number {
    const { view } = this.#source;
    return view.table("task").size + view.table("service").size + view.table("node").size;
  }

  get #isLarge(): boolean {
    return this.#rows >= turnsRowsMin;
  }

  #facts(view: View, nowMs: number): SwarmFacts {
    const { managerStatuses } = this.#source;
    const diskContentsOf = (nodeId: string) => this.#source.diskContentsOf?.(nodeId);
    return { view, managers: managerStatuses.all(), nowMs, proxies: this.#source.proxies?.(), diskContentsOf };
  }

  #keep({ number, swarm, state, found }: Omit<Scan, "startsMs" | "lists">): void {
    const { nowMs } = swarm;
    const last = this.#last;
    // A clock that was set back must not leave a start in the future.
    const startOf = ({ id, sinceMs }: Found): number => Math.min(last?.startsMs.get(id) ?? (sinceMs || nowMs), nowMs);
    const startsMs = new Map(found.map((each) => [each.id, startOf(each)]));
    this.#last = { number, swarm, state, found, startsMs, lists: new WeakMap() };
  }

  #state(): string {
    const { view, managerStatuses } = this.#source;
    return JSON.stringify([view.version, ...managerStatuses.all()]);
  }

  /** Whether a problem's object still exists. A reused scan may name a service that is gone. */
  #exists({ object }: Found): boolean {
    return object.Type !== "service" || this.#source.view.table("service").get(object.ID) !== undefined;
  }
}

/**
 * The problems for a reader who may not see all errors. Only those of services quote errors, so only they are redone.
 */
function* asSeenIn(visible: View, { found, swarm }: Scan): Generator<void, readonly Found[]> {
  using view = pinned(visible);
  const seen = { ...swarm, view };
  const ids = new Set(found.flatMap(({ object }) => (object.Type === "service" ? object.ID : [])));
  const services = [...ids].flatMap((id) => view.table("service").get(id) ?? []);
  const worded = yield* mapInSteps(services, (service) => scanService(service, seen));
  return [...found.filter(({ object }) => object.Type !== "service"), ...worded.flat()];
}

const types = Object.keys(problemKinds);

function byUrgency(a: Found, b: Found): number {
  return (
    Number(b.severity === "failure") - Number(a.severity === "failure") ||
    types.indexOf(a.object.Type) - types.indexOf(b.object.Type) ||
    compareNatural(a.object.Name, b.object.Name)
  );
}

export function encodeProblem(found: Found, hints: readonly string[], startMs: number): Problem {
  return {
    ID: found.id,
    Kind: found.kind,
    Severity: found.severity,
    Object: found.object,
    Since: timeText(startMs),
    Message: truncate(found.message, messageMax),
    Remedies: firstHints(hints.length > 0 ? hints : found.remedies, remediesMax),
    ...(found.partOf && { PartOf: found.partOf }),
  };
}
