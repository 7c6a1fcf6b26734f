// The record of the present membership. Writes follow one another, and each stores the record as it is by then. So the
// changes of one turn reach the disk together, such as a manager's new address and the end of the detour to it.

import { type Clock, joinAddress, sleep, Wake } from "../../base/index.ts";
import { splitAddress } from "../connection/address.ts";
import type { State, SwarmMembership } from "./state.ts";

const retryMs = 5_000;

export class MembershipRecord {
  readonly #state: Pick<State, "setMembership">;
  readonly #failed = new Wake();
  #current: SwarmMembership;
  #written: Promise<void> = Promise.resolve();
  #hasUnsaved = false;
  #isClosed = false;

  constructor(state: Pick<State, "setMembership">, current: SwarmMembership) {
    this.#state = state;
    this.#current = current;
  }

  get current(): SwarmMembership {
    return this.#current;
  }

  /** Writes the current record to disk. */
  write(): Promise<void> {
    return this.change((membership) => membership);
  }

  /** Changes the record at once; resolves when it is on disk. After `close` nothing is written any more. */
  change(changed: (membership: SwarmMembership) => SwarmMembership): Promise<void> {
    this.#current = changed(this.#current);
    if (this.#isClosed) return this.#written;
    const write = this.#written.then(() => this.#store());
    this.#written = write.catch(() => this.#failed.notify());
    return write;
  }

  async #store(): Promise<void> {
    this.#hasUnsaved = true;
    await this.#state.setMembership(this.#current);
    this.#hasUnsaved = false;
  }

  /** Repeats failed writes until the signal is aborted. That also takes the data directory's lock again. */
  async run(clock: Clock, signal: AbortSignal): Promise<never> {
    for (;;) {
      await this.#failed.wait(signal);
      await sleep(clock, retryMs, signal);
      if (this.#hasUnsaved) await this.write().catch(() => undefined);
    }
  }

  /** Resolves when no write is under way any more. If the last one has failed, it is tried once more. */
  close(): Promise<void> {
    if (!this.#isClosed)
      this.#written = this.#written.then(() => (this.#hasUnsaved ? this.#store() : undefined)).catch(() => undefined);
    this.#isClosed = true;
    return this.#written;
  }
}

/** For a node that is no longer a manager. If it becomes one again, it is another member of the Raft cluster. */
export function withoutManager(membership: SwarmMembership): SwarmMembership {
  const { raftId: _raftId, isJoining: _isJoining, isForcing: _isForcing, peers: _peers, ...worker } = membership;
  return worker;
}

/** For a manager whose log has begun. */
export function withoutJoiningFlag(membership: SwarmMembership): SwarmMembership {
  const { isJoining: _isJoining, ...rest } = membership;
  return rest;
}

/** For a manager that has led alone: the store has marked every other manager as removed. */
export function withoutForcingFlag(membership: SwarmMembership): SwarmMembership {
  const { isForcing: _isForcing, ...rest } = membership;
  return rest;
}

/** For a node that has moved to `host` (port 0: the current port). Each entry with the old address gets the new one. */
export function withAdvertiseAddr(
  membership: SwarmMembership,
  to: { readonly host: string; readonly port: number },
): SwarmMembership {
  const { advertiseAddr: before, listenAddr, dataPathAddr } = membership;
  const listens = splitAddress(listenAddr);
  const old = before === "" ? { host: "", port: listens.port } : splitAddress(before);
  const port = to.port === 0 ? old.port : to.port;
  const advertiseAddr = joinAddress(to.host, port);
  const host = (known: string): string => (known === old.host ? to.host : known);
  return {
    ...membership,
    advertiseAddr,
    listenAddr: joinAddress(host(listens.host), listens.port === old.port ? port : listens.port),
    dataPathAddr: host(dataPathAddr),
    managers: membership.managers.map((addr) => (addr === before ? advertiseAddr : addr)),
  };
}
