// The address pools of all networks in use, kept up to date from what is committed.

import { millis } from "../../base/index.ts";
import type { Address, Network } from "../../gen/skep/v1/objects.ts";
import { fixedAddressOf, parseIpv4 } from "../../model/index.ts";
import { specOf, type View } from "../../store/index.ts";
import { AddressPool } from "./pool.ts";

export class AddressPools {
  readonly #view: View;
  readonly #pools = new Map<string, AddressPool>();

  constructor(view: View) {
    this.#view = view;
  }

  /** The network's pool. The network must have a subnet. */
  of(network: Network): AddressPool {
    const known = this.#pools.get(network.id);
    if (known) return known;
    const pool = new AddressPool(network);
    let latest: Address | undefined;
    for (const row of this.#view.table("address").by("network", network.id)) {
      pool.reserve(addressOf(row));
      if (this.#isFixed(row)) continue;
      if (millis(row.meta?.createdAt) >= millis(latest?.meta?.createdAt)) latest = row;
    }
    // `reserve` only marks an address as used, while `take` also makes the search continue after it. So addresses are
    // handed out in rotation, starting after the newest one that was not chosen by a user.
    if (latest) pool.take(addressOf(latest));
    this.#pools.set(network.id, pool);
    return pool;
  }

  /** Notes a new row. A row that only changed still has the same address. */
  markTaken(row: Address): void {
    const pool = this.#pools.get(row.networkId);
    if (this.#isFixed(row)) pool?.reserve(addressOf(row));
    else pool?.take(addressOf(row));
  }

  markReleased(row: Address): void {
    this.#pools.get(row.networkId)?.release(addressOf(row));
  }

  forget(networkId: string): void {
    this.#pools.delete(networkId);
  }

  clear(): void {
    this.#pools.clear();
  }

  /** Whether a user chose the address with `--ip` or `ipv4_address`. That user probably wants the following addresses too. */
  #isFixed({ owner, networkId }: Address): boolean {
    const service = owner?.$case === "serviceId" ? this.#view.table("service").get(owner.value) : undefined;
    if (service) return fixedAddressOf(specOf(this.#view, service), networkId) !== undefined;
    const spec = owner?.$case === "attachmentId" ? this.#view.table("attachment").get(owner.value)?.spec : undefined;
    return Boolean(spec?.ip || spec?.ip6);
  }
}

function addressOf({ id }: Address): number {
  return parseIpv4(id.slice(id.lastIndexOf("/") + 1)) ?? 0;
}
