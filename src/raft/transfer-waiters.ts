// Callers that wait for a handover of the leadership.

export class TransferWaiters {
  #waiting: ((isDone: boolean) => void)[] = [];

  /** Resolves with true once this member no longer leads; false: it continues leading after all. */
  wait(): Promise<boolean> {
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  /** `transferee` is 0 while no handover is under way. */
  observe(isLeader: boolean, transferee: number): void {
    if (this.#waiting.length > 0 && (!isLeader || transferee === 0)) this.#settle(!isLeader);
  }

  /** Resolves all waiters. The member stops, so it certainly no longer leads. */
  end(): void {
    this.#settle(true);
  }

  #settle(isDone: boolean): void {
    for (const resolve of this.#waiting.splice(0)) resolve(isDone);
  }
}
