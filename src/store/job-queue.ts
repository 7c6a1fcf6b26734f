// The transactions that wait for the entry in flight, in the order in which they will run. A user's writes go before
// those of the leader's own loops: the loops decide on the state at that time, whenever they run.

/** After this many of a user's writes in a row, one of the loops' writes has its turn. */
const urgentInRowMax = 100;
/**
 * A write of the loops that has waited this long takes turns with the users' writes. On a slow machine a hundred writes
 * take seconds, and a node whose session waits for its write would be marked Down.
 */
const overdueMs = 100;

export class JobQueue<Job extends { readonly queuedAt: number }> {
  #urgent: Job[] = [];
  #others: Job[] = [];
  #urgentInRow = 0;
  #isUrgentNext = false;

  get size(): number {
    return this.#urgent.length + this.#others.length;
  }

  push(job: Job, isUrgent: boolean): void {
    (isUrgent ? this.#urgent : this.#others).push(job);
  }

  /** The next transaction; it stays in the queue until `shift`. */
  peek(nowMs: number): Job | undefined {
    const other = this.#others[0];
    const inRowMax = other && nowMs - other.queuedAt >= overdueMs ? 1 : urgentInRowMax;
    this.#isUrgentNext = this.#urgent.length > 0 && (!other || this.#urgentInRow < inRowMax);
    return this.#isUrgentNext ? this.#urgent[0] : other;
  }

  /** Takes out the transaction that `peek` returned, even if others came since. */
  shift(): void {
    if (this.#isUrgentNext) {
      this.#urgent.shift();
      this.#urgentInRow += 1;
    } else {
      this.#others.shift();
      this.#urgentInRow = 0;
    }
  }

  /** Empties it. */
  takeAll(): readonly Job[] {
    const all = [...this.#urgent, ...this.#others];
    this.#urgent = [];
    this.#others = [];
    return all;
  }
}
