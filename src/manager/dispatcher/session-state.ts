// The cluster's state as agents get it. It is made once per change, so an equal object means that there is nothing to
// send.

import { joinAddress, splitHostPort, type WallTime, wallTime } from "../../base/index.ts";
import type { ManagerPeer, SessionState } from "../../gen/skep/v1/dispatcher.ts";
import { stateForNodes } from "../../migration/model/index.ts";
import {
  deepEqual,
  heartbeatMsOf,
  logRetentionMs,
  outsideAddressesOf,
  reconnectSpreadMsOf,
  settingOf,
  trustedRoots,
} from "../../model/index.ts";
import { newerCopiesOn, newestLevel, onlyCopiesOn, type View } from "../../store/index.ts";

/** The mean time between two nodes' certificate renewals in a CA rotation, which leaves time for heartbeats. */
const renewalGapMs = 50;

/** The time between two heartbeats. */
export function heartbeatPeriodMs(view: View): number {
  return heartbeatMsOf(view.cluster?.spec, view.table("node").size);
}

/** The time over which the nodes come to a new leader. */
export function reconnectSpreadMs(view: View): number {
  return reconnectSpreadMsOf(view.table("node").size);
}

type Shared = Omit<SessionState, "node" | "onlyCopies" | "newerCopies">;

export class SessionStates {
  readonly #view: View;
  readonly #managers: () => readonly ManagerPeer[];
  #shared: Shared;

  constructor(view: View, managers: () => readonly ManagerPeer[]) {
    this.#view = view;
    this.#managers = managers;
    this.#shared = sharedState(view, managers());
  }

  /** Reads the cluster again; true when something changed for all nodes. */
  refresh(): boolean {
    const shared = sharedState(this.#view, this.#managers());
    if (deepEqual(shared, this.#shared)) return false;
    this.#shared = shared;
    return true;
  }

  /** The state for one node. The object stays the same until something in it changes. */
  of(nodeId: string): () => SessionState {
    let of: { readonly shared: Shared; readonly state: SessionState } | undefined;
    return () => {
      const node = this.#view.table("node").get(nodeId);
      // The volumes that the swarm would lose with this node, and its other copies that may have writes of their own.
      const onlyCopies = onlyCopiesOn(this.#view, nodeId);
      const newerCopies = newerCopiesOn(this.#view, nodeId);
      if (
        of?.shared !== this.#shared ||
        of.state.node !== node ||
        !deepEqual(of.state.onlyCopies, onlyCopies) ||
        !deepEqual(of.state.newerCopies, newerCopies)
      ) {
        of = { shared: this.#shared, state: { ...this.#shared, node, onlyCopies, newerCopies } };
      }
      return of.state;
    };
  }
}

/**
 * Adds the manager's other addresses. A node in its private network cannot always reach its public address, and a node
 * outside cannot reach its private one.
 */
function withOtherAddresses(view: View, manager: ManagerPeer): ManagerPeer {
  const node = view.table("node").get(manager.nodeId);
  const at = splitHostPort(manager.addr, 0);
  if (!node || !at) return manager;
  const hosts = [...(node.description?.overlay?.own?.addresses ?? []), ...outsideAddressesOf(node)];
  const addrs = hosts.filter((host) => host !== at.host).map((host) => joinAddress(host, at.port));
  return addrs.length > 0 ? { ...manager, other: { addrs } } : manager;
}

function sharedState(view: View, managers: readonly ManagerPeer[]): Shared {
  const { cluster } = view;
  const heartbeatPeriod: WallTime = wallTime(heartbeatPeriodMs(view));
  const spreadMs = reconnectSpreadMs(view);
  return {
    managers: managers.map((manager) => withOtherAddresses(view, manager)),
    rootCa: cluster?.rootCa ? trustedRoots(cluster.rootCa) : "",
    ...(cluster?.rootCa?.rotation && { renewalSpreadMs: view.table("node").size * renewalGapMs }),
    certificateGeneration: cluster?.spec?.ca?.forceRotate ?? 0,
    heartbeatPeriod,
    ...(spreadMs > 0 && { reconnectSpreadMs: spreadMs }),
    ...(cluster?.spec?.diskLimit && { diskLimit: cluster.spec.diskLimit }),
    logRetentionMs: logRetentionMs(settingOf("log-retention", cluster)),
    moveIn: cluster?.moveIn && stateForNodes(view.table("service").all()),
    level: cluster?.level || newestLevel,
  };
}
