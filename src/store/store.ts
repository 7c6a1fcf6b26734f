// The store: the applied state, the queue of transactions before the log, and the watchers that learn of commits.

import {
  type Clock,
  type Gauge,
  type Histogram,
  invariant,
  type Metrics,
  SwarmError,
  wallTime,
} from "../base/index.ts";
import type { Cluster } from "../gen/skep/v1/objects.ts";
import { advancesVersion, type Change, withStatus } from "./change.ts";
import { Draft, newTables, type ReadTables, type Tables, type Transaction } from "./draft.ts";
import {
  ChangeTooLarge,
  decodeEntry,
  encodeEntry,
  encodeTransaction,
  entryBytesMax,
  entryChangesMax,
  entrySharedMax,
} from "./entry.ts";
import { clusterLevel } from "./format.ts";
import { deepFreeze } from "./freeze.ts";
import { JobQueue } from "./job-queue.ts";
import { NotLeader, type ReplicatedLog, UnknownOutcome } from "./log.ts";
import { PinnedView } from "./pinned-view.ts";
import { type AnyRow, type TableName, tableNames } from "./schema.ts";
import { readSnapshot, writeSnapshot } from "./snapshot.ts";
import type { ReadTable, Table } from "./table.ts";
import { Turns, type TurnsOptions } from "./turns.ts";
import type { View } from "./view.ts";
import type { Reader, RowChange, WatchOptions } from "./watch.ts";
import { Watches } from "./watches.ts";

/**
 * The version of an empty store. Bootstrap and the first node's session are two transactions. So the first service of a
 * new swarm gets version 11, as on a fresh Docker swarm: public tests of clients assert that number.
 */
const initialVersion = 8;
/** The maximum number of transactions that may wait for the entry in flight. */
const queuedMax = 20_000;
/** After an entry with this many changes, other work in the event loop has its turn. */
const yieldAfterChanges = 100;
/** The store runs queued functions for this long, then other work in the event loop has its turn. */
const timeSliceMs = 8;
/** API writes whose answers are remembered (S4). */
const requestsMax = 10_000;

export interface StoreOptions extends TurnsOptions {
  /** Freezes every row deeply, so that a test finds a reader that changes one. */
  readonly freeze?: boolean;
}

export interface StoreModules {
  readonly clock: Clock;
  readonly log: ReplicatedLog;
  readonly metrics: Metrics;
  /** Runs `fn` once the event loop has done its other due work. Absent: the store does not yield. */
  readonly nextTurn?: (fn: () => void) => void;
}

/** Writes during one term of leadership. After the term every write rejects with NotLeader. */
export interface Writer {
  readonly term: number;
  /**
   * Queues `fn`. It runs once the entry in flight is applied, on the state at that moment, and its writes are
   * replicated as one transaction. If it throws, nothing is written and its error is the rejection. Resolves with the
   * result of `fn` once its writes are applied. Rejects with NotLeader (nothing happened) or UnknownOutcome.
   */
  update<T>(fn: (tx: Transaction) => T): Promise<T>;
  /**
   * The same for a write of the API with its request id: a repeat returns the first answer and writes nothing. The
   * answer is a string, usually the id of the new object. A user waits for it, so it goes before the writes that
   * `update` queued.
   */
  once(requestId: string, fn: (tx: Transaction) => string): Promise<string>;
}

interface Job {
  readonly writer: Writer;
  readonly fn: (tx: Transaction) => unknown;
  readonly queuedAt: number;
  resolve(value: unknown): void;
  reject(error: unknown): void;
}

interface AppliedJob {
  readonly job: Job;
  readonly value: unknown;
}

export class Store implements View {
  /** The turns in which the loops on this store do their long work. */
  readonly turns: Turns;
  readonly #options: StoreOptions;
  readonly #clock: Clock;
  readonly #log: ReplicatedLog;
  readonly #nextTurn: StoreModules["nextTurn"];
  readonly #tables: Tables = newTables();
  readonly #watches: Watches;
  readonly #pins = new Set<PinnedView>();
  readonly #updateSeconds: Histogram;
  readonly #queueSize: Gauge;
  #version = initialVersion;
  #writer: Writer | undefined;
  readonly #queue = new JobQueue<Job>();
  #isFlushing = false;
  /** The entry in flight, kept so that this member need not decode its own writes. */
  #inFlight: { readonly term: number; readonly transactions: readonly (readonly Change[])[] } | undefined;

  constructor(options: StoreOptions, modules: StoreModules) {
    this.#options = options;
    this.#clock = modules.clock;
    this.#log = modules.log;
    this.#nextTurn = modules.nextTurn;
    this.turns = new Turns(options, modules);
    this.#watches = new Watches(modules.nextTurn);
    this.#updateSeconds = modules.metrics.histogram(
      "skep_store_update_seconds",
      "Time from queueing a transaction to applying it.",
    );
    this.#queueSize = modules.metrics.gauge("skep_store_queue", "Transactions waiting for the entry in flight.");
  }

  get version(): number {
    return this.#version;
  }

  get cluster(): Cluster | undefined {
    return this.#tables.cluster.oldest();
  }

  table<T extends TableName>(name: T): ReadTable<T> {
    return this.#tables[name];
  }

  pin(): PinnedView {
    const view = new PinnedView(this, this.#tables, () => this.#pins.delete(view));
    this.#pins.add(view);
    return view;
  }

  /**
   * Runs `fn` on a draft of the applied state and throws the draft away. It shows what a write would do, or how it
   * would be refused. Nothing is written, and this member need not lead. A draft that outlives its turn needs a pinned
   * `base`.
   */
  dryRun<T>(fn: (tx: Transaction) => T, base: View = this): T {
    const tables = Object.fromEntries(tableNames.map((name) => [name, base.table(name)])) as ReadTables;
    return fn(new Draft(tables, base.version, wallTime(this.#clock.now())));
  }

  /** Everything committed from this call on. To miss nothing, call it and `view` without an await between them. */
  watch(options: WatchOptions, signal: AbortSignal): Reader {
    return this.#watches.open(options, signal);
  }

  /** not leading → leading, once an entry of this member's own term has been applied. */
  lead(term: number): Writer {
    invariant(this.#writer === undefined, "leadership is taken once", { term });
    const writer: Writer = {
      term,
      update: (fn) => this.#enqueue(writer, fn),
      once: (requestId, fn) => this.#enqueue(writer, (tx) => once(tx, requestId, fn), true),
    };
    this.#writer = writer;
    return writer;
  }

  /** leading → not leading. The queued writes are rejected before anybody else learns of it. */
  stepDown(): void {
    this.#writer = undefined;
    for (const job of this.#queue.takeAll()) job.reject(new NotLeader());
  }

  /** Applies one committed entry of the log. The state machine calls this in the log's order. */
  apply(entry: { readonly term: number; readonly data: Uint8Array }): void {
    if (entry.data.length === 0) return;
    const ownEntry = this.#inFlight?.term === entry.term ? this.#inFlight : undefined;
    this.#inFlight = ownEntry ? undefined : this.#inFlight;
    for (const changes of ownEntry?.transactions ?? this.#decode(entry.data)) this.#applyTransaction(changes);
  }

  /** A consistent snapshot as chunks; encoding happens while they are read. */
  snapshot(): Iterable<Uint8Array> {
    return writeSnapshot(this.#tables, this.#version);
  }

  /** Replaces the whole state by a snapshot, and tells watchers to read all rows again. */
  async restore(chunks: AsyncIterable<Uint8Array>): Promise<void> {
    const tables = newTables();
    const version = await readSnapshot(chunks, tables, (row) => this.#freezeIfEnabled(row));
    for (const pin of this.#pins)
      for (const name of tableNames)
        for (const { id } of [...this.#tables[name].all(), ...tables[name].all()])
          pin.keep(name, id, this.#tables[name].get(id));
    // All tables change in one synchronous step: a loop sees either the old state or the new one.
    for (const name of tableNames) replaceTable(name, this.#tables, tables);
    this.#version = version;
    this.#watches.resync(version);
  }

  #enqueue<T>(writer: Writer, fn: (tx: Transaction) => T, isUrgent = false): Promise<T> {
    if (this.#writer !== writer) return Promise.reject(new NotLeader());
    if (this.#queue.size >= queuedMax) {
      return Promise.reject(
        new SwarmError(
          "ResourceExhausted",
          `more than ${queuedMax} changes are waiting for the store; try again later`,
        ),
      );
    }
    return new Promise<T>((resolve, reject) => {
      const queuedAt = this.#clock.monotonic();
      this.#queue.push({ writer, fn, queuedAt, resolve: resolve as (value: unknown) => void, reject }, isUrgent);
      if (!this.#isFlushing) void this.#flushQueue(isUrgent);
    });
  }

  /**
   * Writes one entry after the other. Each takes the transactions that gathered while the last was in flight. Never
   * rejects.
   */
  async #flushQueue(isUrgent: boolean): Promise<void> {
    this.#isFlushing = true;
    // The transactions of the leader's loops wait for a turn without other long work. A user's write does not wait for
    // that.
    if (!isUrgent && this.#nextTurn) await this.#yieldToEventLoop();
    while (this.#queue.size > 0) {
      this.#queueSize.set(this.#queue.size);
      const beganMs = this.#clock.monotonic();
      const draft = new Draft(this.#tables, this.#version, wallTime(this.#clock.now()));
      const { applied, refused, transactions, encoded } = this.#runQueued(draft, beganMs + timeSliceMs);
      const isLong = this.#clock.monotonic() - beganMs >= timeSliceMs;
      try {
        if (transactions.length > 0)
          await this.#propose(transactions, encodeEntry(clusterLevel(draft.cluster), this.#version, encoded));
        for (const { job, value } of applied) {
          this.#updateSeconds.observe((this.#clock.monotonic() - job.queuedAt) / 1000);
          job.resolve(value);
        }
        for (const { job, error } of refused) job.reject(error);
      } catch (error) {
        for (const { job } of applied) job.reject(error);
        // The writes that made these fail were never committed. Nothing happened for these callers.
        for (const { job } of refused) job.reject(new NotLeader());
      }
      // After much work the watchers learn of the writes, and other work can run, before the store decides on more.
      if (isLong || countChanges(transactions) >= yieldAfterChanges) await this.#yieldToEventLoop();
    }
    this.#isFlushing = false;
  }

  #yieldToEventLoop(): Promise<void> {
    return new Promise((resolve) => (this.#nextTurn ? this.#nextTurn(resolve) : resolve()));
  }

  /**
   * Runs queued functions on the draft until the entry is full or `untilMs` has passed. `refused` functions threw after
   * they saw writes that are not committed yet. Their callers learn of it only after the commit: otherwise one would
   * know of a value that a later read does not find (S1).
   */
  #runQueued(
    draft: Draft,
    untilMs: number,
  ): {
    applied: AppliedJob[];
    refused: { readonly job: Job; readonly error: unknown }[];
    transactions: (readonly Change[])[];
    encoded: Uint8Array[];
  } {
    const applied: AppliedJob[] = [];
    const refused: { readonly job: Job; readonly error: unknown }[] = [];
    const transactions: (readonly Change[])[] = [];
    const encoded: Uint8Array[] = [];
    let changesTotal = 0;
    let bytesTotal = 0;
    while (changesTotal < entrySharedMax) {
      const nowMs = this.#clock.monotonic();
      const job = this.#queue.peek(nowMs);
      if (job === undefined || nowMs > untilMs) break;
      const run = runJob(job, draft);
      if ("error" in run) {
        this.#queue.shift();
        if (transactions.length > 0) refused.push({ job, error: run.error });
        else job.reject(run.error);
        continue;
      }
      const bytes = encodeTransaction(draft.pending, clusterLevel(draft.cluster));
      const full = changesTotal + draft.pending.length > entryChangesMax || bytesTotal + bytes.length > entryBytesMax;
      if (full) {
        const rows = draft.pending.length;
        draft.rollback();
        if (transactions.length > 0) break;
        this.#queue.shift();
        job.reject(new ChangeTooLarge(rows, bytes.length));
        continue;
      }
      this.#queue.shift();
      applied.push({ job, value: run.value });
      const changes = draft.commit();
      if (changes.length === 0) continue;
      transactions.push(changes);
      encoded.push(bytes);
      changesTotal += changes.length;
      bytesTotal += bytes.length;
    }
    return { applied, refused, transactions, encoded };
  }

  async #propose(transactions: readonly (readonly Change[])[], entry: Uint8Array): Promise<void> {
    const term = this.#writer?.term;
    if (term === undefined) throw new NotLeader();
    this.#inFlight = { term, transactions };
    try {
      await this.#log.propose(entry, term);
      invariant(this.#inFlight === undefined, "a proposal resolves after it was applied", { term });
    } catch (error) {
      this.#inFlight = undefined;
      throw error instanceof NotLeader || error instanceof UnknownOutcome ? error : unknownOutcome(error);
    }
  }

  #decode(data: Uint8Array): readonly (readonly Change[])[] {
    const { baseRevision, transactions } = decodeEntry(data);
    invariant(baseRevision === this.#version, "an entry continues the state it was made on (S2)", {
      baseRevision,
      revision: this.#version,
    });
    return transactions;
  }

  #applyTransaction(changes: readonly Change[]): void {
    if (advancesVersion(changes)) this.#version += 1;
    const rows = changes.map((change) => this.#applyChange(change));
    this.#watches.committed(this.#version, rows);
  }

  #applyChange(change: Change): RowChange {
    const { table, id, row } = this.#resolve(change);
    const target = this.#tables[table] as {
      get(id: string): AnyRow | undefined;
      set(row: AnyRow): void;
      delete(id: string): void;
    };
    const previous = target.get(id);
    for (const pin of this.#pins) pin.keep(table, id, previous);
    if (row) target.set(this.#freezeIfEnabled(row));
    else target.delete(id);
    return { table, id, row, previous } as RowChange;
  }

  #resolve(change: Change): { table: TableName; id: string; row: AnyRow | undefined } {
    switch (change.kind) {
      case "put":
        return { table: change.table, id: change.row.id, row: change.row };
      case "delete":
        return { table: change.table, id: change.id, row: undefined };
      case "status": {
        const task = this.#tables.task.get(change.taskId);
        invariant(task !== undefined, "a status belongs to a task that exists", { taskId: change.taskId });
        return { table: "task", id: task.id, row: withStatus(task, change.status, this.#version) };
      }
      default:
        return change satisfies never;
    }
  }

  #freezeIfEnabled<Row extends AnyRow>(row: Row): Row {
    return this.#options.freeze ? deepFreeze(row) : row;
  }
}

function countChanges(transactions: readonly (readonly Change[])[]): number {
  return transactions.reduce((sum, changes) => sum + changes.length, 0);
}

function runJob(job: Job, draft: Draft): { readonly value: unknown } | { readonly error: unknown } {
  try {
    return { value: job.fn(draft) };
  } catch (error) {
    draft.rollback();
    return { error };
  }
}

/** Runs a request only once. S4: the last answers are replicated too. The oldest one is forgotten first. */
function once(tx: Transaction, requestId: string, fn: (tx: Transaction) => string): string {
  const requests = tx.table("request");
  const known = requests.get(requestId);
  if (known) return known.resultId;
  const resultId = fn(tx);
  const oldest = requests.size >= requestsMax ? requests.oldest() : undefined;
  if (oldest) tx.delete("request", oldest.id);
  tx.put("request", { id: requestId, meta: undefined, resultId });
  return resultId;
}

function unknownOutcome(cause: unknown): UnknownOutcome {
  const error = new UnknownOutcome();
  error.cause = cause;
  return error;
}

function replaceTable<T extends TableName>(name: T, target: Tables, source: Tables): void {
  (target[name] as Table<T>).replaceWith(source[name] as Table<T>);
}
