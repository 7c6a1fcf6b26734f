// Decides which nodes and services of an upgraded swarm must wait for a *safeguard*: a safer default that could cut
// their traffic or stop their tasks. Until then, each is an *exception*, and keeps the earlier value. Pure.
//
// - The exceptions are listed once, in the write that raises the format to 11. Afterwards the lists only shrink. So a new
//   swarm, node or service is never an exception, and a safeguard that has applied stays.
// - An exception ends only on evidence. A node that is down, or has not told this leader enough, keeps it.
// - A value that a user has set for the swarm ends the exceptions to that setting.
//
// | list             | keeps              | until                                                                   |
// | fallbackNodeIds  | encryption `auto`  | the node uses the tunnel to each other listed node on a public network  |
// | unlimitedNodeIds | connections `max`  | the clients of its proxy have fitted into its memory for 10 minutes     |
// | preferServices   | policy `prefer`    | each task is on the node of its data, and may stay there                |
//
// Two nodes may fall back to plain text only if both have `auto`. Example: h3 has never had a tunnel to h2, but has one to
// h1. So h1 becomes `strict`, and so does h4, which joins later. Only h2 and h3 keep their path, until their first handshake.

import type { NodePath } from "../../gen/skep/v1/dispatcher.ts";
import { type Cluster, type Node, NodeState, type SafeguardExceptions } from "../../gen/skep/v1/objects.ts";
import {
  awaitsSafeguards,
  dataPolicy,
  isLive,
  isPrivateAddress,
  isProxyOff,
  overlayHostOf,
  placementConstraints,
  safeguardsLevel,
  satisfiesAll,
} from "../../model/index.ts";
import { boundVolumesOf, nameKey, sitesOf, specOf, type View } from "../../store/index.ts";

/** What only the leader learns from the nodes. */
export interface Evidence {
  /** Undefined: the node has not listed its paths. */
  pathsOf(node: Node): readonly NodePath[] | undefined;
  clientsHaveFitted(node: Node): boolean;
}

const noEvidence: Evidence = { pathsOf: () => undefined, clientsHaveFitted: () => false };

/** The cluster's row at a higher level of the stored format. */
export function withLevel(view: View, cluster: Cluster, level: number): Cluster {
  if (level < safeguardsLevel) return { ...cluster, level };
  const raised = { ...cluster, level, spec: cluster.spec && { ...cluster.spec, defaults: undefined } };
  if (!awaitsSafeguards(cluster)) return raised;
  const nodeIds = [...view.table("node").all()].map(({ id }) => id);
  const preferServices = [...view.table("service").all()].map(({ name }) => name);
  const all = { fallbackNodeIds: nodeIds, unlimitedNodeIds: nodeIds, preferServices };
  return { ...raised, exceptions: remainingExceptions(view, all, noEvidence) };
}

/** Undefined: none remains. */
export function remainingExceptions(
  view: View,
  before: SafeguardExceptions,
  evidence: Evidence,
): SafeguardExceptions | undefined {
  const { trafficEncryption, siteConnections, dataPolicy: policy } = view.cluster?.spec ?? {};
  const nodesOf = (ids: readonly string[]) => ids.flatMap((id) => view.table("node").get(id) ?? []);
  const fallback = trafficEncryption ? [] : nodesOf(before.fallbackNodeIds);
  const unlimited = siteConnections || sitesOf(view).length === 0 ? [] : nodesOf(before.unlimitedNodeIds);
  const after = {
    fallbackNodeIds: mayNeedFallback(view, fallback, evidence).map(({ id }) => id),
    unlimitedNodeIds: unlimited
      .filter((node) => !isProxyOff(node) && !evidence.clientsHaveFitted(node))
      .map(({ id }) => id),
    preferServices: policy ? [] : before.preferServices.filter((name) => mayLeaveData(view, name)),
  };
  return Object.values(after).some(({ length }) => length > 0) ? after : undefined;
}

/**
 * The nodes that share an overlay network with a listed peer to which they have no working tunnel yet. A pair of
 * private addresses does not count.
 */
function mayNeedFallback(view: View, nodes: readonly Node[], evidence: Evidence): readonly Node[] {
  const peers = nodes.map((node) => {
    const host = overlayHostOf(node);
    const networkIds = new Set([...view.table("address").by("owner", node.id)].map(({ networkId }) => networkId));
    return { node, host, isPrivate: isPrivateAddress(host), networkIds };
  });
  const needy = peers.filter((own) => {
    const paths = new Map(evidence.pathsOf(own.node)?.map((path) => [path.host, path]));
    // Two nodes with the same address are one host that has joined again, so they have no path to each other.
    const others = peers
      .filter(({ host }) => host !== own.host)
      .filter(({ isPrivate }) => !isPrivate || !own.isPrivate);
    return others.some(
      ({ node, host, networkIds }) => !usesTunnel(paths.get(host), node) && !networkIds.isDisjointFrom(own.networkIds),
    );
  });
  return needy.map(({ node }) => node);
}

/** A path that only waits for its first handshake is listed as encrypted too. So a peer that is up must have answered. */
function usesTunnel(path: NodePath | undefined, peer: Node): boolean {
  if (!path?.isEncrypted) return false;
  const hasAnswered = !path.isLost && path.roundTripMs !== undefined;
  return hasAnswered || isDown(peer);
}

/** Whether `follow` would stop a task to move its data, or would keep it from starting where it can start now. */
function mayLeaveData(view: View, name: string): boolean {
  const [service] = view.table("service").by("name", nameKey(name));
  if (service === undefined || dataPolicy.of(specOf(view, service))) return false;
  const constraints = placementConstraints(specOf(view, service));
  return [...view.table("task").by("service", service.id)].filter(isLive).some((task) =>
    boundVolumesOf(view, task).some(({ home }) => {
      if (home === "") return false;
      const node = view.table("node").get(home);
      const mayStay = node !== undefined && !isDown(node) && satisfiesAll(node, constraints);
      const isElsewhere = task.nodeId !== "" && task.nodeId !== home;
      return !mayStay || isElsewhere;
    }),
  );
}

function isDown({ status }: Node): boolean {
  return status?.state === NodeState.DOWN;
}
