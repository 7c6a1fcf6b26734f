// A cancellation that usually never happens. It works like an AbortSignal at a tenth of the cost. A real signal is
// created only on demand.

type Listener = (reason: unknown) => void;

export class Ending {
  #ended: { readonly reason: unknown } | undefined;
  #listeners: Set<Listener> | undefined;
  #abort: AbortController | undefined;

  /** An ending that fires when `signal` is aborted. */
  static of(signal: AbortSignal): Ending {
    const ending = new Ending();
    if (signal.aborted) ending.end(signal.reason);
    else signal.addEventListener("abort", () => ending.end(signal.reason), { once: true });
    return ending;
  }

  get hasCome(): boolean {
    return this.#ended !== undefined;
  }

  /** The reason for the end; undefined before it. */
  get reason(): unknown {
    return this.#ended?.reason;
  }

  /** A signal that aborts at the end. */
  get signal(): AbortSignal {
    if (this.#abort === undefined) {
      this.#abort = new AbortController();
      if (this.#ended) this.#abort.abort(this.#ended.reason);
    }
    return this.#abort.signal;
  }

  throwIfCome(): void {
    if (this.#ended) throw this.#ended.reason;
  }

  /** Calls `fn` once at the end, or at once if it has already happened. */
  listen(fn: Listener): void {
    if (this.#ended) return fn(this.#ended.reason);
    this.#listeners ??= new Set();
    this.#listeners.add(fn);
  }

  unlisten(fn: Listener): void {
    this.#listeners?.delete(fn);
  }

  /** Only the first call counts. */
  end(reason: unknown): void {
    if (this.#ended) return;
    this.#ended = { reason };
    const listeners = this.#listeners;
    this.#listeners = undefined;
    for (const listener of listeners ?? []) listener(reason);
    this.#abort?.abort(reason);
  }
}
