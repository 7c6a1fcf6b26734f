// Gives each of many listeners an abort signal of its own. One signal with hundreds of listeners is slow to unsubscribe
// from, and makes Node warn of a leak.

export class AbortFanOut {
  readonly #controllers = new Set<AbortController>();
  #aborted: { readonly reason: unknown } | undefined;

  get hasEnded(): boolean {
    return this.#aborted !== undefined;
  }

  end(reason: unknown): void {
    this.#aborted ??= { reason };
    for (const controller of this.#controllers) controller.abort(reason);
    this.#controllers.clear();
  }

  /** Runs `fn` with a signal that is aborted when `end` is called. */
  async withSignal<T>(fn: (signal: AbortSignal) => Promise<T>): Promise<T> {
    const controller = new AbortController();
    if (this.#aborted) controller.abort(this.#aborted.reason);
    else this.#controllers.add(controller);
    try {
      return await fn(controller.signal);
    } finally {
      this.#controllers.delete(controller);
    }
  }
}
