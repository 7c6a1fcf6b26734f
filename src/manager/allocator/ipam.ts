// IP address management within one transaction. The rows at that moment decide which owner gets the next address.

import { invariant, type WallTime } from "../../base/index.ts";
import { Address, type Network, type Task, TaskState } from "../../gen/skep/v1/objects.ts";
import { ipv4Text, overlayUnsupportedReason, stateOf } from "../../model/index.ts";
import type { Transaction } from "../../store/index.ts";
import { formerAddresses } from "./former-addresses.ts";
import { resetToNew } from "./grant.ts";
import type { AddressPools } from "./pools.ts";
import { type Group, isUnplaced, PendingHolders } from "./unplaced.ts";

export type Owner = NonNullable<Address["owner"]>;

/** The free addresses of one network, as this transaction sees them. */
interface PoolCursor {
  /** The address given last. */
  last: number;
  /** An estimate of the number of free addresses, less those that this transaction has given out. */
  free: number;
  /**
   * The addresses that must be left for nodes which get their first task in this network. Undefined until it matters.
   */
  reserve: Reserve | undefined;
  /** The pending tasks whose addresses may be taken back. Undefined until the network is full. */
  holders: PendingHolders | undefined;
}

interface Reserve {
  /** Tasks without a node, or on a node without an address here. */
  tasks: number;
  /** Nodes that may get a task and have no address here. */
  readonly nodes: number;
}

export class Ipam {
  readonly given: Address[] = [];
  readonly #tx: Transaction;
  readonly #pools: AddressPools;
  readonly #now: WallTime;
  readonly #cursors = new Map<string, PoolCursor>();
  /** The virtual IPs of removed Compose services. They are given out last, so a service that returns gets its own. */
  #former: ReadonlySet<string> | undefined;
  #changes = 0;

  constructor(tx: Transaction, pools: AddressPools, now: WallTime) {
    this.#tx = tx;
    this.#pools = pools;
    this.#now = now;
  }

  /** Rows changed so far. */
  get changes(): number {
    return this.#changes;
  }

  /**
   * The address that the next task of this network would get; undefined: there is none. It is not given yet. The last
   * addresses are kept for the nodes that get the tasks: a task could never start on a node without one. Then the
   * result may be taken from an *unplaced* task: one that has an address, but for which the scheduler has found no
   * node.
   */
  nextForTask(network: Network, group: () => Group): string | undefined {
    const cursor = this.#cursorOf(network);
    // Each node needs at most one address, so the reserve matters only when about that few are left.
    if (cursor.free <= this.#tx.table("node").size + 1) {
      cursor.reserve ??= this.#reserveOf(network.id);
      const { tasks, nodes } = cursor.reserve;
      // At worst, this task and each one that waits goes to a different node without an address.
      if (cursor.free <= Math.min(tasks + 1, nodes)) return this.#addressOfUnplacedTask(network, group());
    }
    return this.#next(network) ?? this.#addressOfUnplacedTask(network, group());
  }

  /** Takes an address that is free, past quarantine, or an unplaced task's. That task loses all its addresses. */
  allocate(network: Network, ip: string, owner: Owner): void {
    const cursor = this.#cursorOf(network);
    const task = owner.$case === "taskId" ? this.#tx.table("task").get(owner.value) : undefined;
    if (task && cursor.reserve) cursor.reserve.tasks += 1;
    if (task) cursor.holders?.add(task);
    const id = `${network.id}/${ip}`;
    const before = this.#tx.table("address").get(id);
    // A row with `endedAt` was released by its owner and is in quarantine. Any other row is an unplaced task's.
    if (before) {
      this.#put({ ...before, owner, endedAt: undefined, endedOn: "" });
      if (before.owner && !before.endedAt) this.#reclaim(before.owner.value);
      return;
    }
    cursor.free -= 1;
    const row = Address.fromPartial({ id, networkId: network.id, owner });
    this.#put(row);
    this.given.push(row);
  }

  /** Takes a service's fixed address. It is free, or another service has yielded it. */
  allocateFixed(network: Network, ip: string, owner: Owner): void {
    const id = `${network.id}/${ip}`;
    const before = this.#tx.table("address").get(id);
    // The count of free addresses stays, because a fixed address is usually not in the pool.
    if (!before) this.#put(Address.fromPartial({ id, networkId: network.id, owner }));
    else if (before.endedAt || before.owner?.value !== owner.value) this.#put({ ...before, owner, endedAt: undefined });
  }

  /**
   * Gives the owner an address in each of these networks, and ends its addresses in others. Returns the networks that
   * are full. The rows in `kept` stay, even if two are in one network. `endedOn`: the node on which the owner ran.
   */
  setNetworks(
    owner: Owner,
    networks: readonly Network[],
    endedOn = "",
    kept: readonly Address[] = [],
  ): readonly Network[] {
    const missing = new Map(networks.map((network) => [network.id, network]));
    for (const { networkId } of kept) missing.delete(networkId);
    for (const row of [...this.#tx.table("address").by("owner", owner.value)]) {
      if (kept.some(({ id }) => id === row.id)) continue;
      const isWanted = missing.delete(row.networkId);
      if (isWanted && row.endedAt) this.#put({ ...row, endedAt: undefined, endedOn: "" });
      else if (!isWanted && !row.endedAt) this.#put({ ...row, endedAt: this.#now, endedOn });
    }
    // Allocates an address in each remaining network, and keeps in the result those that had none.
    return [...missing.values()].filter((network) => {
      const ip = this.#next(network) ?? this.#addressOfUnplacedTask(network);
      if (ip !== undefined) this.allocate(network, ip, owner);
      return ip === undefined;
    });
  }

  /**
   * Gives an address to a container whose node is known, and to that node if it has none. `asked` must be free. False:
   * the network is full, and nothing was given.
   */
  allocateWithNode(network: Network, owner: Owner, request: { nodeId: string; asked: string | undefined }): boolean {
    const own = [...this.#tx.table("address").by("owner", request.nodeId)].find((row) => row.networkId === network.id);
    const ip = request.asked ?? this.#next(network) ?? this.#addressOfUnplacedTask(network);
    if (ip === undefined) return false;
    if (own === undefined) {
      const next = this.#next(network);
      // The container's address is not stored yet, so the search may return it again.
      const free = next === ip ? this.#next(network) : next;
      const nodeIp = free !== undefined && free !== ip ? free : this.#addressOfUnplacedTask(network, undefined, ip);
      if (nodeIp === undefined) return false;
      this.allocate(network, nodeIp, { $case: "nodeId", value: request.nodeId });
    } else if (own.endedAt) this.#put({ ...own, endedAt: undefined, endedOn: "" });
    this.allocate(network, ip, owner);
    return true;
  }

  /** Deletes the row, so the address may be given again. */
  release(addressId: string): void {
    this.#tx.delete("address", addressId);
    this.#changes += 1;
  }

  /**
   * An address, other than `except`, that may be taken from an unplaced task. `taker`: the group of pending tasks for
   * which it is wanted, if it is for a task.
   */
  #addressOfUnplacedTask(network: Network, taker?: Group, except?: string): string | undefined {
    const cursor = this.#cursorOf(network);
    const addresses = this.#tx.table("address");
    cursor.holders ??= new PendingHolders(this.#tx, this.#tasksIn(network.id));
    const donor = cursor.holders.donorFor(taker, addresses.get(`${network.id}/${except}`)?.owner?.value);
    const row = donor && [...addresses.by("owner", donor.id)].find(({ networkId }) => networkId === network.id);
    return row?.id.slice(network.id.length + 1);
  }

  /** Takes all addresses from an unplaced task. A task has all its addresses or none. */
  #reclaim(taskId: string): void {
    const task = this.#tx.table("task").get(taskId);
    invariant(task !== undefined && isUnplaced(task), "only an unplaced task loses an address", { taskId });
    for (const { id } of [...this.#tx.table("address").by("owner", taskId)]) this.release(id);
    this.#tx.put("task", resetToNew(task, this.#now));
    this.#changes += 1;
  }

  #tasksIn(networkId: string): readonly Task[] {
    return [...this.#tx.table("address").by("network", networkId)].flatMap(({ owner, endedAt }) =>
      owner?.$case === "taskId" && !endedAt ? (this.#tx.table("task").get(owner.value) ?? []) : [],
    );
  }

  #put(row: Address): void {
    this.#tx.put("address", row);
    this.#changes += 1;
  }

  #next(network: Network): string | undefined {
    const cursor = this.#cursorOf(network);
    const isFree = (address: number): boolean =>
      this.#tx.table("address").get(`${network.id}/${ipv4Text(address)}`) === undefined;
    if (cursor.free <= 0) return undefined;
    const former = (this.#former ??= formerAddresses(this.#tx));
    const isUnclaimed = (address: number): boolean =>
      isFree(address) && !former.has(`${network.id}/${ipv4Text(address)}`);
    const pool = this.#pools.of(network);
    const address = pool.next(cursor.last, isUnclaimed) ?? pool.next(cursor.last, isFree);
    if (address === undefined) return undefined;
    cursor.last = address;
    return ipv4Text(address);
  }

  #cursorOf(network: Network): PoolCursor {
    return this.#cursors.getOrInsertComputed(network.id, () => {
      const { last, free } = this.#pools.of(network);
      return { last, free, reserve: undefined, holders: undefined };
    });
  }

  /** Reads every address of the network. It is called only when few are left. */
  #reserveOf(networkId: string): Reserve {
    const here = new Set<string>();
    const tasks = this.#tasksIn(networkId);
    for (const { owner } of this.#tx.table("address").by("network", networkId)) {
      if (owner?.$case === "nodeId") here.add(owner.value);
    }
    let nodes = 0;
    for (const node of this.#tx.table("node").all())
      if (overlayUnsupportedReason(node) === "" && !here.has(node.id)) nodes += 1;
    const isSettled = (task: Task): boolean => stateOf(task) >= TaskState.ASSIGNED && here.has(task.nodeId);
    return { tasks: tasks.filter((task) => !isSettled(task)).length, nodes };
  }
}
