// Tells listeners that the leader may have changed.

export class LeaderChangeNotifier {
  readonly #listeners = new Set<() => void>();
  #isScheduled = false;

  /** Returns a function that stops this. */
  listen(fn: () => void): () => void {
    this.#listeners.add(fn);
    return () => this.#listeners.delete(fn);
  }

  /**
   * Reports a possible change of the leader, a moment later and only once. Listeners then read the state, and Raft may
   * be in the middle of its turn now.
   */
  readonly notify = (): void => {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    queueMicrotask(() => {
      this.#isScheduled = false;
      for (const listener of [...this.#listeners]) listener();
    });
  };
}
