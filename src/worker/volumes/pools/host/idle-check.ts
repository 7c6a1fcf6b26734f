// Remembers that a pool's files equal a snapshot, so that a pool which stays idle starts no program to prove it again.

export interface StampedPool {
  /** Stays the same while nothing writes to the pool. Undefined: that cannot be told at the moment. */
  readonly idleStamp: string | undefined;
}

export class IdleCheck {
  readonly #pool: StampedPool;
  /** The snapshot that was last found equal, with the pool's stamp before that comparison. */
  #equal: { readonly snapshot: string; readonly stamp: string | undefined } | undefined;

  constructor(pool: StampedPool) {
    this.#pool = pool;
  }

  /** `compare` must flush the pool first, so that each later write changes the stamp. */
  async equals(snapshot: string, compare: () => Promise<boolean>): Promise<boolean> {
    const stamp = this.#pool.idleStamp;
    if (stamp !== undefined && this.#equal?.snapshot === snapshot && this.#equal.stamp === stamp) return true;
    const isEqual = await compare();
    this.#equal = isEqual ? { snapshot, stamp } : undefined;
    return isEqual;
  }
}
