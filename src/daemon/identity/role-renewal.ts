// Gets a certificate for the node's new role. It keeps asking until the certificate has the role that the leader
// reports.

import type { Clock, Timer } from "../../base/index.js";
import type { NodeRole } from "../../gen/skep/v1/specs.js";

/** If a renewal did not bring the role, the next request comes after this time. */
const retryMs = 2_000;

export interface RoleWishModules {
  readonly clock: Clock;
  /** The role that the leader reported last; undefined while it has reported none. */
  readonly wanted: () => NodeRole | undefined;
  /** The role in the current certificate. */
  readonly held: () => NodeRole;
  /** Asks for a new certificate. */
  readonly ask: (role: NodeRole) => void;
}

export class RoleWish {
  readonly #modules: RoleWishModules;
  #asked: Timer | undefined;
  #isOver = false;

  constructor(modules: RoleWishModules) {
    this.#modules = modules;
  }

  /**
   * One of the two roles may have changed. Once the certificate fits, the next change of the role leads to a request at
   * once.
   */
  look(): void {
    const { clock, wanted, held, ask } = this.#modules;
    const role = wanted();
    if (role === undefined || role === held()) {
      this.#asked?.cancel();
      this.#asked = undefined;
      return;
    }
    if (this.#asked || this.#isOver) return;
    ask(role);
    this.#asked = clock.after(retryMs, () => {
      this.#asked = undefined;
      this.look();
    });
  }

  /** The node leaves the swarm, so it has no role any more. */
  end(): void {
    this.#isOver = true;
    this.#asked?.cancel();
    this.#asked = undefined;
  }
}
