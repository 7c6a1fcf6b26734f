// Tells listeners that the leader may have changed.

export class LeaderNews {
  readonly #listeners = new Set<() => void>();
  #isAsked = false;

  /** Returns a function that stops this. */
  listen(fn: () => void): () => void {
    this.#listeners.add(fn);
    return () => this.#listeners.delete(fn);
  }

  /**
   * Reports a possible change of the leader, a moment later and only once. Listeners then read the state, and Raft may
   * be in the middle of its turn now.
   */
  readonly tell = (): void => {
    if (this.#isAsked) return;
    this.#isAsked = true;
    queueMicrotask(() => {
      this.#isAsked = false;
      for (const listener of [...this.#listeners]) listener();
    });
  };
}
