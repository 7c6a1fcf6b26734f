// Finds another address for a manager whose advertised address does not work for this node. In a cloud, the nodes of
// the manager's own network may reach only its private address, and all others only its public address.
//
// For example, a manager advertises 203.0.113.1, and its neighbour h2 can reach it only at 10.0.0.1:
//
// 1. h2 gets no session, so `#check` tries all addresses that it knows for the manager.
// 2. 10.0.0.1 answers with the manager's ID. `use` stores it among those that have *worked*, and h2 is now *detoured*.
// 3. A later check that reaches 203.0.113.1 ends the detour.

import { type Clock, joinAddress, type Log, Wake } from "../../base/index.ts";
import type { ManagerPeer } from "../../gen/skep/v1/dispatcher.ts";
import { deepEqual } from "../../model/index.ts";
import type { MembershipRecord } from "../storage/membership-record.ts";
import type { ManagerAddresses, SwarmMembership } from "../storage/state.ts";
import { hostOf, splitAddress } from "./address.ts";

/** Timeout for one manager address, before a node tries the alternate addresses. */
const answerMs = 3_000;
/** Time between two checks: on a node without a session, and on a manager. A worker with a session checks nothing. */
const checkMs = { lost: 5_000, manager: 30_000 };
/** Known-good alternate addresses that a node remembers per manager. */
const workedMax = 4;

export interface AlternateAddressesModules {
  readonly clock: Clock;
  readonly log: Log;
  readonly record: MembershipRecord;
  /** Advertised address → the address to dial. */
  readonly alternateAddresses: Map<string, string>;
  /** The node id of the manager that answers at the address. */
  readonly managerAt: (addr: string, signal: AbortSignal) => Promise<string | undefined>;
  /**
   * The hosts at which this node's tunnels reach the manager. They may include a public address that it does not know.
   */
  readonly tunnelHostsOf: (nodeId: string) => readonly string[];
  readonly isConnected: () => boolean;
}

export class AlternateAddresses {
  readonly #modules: AlternateAddressesModules;
  readonly #wake = new Wake();
  #isDue = false;

  constructor(modules: AlternateAddressesModules) {
    this.#modules = modules;
    this.#apply();
  }

  /** The hosts at which this node has reached the manager, besides its advertised address. */
  hostsOf(nodeId: string): readonly string[] {
    return this.#known.find((manager) => manager.nodeId === nodeId)?.worked.map(hostOf) ?? [];
  }

  /** Stores the leader's list of managers. `dialled`: the address of this node's session. `isLarge`: a large swarm. */
  follow(managers: readonly ManagerPeer[], dialled: string | undefined, isLarge: boolean): void {
    const next = managers.map(({ nodeId, addr, other }) => {
      const known = this.#known.find((manager) => manager.nodeId === nodeId);
      return {
        nodeId,
        addr,
        otherAddrs: other?.addrs ?? [],
        worked: known?.worked ?? [],
        isDetoured: known?.addr === addr && known.isDetoured,
      };
    });
    const isListed = next.some(({ addr, worked }) => addr === dialled || worked.includes(dialled ?? ""));
    const hasChanged = this.#store(next);
    const isNewAddress = !isListed && dialled !== undefined && dialled !== this.#unlisted;
    if (!hasChanged && !isNewAddress) return;
    if (!isListed && dialled !== this.#unlisted) this.#save({ unlistedAddr: dialled });
    // A new list triggers a check, except in a large swarm, where all nodes would dial the managers at once. A session
    // at an unlisted address always does, to find out which manager that address belongs to.
    this.#isDue ||= !isLarge || !isListed;
    if (this.#isDue) this.#wake.notify();
  }

  /** Dials the manager at this address from now on. False: the manager is unknown. */
  use(nodeId: string, address: string): boolean {
    const manager = this.#known.find((known) => known.nodeId === nodeId);
    if (!manager) return false;
    this.#modules.log.info("reaching a manager at another address", { manager: manager.addr, address });
    const isDetoured = address !== manager.addr;
    const worked = [...new Set([...(isDetoured ? [address] : []), ...manager.worked])].slice(0, workedMax);
    this.#store(this.#known.map((known) => (known === manager ? { ...known, isDetoured, worked } : known)));
    return true;
  }

  /** Runs until the signal is aborted. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock, record, isConnected } = this.#modules;
    for (let checkedAtMs = clock.monotonic(); ;) {
      await this.#wake.waitAtMost(clock, checkMs.lost, signal);
      // Only a manager has a Raft ID. It must reach all other managers, so it checks even while it has a session.
      const isManagerDue = record.current.raftId !== undefined && clock.monotonic() >= checkedAtMs + checkMs.manager;
      if (!this.#isDue && !isManagerDue && isConnected()) continue;
      this.#isDue = false;
      checkedAtMs = clock.monotonic();
      const others = this.#known.filter(({ nodeId }) => nodeId !== record.current.nodeId);
      await Promise.all(others.map((manager) => this.#check(manager, signal)));
    }
  }

  /** Takes the first address that answers, so a node returns to the advertised address. */
  async #check({ nodeId, addr, otherAddrs, worked }: ManagerAddresses, signal: AbortSignal): Promise<void> {
    const { alternateAddresses, managerAt, tunnelHostsOf } = this.#modules;
    const learnt = tunnelHostsOf(nodeId).map((host) => joinAddress(host, splitAddress(addr).port));
    const all = [...new Set([addr, ...worked, ...(this.#unlisted ? [this.#unlisted] : []), ...otherAddrs, ...learnt])];
    const answers = async (each: string): Promise<boolean> =>
      (await managerAt(each, AbortSignal.any([signal, AbortSignal.timeout(answerMs)])).catch(() => "")) === nodeId;
    const current = alternateAddresses.get(addr) ?? addr;
    if (all.length === 1) return;
    if (current === addr && (await answers(addr))) return;
    // All addresses are dialled at once, but their results are read in order of preference.
    const tries = all.map((each) => ({ each, answer: answers(each) }));
    for (const { each, answer } of tries) {
      if (!(await answer)) continue;
      const isStillListed = this.#known.some((known) => known.nodeId === nodeId && known.addr === addr);
      if (each !== current && isStillListed) this.use(nodeId, each);
      return;
    }
  }

  get #known(): readonly ManagerAddresses[] {
    return this.#modules.record.current.managerAddresses ?? [];
  }

  get #unlisted(): string | undefined {
    return this.#modules.record.current.unlistedAddr;
  }

  /** True if the list has changed. */
  #store(managerAddresses: readonly ManagerAddresses[]): boolean {
    if (deepEqual(managerAddresses, this.#known)) return false;
    this.#save({ managerAddresses });
    this.#apply();
    return true;
  }

  #save(fields: Partial<SwarmMembership>): void {
    // A full disk must not end the node. The record's next write stores the fields too.
    this.#modules.record.change((known) => ({ ...known, ...fields })).catch(() => undefined);
  }

  #apply(): void {
    const { alternateAddresses } = this.#modules;
    alternateAddresses.clear();
    for (const { addr, worked, isDetoured } of this.#known)
      if (isDetoured && worked[0]) alternateAddresses.set(addr, worked[0]);
  }
}
