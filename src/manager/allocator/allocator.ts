// The loop between creation and scheduling of a task: NEW → PENDING, right after the commit that made the task. It also
// gives networks their subnets, and services and nodes their addresses. It takes back the addresses of owners that are
// gone.
//
// This file decides which rows to look at, and reconcile.ts what each one gets. A row that cannot get what it needs
// leaves the queue for `#waiting`, under the ID of the network that it waits for. Only a change that may help wakes it,
// so a full network costs no work. Two keys are no networks: `freePort` waits for a port, and "" for a network that
// does not exist yet.
//
// Everything here can be rebuilt from the store, with three exceptions. An address's time in quarantine starts again,
// and a new leader knows neither the rest of a freed internal port nor the last node of a deleted task.
//
// For example, a task waits in a full network:
//
// 1. Another task of that network ends. Its address gets `endedAt`, and enters the quarantine (AL3).
// 2. After 30 s the address is queued as `expired`, and its row is deleted.
// 3. The deletion wakes the network's waiting rows. The task gets the address, and becomes PENDING.

import { wallTime } from "../../base/index.ts";
import {
  type Address,
  type Attachment,
  type Network,
  type Node,
  type Service,
  type Task,
  TaskState,
} from "../../gen/skep/v1/objects.ts";
import { deepEqual, internalPortsOf, isOnNode, isTerminal, stateOf, usesMesh } from "../../model/index.ts";
import {
  ingressOf,
  isMeshUsed,
  LeaderLoop,
  type RowChange,
  specOf,
  type Transaction,
  type View,
} from "../../store/index.ts";
import { internalPortNumbersOf, internalPortQuarantineMs } from "./internal-ports.ts";
import { Ipam } from "./ipam.ts";
import { AddressPools } from "./pools.ts";
import { reconcile } from "./reconcile.ts";
import { SlotAddresses } from "./slot-addresses.ts";
import { allocationGroupOf, isUnplaced } from "./unplaced.ts";
import { freePort, type Item, type Waiter, WaitList, WorkQueue } from "./work-queue.ts";

/** The maximum number of rows checked in one transaction. */
const rowsMax = 500;
/** The maximum number of addresses changed in one transaction. The rest wait for the next transaction. */
const changesMax = 500;
/**
 * A released address is not reused for this long, because other nodes still know its former owner. The time starts when
 * this leader sees the release. The addresses of a removed network do not wait.
 */
const addressQuarantineMs = 30_000;

interface BatchResult {
  readonly given: readonly Address[];
  readonly waits: readonly { readonly networkId: string; readonly item: Waiter }[];
  readonly left: readonly Item[];
}

export class Allocator extends LeaderLoop {
  readonly tables = ["task", "network", "service", "node", "address", "attachment", "standby"] as const;
  readonly #queue = new WorkQueue();
  readonly #waiting = new WaitList();
  /** Networks whose waiting rows may try again, once all changes at hand are noted. */
  readonly #woken = new Set<string>();
  readonly #pools = new AddressPools(this.modules.store);
  readonly #slotAddresses = new SlotAddresses();
  /** Networks without a subnet, and the reason. */
  readonly #subnetErrors = new Map<string, string>();
  /** Services that lack an ingress port, and the reason. */
  readonly #portErrors = new Map<string, string>();
  /** The ID of the ingress network while the routing mesh is in use, so that every node needs an address in it. */
  #meshId: string | undefined;
  /**
   * Whether a transaction saw another state of the mesh than `#meshId`. The last ingress port may be removed and a new
   * one added in one commit, which leaves `#meshId` unchanged although all nodes must be checked again.
   */
  #meshChangedDuringBatch = false;
  /** The last nodes of tasks that are gone, kept until the tasks' addresses have ended. */
  readonly #lastNodeByOwner = new Map<string, string>();
  /** Ended addresses with the monotonic time at which they are free, in that order. */
  readonly #quarantine = new Map<string, number>();
  /**
   * Freed internal ports (the proxies reach a service through these). Each *rests* until this monotonic time.
   */
  readonly #resting = new Map<number, number>();

  override *rebuild(): Iterable<void> {
    const { store } = this.modules;
    this.#waiting.clear();
    this.#pools.clear();
    this.#slotAddresses.clear();
    this.#meshId = undefined;
    this.#noteMesh();
    for (const { id, predefined } of store.table("network").all()) {
      if (!predefined) this.#queue.add("network", id);
      yield;
    }
    for (const service of store.table("service").all()) {
      if (this.#joinsNetworks(service)) this.#queue.add("service", service.id);
      yield;
    }
    for (const task of store.table("task").all()) {
      if (isNew(task)) this.#queue.add("task", task.id);
      else if (isOnNode(task) && this.#isInOverlay(task)) this.#queue.add("node", task.nodeId);
      yield;
    }
    for (const { id } of store.table("attachment").all()) {
      this.#queue.add("attachment", id);
      yield;
    }
    for (const row of store.table("address").all()) {
      this.#noteAddress(row, undefined);
      this.#enqueueOwner(row);
      yield;
    }
  }

  override onChanges(changes: readonly RowChange[]): void {
    for (const change of changes) {
      if (change.table === "task") this.#noteTask(change.id, change.row, change.previous);
      else if (change.table === "network") this.#noteNetwork(change.id, change.row, change.previous);
      else if (change.table === "service") this.#noteService(change.id, change.row, change.previous);
      else if (change.table === "address") this.#noteAddress(change.row, change.previous);
      else if (change.table === "attachment") this.#noteAttachment(change.row, change.previous);
      else if (change.table === "node") this.#noteNode(change.id, change.row, change.previous);
      else if (change.table === "standby" && change.row?.lease) this.#noteLease();
    }
    this.#noteMesh();
    this.#enqueueWoken();
    if (!this.#queue.isEmpty) this.wakeup.notify();
  }

  async work(signal: AbortSignal): Promise<void> {
    const { writer, clock, store } = this.modules;
    this.#enqueueExpired();
    this.#endRests();
    while (!this.#queue.isEmpty) {
      const items = this.#queue.take(rowsMax);
      const now = wallTime(clock.now());
      const done = await writer.update((tx) => this.#reconcileAll(tx, items, new Ipam(tx, this.#pools, now), now));
      this.#applyResult(items, done);
      // A transaction without writes did not yield to other work, so the loop does it here.
      if (!this.#queue.isEmpty) await store.turns.next(signal);
    }
    if (this.#waiting.has(freePort) && this.#resting.size > 0)
      this.wakeWithin(Math.min(...this.#resting.values()) - clock.monotonic());
  }

  /** Reconciles items until the transaction is full. The wait list changes only after its commit, in `#applyResult`. */
  #reconcileAll(tx: Transaction, items: readonly Item[], ipam: Ipam, now: ReturnType<typeof wallTime>): BatchResult {
    const waits: { networkId: string; item: Waiter }[] = [];
    const context = {
      tx,
      ipam,
      slotAddresses: this.#slotAddresses,
      now,
      subnetErrors: this.#subnetErrors,
      portErrors: this.#portErrors,
      isResting: (port: number) => this.#resting.has(port),
      lastNodeByOwner: this.#lastNodeByOwner,
    };
    for (const [at, item] of items.entries()) {
      if (ipam.changes >= changesMax) return { given: ipam.given, waits, left: items.slice(at) };
      this.#meshChangedDuringBatch ||= item.kind === "node" && meshIdOf(tx) !== this.#meshId;
      for (const networkId of reconcile(context, item)) {
        const task = item.kind === "task" ? tx.table("task").get(item.id) : undefined;
        waits.push({ networkId, item: { ...item, group: task && allocationGroupOf(tx, task) } });
      }
    }
    return { given: ipam.given, waits, left: [] };
  }

  #applyResult(items: readonly Item[], { given, waits, left }: BatchResult): void {
    const awaited = new Map(waits.map(({ networkId, item }) => [item.id, networkId]));
    for (const { kind, id } of items.slice(0, items.length - left.length)) {
      if (kind === "task") this.#waiting.delete(id, awaited.get(id));
      if (kind === "endedTask" || kind === "attachment") this.#lastNodeByOwner.delete(id);
      // An expired address that still exists is reserved for its task's replacement. It is quarantined again, because
      // that replacement may stop waiting.
      if (kind === "expired" && this.modules.store.table("address").get(id)?.endedAt) this.#quarantineAddress(id);
    }
    // The store reports these rows only later. Until then the next transaction must not search the same places again.
    for (const row of given) this.#pools.markTaken(row);
    for (const { networkId, item } of waits) this.#waiting.add(networkId, item);
    for (const { kind, id } of left) this.#queue.add(kind, id);
  }

  #noteTask(id: string, row: Task | undefined, previous: Task | undefined): void {
    const isNewNow = row !== undefined && isNew(row);
    const wasNew = previous !== undefined && isNew(previous);
    if (isNewNow && !wasNew) return this.#queue.add("task", id);
    if (wasNew && !isNewNow) this.#waiting.delete(id);
    const task = row ?? previous;
    if (task === undefined || task.networkIds.length === 0 || !this.#isInOverlay(task)) return;
    const isOver = (one: Task | undefined): boolean => one === undefined || isTerminal(stateOf(one));
    const hasEnded = isOver(row) && !isOver(previous);
    const isPlaced = !isOver(row) && isOnNode(task) && !(previous && isOnNode(previous));
    if (hasEnded) this.#noteEnd(task);
    else if (isPlaced) this.#queue.add("node", task.nodeId);
    // Otherwise only one change matters: the scheduler has just found that the task fits on no node (it is unplaced).
    else if (!isUnplaced(row) || isUnplaced(previous)) return;
    // An address may have been kept for the node that this task would get. An unplaced task may give its own away.
    for (const networkId of task.networkIds) this.#wake(networkId);
  }

  /** The task gives up its addresses, and its node may no longer need its own in those networks. */
  #noteEnd({ id, nodeId }: Task): void {
    this.#queue.add("endedTask", id);
    if (nodeId === "") return;
    this.#queue.add("node", nodeId);
    this.#lastNodeByOwner.set(id, nodeId);
  }

  #noteAttachment(row: Attachment | undefined, previous: Attachment | undefined): void {
    const attachment = row ?? previous;
    if (attachment === undefined) return;
    const { id, nodeId } = attachment;
    this.#queue.add("attachment", id);
    // A standalone container was refused or is gone, so its node may no longer need an address in that network.
    if (row && !row.refusal) return;
    this.#queue.add("node", nodeId);
    if (row) return;
    this.#waiting.delete(id);
    this.#lastNodeByOwner.set(id, nodeId);
  }

  #noteNetwork(id: string, row: Network | undefined, previous: Network | undefined): void {
    // Stopped standalone containers lose their addresses with the network.
    if (row?.removedAt)
      for (const each of this.modules.store.table("address").by("network", id)) this.#enqueueOwner(each);
    if (row === undefined) this.#pools.forget(id);
    if (row?.allocation && !previous?.allocation) this.#wake(id);
    // A new network may be the one that rows wait for.
    if (previous === undefined) this.#wake("");
    if (row?.removedAt || (row?.spec && !row.allocation)) this.#queue.add("network", id);
    // A deleted network frees its subnet for those that have none.
    else if (row === undefined) this.#enqueueUnallocated();
  }

  #noteService(id: string, row: Service | undefined, previous: Service | undefined): void {
    for (const port of internalPortNumbersOf(previous)) {
      if (!internalPortNumbersOf(row).includes(port))
        this.#resting.set(port, this.modules.clock.monotonic() + internalPortQuarantineMs);
    }
    const isSameSpec = row !== undefined && row.revision === previous?.revision;
    if (!isSameSpec || !deepEqual(row.endpoint, previous?.endpoint)) this.#wake(freePort);
    if (isSameSpec) return;
    // The service may have yielded the fixed address that another one waits for.
    for (const { networkId } of this.modules.store.table("address").by("owner", id)) this.#wake(networkId);
    const service = this.modules.store.table("service").get(id);
    if ((service && this.#joinsNetworks(service)) || this.#hasAddress(id)) this.#queue.add("service", id);
  }

  /**
   * A standby's failover lease is renewed over the ingress network, which may then be needed before any port is
   * published.
   */
  #noteLease(): void {
    const ingress = ingressOf(this.modules.store);
    if (ingress && !ingress.allocation) this.#queue.add("network", ingress.id);
  }

  /** Lets all nodes join the ingress network with the swarm's first ingress port, and leave it with the last. */
  #noteMesh(): void {
    const { store } = this.modules;
    const meshId = meshIdOf(store);
    if (meshId === this.#meshId && !this.#meshChangedDuringBatch) return;
    this.#meshChangedDuringBatch = false;
    this.#meshId = meshId;
    for (const { id } of store.table("node").all()) this.#queue.add("node", id);
  }

  #noteNode(id: string, row: Node | undefined, previous: Node | undefined): void {
    if (row === undefined) this.#noteRemovedNode(id);
    if (deepEqual(row?.description?.overlay, previous?.description?.overlay)) return;
    if (this.#meshId !== undefined) this.#queue.add("node", id);
    this.#enqueueUnallocated();
    // A node that takes part in no overlay network needs no address, so the one kept for it is free.
    for (const networkId of this.#waiting.networks()) this.#wake(networkId);
  }

  #noteRemovedNode(id: string): void {
    if (this.#hasAddress(id)) this.#queue.add("node", id);
    for (const each of this.modules.store.table("attachment").by("node", id)) this.#queue.add("attachment", each.id);
  }

  #noteAddress(row: Address | undefined, previous: Address | undefined): void {
    const address = row ?? previous;
    if (address === undefined) return;
    const { id, networkId } = address;
    if (row === undefined) this.#pools.markReleased(address);
    else if (previous === undefined) this.#pools.markTaken(row);
    if (row?.owner?.value !== previous?.owner?.value) this.#slotAddresses.forget(id);
    // The address has passed from a service to another owner, so that service may need a new one.
    if (row && previous?.owner?.$case === "serviceId" && row.owner?.value !== previous.owner.value)
      this.#enqueueOwner(previous);
    if (row?.endedAt === undefined) this.#quarantine.delete(id);
    else this.#quarantineAddress(id);
    // A node that has its address no longer needs a reserved address, so a waiting task may get that address.
    if (row === undefined || (previous === undefined && row.owner?.$case === "nodeId")) this.#wake(networkId);
    const isFreed = row === undefined || row.endedAt !== undefined;
    if (isFreed && this.modules.store.table("network").get(networkId)?.removedAt) this.#queue.add("network", networkId);
  }

  #quarantineAddress(addressId: string): void {
    if (this.#quarantine.has(addressId)) return;
    this.#quarantine.set(addressId, this.modules.clock.monotonic() + addressQuarantineMs);
    this.wakeWithin(addressQuarantineMs);
  }

  /** Checks the owner: after lost events the allocator may have missed its end. */
  #enqueueOwner({ owner }: Address): void {
    if (owner === undefined) return;
    const { store } = this.modules;
    if (owner.$case === "nodeId") return this.#queue.add("node", owner.value);
    if (owner.$case === "attachmentId") return this.#queue.add("attachment", owner.value);
    if (owner.$case === "serviceId") return this.#queue.add("service", owner.value);
    const task = store.table("task").get(owner.value);
    if (task === undefined || isTerminal(stateOf(task))) this.#queue.add("endedTask", owner.value);
  }

  #enqueueUnallocated(): void {
    for (const id of this.#subnetErrors.keys()) this.#queue.add("network", id);
  }

  /** Lets the rows that wait for this network try again. */
  #wake(networkId: string): void {
    if (this.#waiting.has(networkId)) this.#woken.add(networkId);
  }

  #enqueueWoken(): void {
    for (const networkId of this.#woken) {
      const network = this.modules.store.table("network").get(networkId);
      const count = network?.allocation && this.#pools.of(network).free;
      for (const { kind, id } of this.#waiting.wake(networkId, count)) this.#queue.add(kind, id);
    }
    this.#woken.clear();
  }

  /** Queues the released addresses that may now be reused. */
  #enqueueExpired(): void {
    const nowMs = this.modules.clock.monotonic();
    for (const [id, dueMs] of this.#quarantine) {
      if (dueMs > nowMs) return this.wakeWithin(dueMs - nowMs);
      this.#quarantine.delete(id);
      this.#queue.add("expired", id);
    }
  }

  /** Frees the internal ports that have rested long enough, and queues the services that wait for a port. */
  #endRests(): void {
    const nowMs = this.modules.clock.monotonic();
    for (const [port, dueMs] of this.#resting) {
      if (dueMs > nowMs) continue;
      this.#resting.delete(port);
      this.#wake(freePort);
    }
    this.#enqueueWoken();
  }

  #hasAddress(ownerId: string): boolean {
    for (const _ of this.modules.store.table("address").by("owner", ownerId)) return true;
    return false;
  }

  #joinsNetworks(service: Service): boolean {
    const spec = specOf(this.modules.store, service);
    return (
      (spec.task?.networks.length ?? 0) > 0 ||
      usesMesh(spec) ||
      (service.endpoint ?? internalPortsOf(service)) !== undefined
    );
  }

  #isInOverlay({ networkIds }: Task): boolean {
    const networks = this.modules.store.table("network");
    // Only overlay networks have a `spec`.
    return networkIds.some((id) => networks.get(id)?.spec !== undefined);
  }
}

function isNew(task: Task): boolean {
  return stateOf(task) === TaskState.NEW;
}

function meshIdOf(view: View): string | undefined {
  const ingress = isMeshUsed(view) ? ingressOf(view) : undefined;
  return ingress?.allocation && ingress.id;
}
