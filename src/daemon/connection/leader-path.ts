// Finds the connection for forwarding API requests while another manager leads.

import type { LeaderProxy } from "../../api/index.js";
import type { Managing } from "../managing/index.js";

export class LeaderPath {
  #managing: Managing | undefined;
  #addr = "";
  #term = 0;
  #leader: LeaderProxy | undefined;

  /**
   * The leader according to this manager. The object stays the same while it leads. Undefined: there is none, or it is
   * this manager.
   */
  to(managing: Managing | undefined): LeaderProxy | undefined {
    const manager = managing?.manager;
    if (managing === undefined || manager === undefined) return undefined;
    const { isRaftLeader, term } = manager;
    if (isRaftLeader) return undefined;
    const addr = manager.leaderAddr();
    if (addr === "") return undefined;
    if (this.#leader && managing === this.#managing && addr === this.#addr && term === this.#term) return this.#leader;
    this.#managing = managing;
    this.#addr = addr;
    this.#term = term;
    const link = managing.leaderLinks.to(addr);
    this.#leader = {
      key: `${addr} ${term}`,
      forward: (request) => link.forward(addr, request, request.closed()),
    };
    return this.#leader;
  }
}
