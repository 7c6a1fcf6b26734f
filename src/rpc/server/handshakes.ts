// Decides whose TLS handshake begins, and when. A handshake takes a manager one or two milliseconds. If a thousand
// nodes come at once, only a few are served at a time, so that the event loop stays free. The others wait, accepted but
// not answered, and cost nothing if they give up. Addresses take turns, so that many peers at one address do not hold
// up the others. Managers take turns with all other peers, so that they can elect a leader however many agents wait.

import type { Clock, Timer } from "../../base/index.js";
import { AddressRow } from "./address-row.js";
import { Tally } from "./tally.js";

/**
 * The maximum number of connections whose handshake has not begun, in all and for one address. A thousand nodes may
 * share an address.
 */
export const waitingMax = 4_000;
export const waitingPerAddressMax = 2_000;
/**
 * The longest wait for a turn. A node gives up 2 s later (services/dispatcher-client.ts), so it is still there when its
 * turn comes late.
 */
const waitMs = 8_000;
/** The maximum number of handshakes under way, in all and for one address. */
const handshakesMax = 1_000;
export const handshakesPerAddressMax = 100;
/**
 * The maximum number of handshakes that began just now. The next one begins when one of them ends, or takes longer than
 * `placeMs`.
 */
export const placesMax = 32;
const placeMs = 1_000;

/** A connection that wants a handshake. */
export interface Guest {
  readonly address: string;
}

export interface HandshakesOptions {
  /** The time within which its hello must come. */
  readonly helloMs: number;
}

export interface HandshakesModules<G extends Guest> {
  readonly clock: Clock;
  /** Called when the handshake may begin. */
  readonly begin: (guest: G) => void;
  /**
   * Called when the connection must be closed. "silent": its hello did not come in time; "late": its turn did not come;
   * "crowded": there is no room.
   */
  readonly refuse: (guest: G, why: "silent" | "late" | "crowded") => void;
}

/** The timer closes the connection or, once its handshake has begun, gives its place to another one. */
interface Stage {
  readonly kind: "silent" | "waiting" | "begun";
  readonly timer: Timer;
}

export class Handshakes<G extends Guest> {
  readonly #options: HandshakesOptions;
  readonly #modules: HandshakesModules<G>;
  readonly #stages = new Map<G, Stage>();
  readonly #managers = new AddressRow<G>();
  readonly #others = new AddressRow<G>();
  #isManagersTurn = true;
  /** Connections that are silent or waiting. */
  readonly #before = new Tally();
  readonly #begun = new Tally();
  readonly #places = new Set<G>();

  constructor(options: HandshakesOptions, modules: HandshakesModules<G>) {
    this.#options = options;
    this.#modules = modules;
  }

  /** Connections before or in their handshake. */
  get size(): number {
    return this.#stages.size;
  }

  /** nothing → silent. If there is no room, this or another connection is refused. */
  arrive(guest: G): void {
    const { address } = guest;
    const { refuse } = this.#modules;
    if (this.#before.of(address) >= waitingPerAddressMax) return refuse(guest, "crowded");
    if (this.#before.all >= waitingMax && !this.#makeRoom(address)) return refuse(guest, "crowded");
    this.#before.add(address, 1);
    this.#become("silent", guest, this.#options.helloMs, () => refuse(guest, "silent"));
  }

  /** silent → waiting: its hello came. `isManager` is only the peer's claim; its certificate is checked later. */
  ready(guest: G, isManager: boolean): void {
    if (this.#stages.get(guest)?.kind !== "silent") return;
    this.#become("waiting", guest, waitMs, () => this.#modules.refuse(guest, "late"));
    (isManager ? this.#managers : this.#others).add(guest);
    this.#beginSome();
  }

  /** any → nothing: its handshake succeeded or failed, or the connection is gone. */
  over(guest: G): void {
    const stage = this.#stages.get(guest);
    if (stage === undefined) return;
    stage.timer.cancel();
    this.#stages.delete(guest);
    if (stage.kind !== "begun") return this.#leaveRow(guest);
    this.#begun.add(guest.address, -1);
    this.#places.delete(guest);
    this.#beginSome();
  }

  #beginSome(): void {
    while (this.#places.size < placesMax && this.#begun.all < handshakesMax) {
      const guest = this.#next();
      if (guest === undefined) return;
      this.#begin(guest);
    }
  }

  /** waiting → begun. */
  #begin(guest: G): void {
    this.#leaveRow(guest);
    this.#begun.add(guest.address, 1);
    this.#places.add(guest);
    this.#become("begun", guest, placeMs, () => {
      if (this.#places.delete(guest)) this.#beginSome();
    });
    this.#modules.begin(guest);
  }

  #become(kind: Stage["kind"], guest: G, afterMs: number, then: () => void): void {
    this.#stages.get(guest)?.timer.cancel();
    this.#stages.set(guest, { kind, timer: this.#modules.clock.after(afterMs, then) });
  }

  #next(): G | undefined {
    const may = (address: string): boolean => this.#begun.of(address) < handshakesPerAddressMax;
    const [row, other] = this.#isManagersTurn ? [this.#managers, this.#others] : [this.#others, this.#managers];
    const guest = row.first(may) ?? other.first(may);
    this.#isManagersTurn = !this.#isManagersTurn;
    return guest;
  }

  #leaveRow(guest: G): void {
    this.#before.add(guest.address, -1);
    this.#managers.delete(guest);
    this.#others.delete(guest);
  }

  /** Closes a connection of the most crowded address, if `address` has fewer. */
  #makeRoom(address: string): boolean {
    const crowded = this.#before.most();
    if (crowded === undefined || this.#before.of(crowded) <= this.#before.of(address) + 1) return false;
    for (const [guest, { kind }] of this.#stages) {
      if (guest.address !== crowded || kind === "begun") continue;
      this.over(guest);
      this.#modules.refuse(guest, "crowded");
      return true;
    }
    return false;
  }
}
