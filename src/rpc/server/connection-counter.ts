// Counts connections, in all and for each address.

export class ConnectionCounter {
  readonly #byAddress = new Map<string, number>();
  #all = 0;

  get all(): number {
    return this.#all;
  }

  countFor(address: string): number {
    return this.#byAddress.get(address) ?? 0;
  }

  /** The address with the most connections. */
  busiestAddress(): string | undefined {
    let busiestAddress: string | undefined;
    for (const address of this.#byAddress.keys())
      if (busiestAddress === undefined || this.countFor(address) > this.countFor(busiestAddress))
        busiestAddress = address;
    return busiestAddress;
  }

  add(address: string, count: 1 | -1): void {
    const after = this.countFor(address) + count;
    if (after === 0) this.#byAddress.delete(address);
    else this.#byAddress.set(address, after);
    this.#all += count;
  }
}
