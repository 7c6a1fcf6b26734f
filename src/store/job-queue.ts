// The transactions that wait for the entry in flight, in the order in which they will run. A user's writes go before
// those of the leader's own loops: the loops decide on the state at that time, whenever they run.

/** After this many of a user's writes in a row, one of the loops' writes has its turn. */
const consecutiveUrgentMax = 100;
/**
 * A write of the loops that has waited this long takes turns with the users' writes. On a slow machine a hundred writes
 * take seconds, and a node whose session waits for its write would be marked Down.
 */
const overdueMs = 100;

export class JobQueue<Job extends { readonly queuedAt: number }> {
  #urgent: Job[] = [];
  #background: Job[] = [];
  #consecutiveUrgent = 0;
  #isUrgentNext = false;

  get size(): number {
    return this.#urgent.length + this.#background.length;
  }

  push(job: Job, isUrgent: boolean): void {
    (isUrgent ? this.#urgent : this.#background).push(job);
  }

  /** The next transaction; it stays in the queue until `shift`. */
  peek(nowMs: number): Job | undefined {
    const other = this.#background[0];
    const consecutiveMax = other && nowMs - other.queuedAt >= overdueMs ? 1 : consecutiveUrgentMax;
    this.#isUrgentNext = this.#urgent.length > 0 && (!other || this.#consecutiveUrgent < consecutiveMax);
    return this.#isUrgentNext ? this.#urgent[0] : other;
  }

  /** Takes out the transaction that `peek` returned, even if others came since. */
  shift(): void {
    if (this.#isUrgentNext) {
      this.#urgent.shift();
      this.#consecutiveUrgent += 1;
    } else {
      this.#background.shift();
      this.#consecutiveUrgent = 0;
    }
  }

  /** Empties it. */
  takeAll(): readonly Job[] {
    const all = [...this.#urgent, ...this.#background];
    this.#urgent = [];
    this.#background = [];
    return all;
  }
}
