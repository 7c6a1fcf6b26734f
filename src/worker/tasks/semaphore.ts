// Bounds how many calls run at once. The oldest task goes first, and a cancelled one gives up its place.

interface Waiter {
  readonly order: number;
  enter(): void;
}

export class Semaphore {
  readonly #max: () => number;
  readonly #waiting: Waiter[] = [];
  #active = 0;

  /** At most `max()` calls run at once. It is evaluated for each call that wants to start. */
  constructor(max: () => number) {
    this.#max = max;
  }

  /** Whether calls are waiting for room. */
  get hasQueue(): boolean {
    return this.#waiting.length > 0;
  }

  get isBusy(): boolean {
    return this.#active > 0;
  }

  /** Runs `fn` when there is room; the lowest `order` goes first. `signal` ends only the wait, not a running call. */
  async run<T>(order: number, fn: () => Promise<T>, signal: AbortSignal): Promise<T> {
    await this.#acquire(order, signal);
    try {
      return await fn();
    } finally {
      this.#release();
    }
  }

  #acquire(order: number, signal: AbortSignal): Promise<void> {
    if (signal.aborted) return Promise.reject(signal.reason as Error);
    if (this.#active < this.#max()) {
      this.#active += 1;
      return Promise.resolve();
    }
    return new Promise((resolve, reject) => {
      const onAbort = (): void => {
        this.#waiting.splice(this.#waiting.indexOf(entry), 1);
        reject(signal.reason as Error);
      };
      const entry: Waiter = {
        order,
        enter: () => {
          signal.removeEventListener("abort", onAbort);
          resolve();
        },
      };
      signal.addEventListener("abort", onAbort, { once: true });
      this.#enqueue(entry);
    });
  }

  #enqueue(entry: Waiter): void {
    const at = this.#waiting.findIndex((other) => other.order > entry.order);
    this.#waiting.splice(at < 0 ? this.#waiting.length : at, 0, entry);
  }

  /** Passes the place on to the next call, so that it is never free in between. */
  #release(): void {
    const next = this.#waiting.shift();
    if (next) next.enter();
    else this.#active -= 1;
  }
}
