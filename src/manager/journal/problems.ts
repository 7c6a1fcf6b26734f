// Records in the history when a problem that `skep system status` shows has begun or ended. Each open problem has a row
// in `journalMark`, so a new leader continues with it.

import type { Log } from "../../base/index.ts";
import type { Problem } from "../../docker/index.ts";
import { JournalMark } from "../../gen/skep/v1/journal.ts";
import { type Happening, journalEventOf, type Transaction, type View } from "../../store/index.ts";
import { aboutService, aboutVolume } from "./objects.ts";

/** The interval at which the journal looks for problems. A problem counts when two looks in a row find it. */
export const lookEveryMs = 15_000;
/** A problem has ended when this many further looks miss it. A new leader needs that long to hear from all nodes. */
const missesMax = 4;
/** A problem that reports an earlier start has an old cause, such as the date of a certificate. */
const startAgeMaxMs = 10 * 60_000;
/** @limit History: open problems that the journal follows; the leader logs a warning if there are more */
const openMax = 500;

/** Changes marks, and yields the events for the journal. Their times are those of the leader's clock. */
export type Write = (tx: Transaction, nowMs: number) => Iterable<Happening>;

export class ProblemLooks {
  #seen: ReadonlySet<string> = new Set();
  /** By the mark of an open problem: the times of the latest looks in a row that have missed it. */
  #missed: ReadonlyMap<string, readonly number[]> = new Map();
  #isFull = false;
  readonly #log: Log;

  constructor(log: Log) {
    this.#log = log;
  }

  /** The writes after one look. They may be lost or repeated. */
  next(view: View, problems: readonly Problem[], nowMs: number): readonly Write[] {
    const open = [...view.table("journalMark").by("isProblem", "yes")];
    // A problem that is part of a larger one (`PartOf`) gets no entry of its own.
    const isNews = (problem: Problem): boolean =>
      this.#seen.has(markId(problem)) && !problem.PartOf && isNew(view, problem);
    const news = problems.filter(isNews);
    const begun = news.slice(0, Math.max(0, openMax - open.length));
    const count = news.length - begun.length;
    // @log `skep system history` gets the others when some have ended.
    if (count > 0 && !this.#isFull) this.#log.warn("the journal does not follow all open problems", { count });
    this.#isFull = count > 0;
    this.#seen = new Set(problems.map(markId));
    const missed = open.filter(({ id }) => !this.#seen.has(id));
    this.#missed = new Map(missed.map(({ id }) => [id, [...(this.#missed.get(id) ?? []), nowMs]]));
    const ended = [...this.#missed].filter(([, looks]) => looks.length > missesMax);
    return [...ended.map(([id, [firstMs = nowMs]]) => end(id, firstMs)), ...begun.map(begin)];
  }
}

const markId = ({ ID }: Problem): string => `problem/${ID}`;

/** Whether the problem has no mark yet, or has become worse: a warning that becomes a failure begins again. */
function isNew(view: View, problem: Problem): boolean {
  const state = view.table("journalMark").get(markId(problem))?.state;
  return state !== "failure" && state !== problem.Severity;
}

function begin(problem: Problem): Write {
  return function* (tx, nowMs) {
    if (!isNew(tx, problem)) return;
    const { Type, ID, Name } = problem.Object;
    const service = Type === "service" ? tx.table("service").get(ID) : undefined;
    const sinceMs = Date.parse(problem.Since);
    const isWorse = tx.table("journalMark").get(markId(problem)) !== undefined;
    const began: Happening = {
      objectType: Type,
      objectId: ID,
      objectName: Name,
      node: Type === "node" ? Name : "",
      ...(service ? aboutService(tx, service) : Type === "volume" && aboutVolume(tx, ID)),
      kind: "problem",
      action: "began",
      severity: problem.Severity,
      firstMs: !isWorse && Math.abs(nowMs - sinceMs) <= startAgeMaxMs ? sinceMs : nowMs,
      problem: problem.ID,
      message: problem.Message,
    };
    const mark = JournalMark.fromPartial({ id: markId(problem), state: problem.Severity });
    tx.put("journalMark", { ...mark, began: journalEventOf(began) });
    yield began;
  };
}

function end(id: string, atMs: number): Write {
  return function* (tx) {
    const began = tx.table("journalMark").get(id)?.began;
    if (began === undefined) return;
    tx.delete("journalMark", id);
    const message = `The problem ${began.problem.split(":", 1)[0]} of ${began.objectType === "swarm" ? "the swarm" : began.objectName} has ended.`;
    yield { ...began, kind: "problem", action: "ended", severity: "ok", firstMs: atMs, lastMs: atMs, message };
  };
}
