// Allocates the networks of a NEW task, with an IP address in each overlay network, so that it can become PENDING.

import type { WallTime } from "../../base/index.ts";
import { type Network, type Task, TaskState, type TaskWait, WaitStage } from "../../gen/skep/v1/objects.ts";
import type { ServiceSpec } from "../../gen/skep/v1/specs.ts";
import { managerStatus, usesMesh } from "../../model/index.ts";
import { freePort } from "./work-queue.ts";

export interface GrantedAddress {
  readonly network: Network;
  readonly ip: string;
}

export type Grant =
  | { readonly kind: "granted"; readonly networkIds: readonly string[]; readonly addresses: readonly GrantedAddress[] }
  /**
   * The task waits for this network or, where the id is "", for one that does not exist yet. `reason` is the text for
   * users.
   */
  | { readonly kind: "waiting"; readonly networkId: string; readonly reason: string };

export interface GrantContext {
  ingress(): Network | undefined;
  /** Why the task's service lacks an ingress port; undefined: it has all its ports. */
  readonly portError: string | undefined;
  /** Finds a network of a spec, by id or by name. */
  find(idOrName: string): Network | undefined;
  /** Why a network has no subnet yet, as a clause that follows its name. */
  reasonOf(network: Network): string | undefined;
  /** The next free address; undefined: there is none. */
  address(network: Network): string | undefined;
}

export function grant(spec: ServiceSpec, context: GrantContext): Grant {
  const named = spec.task?.networks.map(({ target }) => target) ?? [];
  // A service with an ingress port or an HTTP route also joins the ingress network, once it has all its ports.
  if (!usesMesh(spec)) return grantIn(named, context);
  // `freePort` stands in for a network's ID: the task waits until a port is freed.
  if (context.portError !== undefined) return waiting(freePort, context.portError);
  const ingress = context.ingress();
  return ingress ? grantIn([ingress.id, ...named], context) : waiting("", "no ingress network is present");
}

function grantIn(targets: readonly string[], context: GrantContext): Grant {
  const networkIds = new Set<string>();
  const addresses: GrantedAddress[] = [];
  for (const target of targets) {
    const network = context.find(target);
    if (network === undefined) return waiting("", `network ${target} not found`);
    if (network.removedAt) return waiting("", `network ${network.name} was removed`);
    if (networkIds.has(network.id)) continue;
    networkIds.add(network.id);
    // Not an overlay network: in `host`, `bridge` or a macvlan network, the swarm assigns no address.
    if (network.spec === undefined) continue;
    const { id, name, allocation } = network;
    if (allocation === undefined)
      return waiting(id, `network ${name} ${context.reasonOf(network) ?? "is being created"}`);
    const ip = context.address(network);
    if (ip === undefined) return waiting(id, `network ${name} has no free address (${allocation.subnet})`);
    addresses.push({ network, ip });
  }
  return { kind: "granted", networkIds: [...networkIds], addresses };
}

function waiting(networkId: string, reason: string): Grant {
  return { kind: "waiting", networkId, reason };
}

/** The status of a task that has everything from the allocator: "pending task scheduling". */
export function pendingStatus(task: Task, now: WallTime): NonNullable<Task["status"]> {
  return managerStatus(task, now, { state: TaskState.PENDING, message: "pending task scheduling" });
}

/** A task that gave its addresses back. The allocator writes its reason when it checks the task again. */
export function resetToNew(task: Task, now: WallTime): Task {
  const status = { ...pendingStatus(task, now), state: TaskState.NEW, message: "created" };
  return { ...task, status, wait: undefined, networkIds: [] };
}

/** Why a NEW task waits. The object stays the same while the reason does. */
export function allocatorWait(task: Task, reason: string, now: WallTime): TaskWait {
  const wait = task.wait;
  if (wait?.stage === WaitStage.ALLOCATOR && wait.reason === reason) return wait;
  return { stage: WaitStage.ALLOCATOR, reason, since: wait?.stage === WaitStage.ALLOCATOR ? wait.since : now };
}
