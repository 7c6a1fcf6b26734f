// The leader's loop that writes the journal. It compares rows with their marks, so it also finds what an earlier leader
// had no time to record.

import { SwarmError } from "../../base/index.ts";
import type { Problem } from "../../docker/index.ts";
import { type JournalEvent, JournalMark } from "../../gen/skep/v1/journal.ts";
import {
  type AnyRow,
  addToJournal,
  isLeadershipLost,
  LeaderLoop,
  type LoopModules,
  nodeNameById,
  type RowChange,
  type Transaction,
  type View,
} from "../../store/index.ts";
import { recordsAfter } from "../control/index.ts";
import type { SwarmTime } from "../usage/index.ts";
import { electionWrite } from "./elections.ts";
import type { Election } from "./leader-watch.ts";
import { aboutBackup } from "./objects.ts";
import { lookEveryMs, ProblemLooks, type Write } from "./problems.ts";
import type { Subject } from "./subject.ts";
import { subjects } from "./subjects.ts";

/** Changes gather for this time, so that a deploy causes few writes. */
const gatherMs = 500;
/** Every manager scans for problems each 15 s, unless the swarm is healthy and at rest. Only then does the journal scan. */
const scanAgeMaxMs = 55_000;
const batchWritesMax = 50;
const batchGapMs = 50;

const subjectList = Object.entries(subjects);

export interface JournalModules extends LoopModules {
  readonly self: { readonly nodeId: string };
  readonly time: Pick<SwarmTime, "offsetMs">;
  readonly election?: (() => Election | undefined) | undefined;
  /** The open problems as a viewer sees them, the most urgent first. */
  readonly problems: (ageMaxMs: number) => Promise<readonly Problem[]>;
}

export class JournalRecorder extends LeaderLoop<JournalModules> {
  readonly tables = [...new Set(subjectList.map(([, { table }]) => table))];
  readonly #looks = new ProblemLooks(this.modules.log);
  #writes: Write[] = [];
  #nextLookMs = this.modules.clock.monotonic() + lookEveryMs;

  override *rebuild(): Iterable<unknown> {
    const { store, writer, self, election } = this.modules;
    const won = election?.();
    if (won) this.#add(electionWrite(self.nodeId, writer.term, won));
    for (const [name, subject] of subjectList) {
      for (const row of store.table(subject.table).all()) {
        const marked = store.table("journalMark").get(`${name}/${row.id}`)?.state;
        this.#observe(name, subject, row.id, row, marked);
        yield;
      }
    }
    for (const { id, state } of store.table("journalMark").all()) {
      // Finds the deleted rows. A mark has the last recorded state of a row, and an ID like `node/<id>`.
      const [, name = "", rowId = ""] = /^(\w+)\/(.*)$/s.exec(id) ?? [];
      const subject = subjects[name];
      if (subject && !store.table(subject.table).get(rowId)) this.#observe(name, subject, rowId, undefined, state);
      yield;
    }
  }

  override onChanges(changes: readonly RowChange[]): void {
    for (const { table, id, row, previous } of changes)
      for (const [name, subject] of subjectList)
        if (subject.table === table) this.#observe(name, subject, id, row, stateText(subject, previous));
  }

  /** Records the outcome of work that leaves no trace in the store. `ids` are those of backups. */
  async recordOutcome<T>(kind: "backup" | "restore", ids: readonly string[], nodeId: string, work: Promise<T>) {
    const [{ status }] = await Promise.allSettled([work]);
    const { store, clock } = this.modules;
    const firstMs = clock.now();
    const action = status === "fulfilled" ? "succeeded" : "failed";
    const severity = status === "fulfilled" ? "ok" : "failure";
    const node = nodeNameById(store, nodeId);
    for (const id of ids) {
      const [about, what] = aboutBackup(store, id);
      const message = `The ${kind === "backup" ? "download" : kind} of ${what} on ${node} ${action}.`;
      this.#add(() => [{ ...about, kind, action, severity, firstMs, node, message }]);
    }
    return work;
  }

  async work(): Promise<number> {
    const { store, writer, clock, log } = this.modules;
    try {
      if (clock.monotonic() >= this.#nextLookMs && this.#writes.length < batchWritesMax) {
        this.#nextLookMs = clock.monotonic() + lookEveryMs;
        const problems = await this.modules.problems(scanAgeMaxMs);
        this.#writes.push(...this.#looks.next(store, problems, clock.now()));
      }
      const batch = this.#writes.splice(0, batchWritesMax);
      if (batch.length > 0) await writer.update((tx) => this.#write(tx, batch));
    } catch (error) {
      if (isLeadershipLost(error) || (error instanceof SwarmError && error.kind === "ResourceExhausted")) throw error;
      // @log Bug. `skep system history` may lack entries. Nothing else is affected.
      log.error("writing the journal failed", { error });
    }
    return this.#writes.length > 0 ? batchGapMs : this.#nextLookMs - clock.monotonic();
  }

  #write(tx: Transaction, batch: readonly Write[]): void {
    const nowMs = this.modules.clock.now();
    // The journal has the swarm's time, which differs from the leader's if the leader's clock is wrong.
    const { offsetMs } = this.modules.time;
    for (const { firstMs, lastMs = firstMs, ...event } of batch.values().flatMap((write) => write(tx, nowMs))) {
      const shifted = { ...event, firstMs: firstMs + offsetMs, lastMs: lastMs + offsetMs };
      addToJournal(tx, shifted, nowMs + offsetMs, (entry) => hasUserChanged(tx, entry));
    }
  }

  /** Records one version of a row, unless its mark is of that version or a later one. `before`: the previous state. */
  #observe(name: string, subject: Subject, rowId: string, row: AnyRow | undefined, before: string | undefined): void {
    const state = stateText(subject, row);
    if (state === before) return;
    const id = `${name}/${rowId}`;
    const version = row?.meta?.version ?? Number.POSITIVE_INFINITY;
    const describe = (from = "[]") =>
      row && state ? [...subject.describe(row, JSON.parse(from), this.modules.store)] : [];
    // The rows that give an event its names may be gone by the time of the write.
    const events = describe(before);
    this.#add((tx) => {
      const mark = tx.table("journalMark").get(id);
      if (mark && (mark.state === state || mark.version >= version)) return [];
      if (state === undefined) tx.delete("journalMark", id);
      else tx.put("journalMark", JournalMark.fromPartial({ id, state, version }));
      // If the stored mark has another state than expected, describe the change from that state.
      return mark?.state === before ? events : describe(mark?.state);
    });
  }

  #add(write: Write): void {
    this.#writes.push(write);
    this.wakeWithin(gatherMs);
  }
}

function stateText(subject: Subject, row: AnyRow | undefined): string | undefined {
  const state = row && subject.stateOf(row);
  return state && JSON.stringify(state);
}

/** Whether the audit trail has a change of the entry's object since the entry's last event. */
function hasUserChanged(view: View, { objectId, lastMs }: JournalEvent): boolean {
  for (const record of recordsAfter(view, 0)) {
    if (record.timeMs < Math.floor(lastMs)) break;
    if (record.objectId === objectId) return true;
  }
  return false;
}
