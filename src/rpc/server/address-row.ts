// A queue in which addresses take turns, so that many peers at one address do not hold up the others.

export class AddressRow<G extends { readonly address: string }> {
  /** By address, the next one first. The peers of one address stay in the order in which they came. */
  readonly #byAddress = new Map<string, Set<G>>();

  add(guest: G): void {
    const ofAddress = this.#byAddress.get(guest.address);
    if (ofAddress === undefined) this.#byAddress.set(guest.address, new Set([guest]));
    else ofAddress.add(guest);
  }

  /** Afterwards the peer's address is last in the queue. */
  delete(guest: G): void {
    const ofAddress = this.#byAddress.get(guest.address);
    if (!ofAddress?.delete(guest)) return;
    this.#byAddress.delete(guest.address);
    if (ofAddress.size > 0) this.#byAddress.set(guest.address, ofAddress);
  }

  /** The next peer among the addresses that `may` allows. */
  first(may: (address: string) => boolean): G | undefined {
    for (const [address, guests] of this.#byAddress) {
      if (!may(address)) continue;
      const [guest] = guests;
      return guest;
    }
    return undefined;
  }
}
