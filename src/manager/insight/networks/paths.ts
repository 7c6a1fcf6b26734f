// The paths between nodes: the list that a node gives of its own, and the problems of all.

import { listSome, SwarmError } from "../../../base/index.ts";
import type { NodePath } from "../../../docker/index.ts";
import { type Node, NodeState } from "../../../gen/skep/v1/objects.ts";
import {
  defaultDataPathPort,
  encryptionMissing,
  isBehindNat,
  isPrivateAddress,
  lostPeersOf,
  type NetworkFault,
  type NodeCaller,
  nodeName,
  outsideAddressesOf,
  overlayHostOf,
  readablePeersMax,
  settingOf,
} from "../../../model/index.ts";
import type { View } from "../../../store/index.ts";
import { compareNatural } from "../names.ts";
import type { ProblemKinds, ProblemReport, SwarmFacts } from "../problems/kind.ts";

/** Timeout for a node to list its paths. */
const withinMs = 3_000;
const namesMax = 5;
const allowFallback =
  "'skep swarm update --traffic-encryption auto' lets nodes that never had a tunnel send their traffic unencrypted";
const guide = "docs/reference/networking.md#workers-behind-nat";

export async function listPaths(view: View, calls: NodeCaller, node: Node): Promise<readonly NodePath[]> {
  const answer = await calls.call(node, { $case: "listPaths", value: {} }, { withinMs });
  if ("kind" in answer)
    throw new SwarmError("FailedPrecondition", `${nodeName(node)} did not report its network paths: ${answer.message}`);
  const byHost = Map.groupBy([...view.table("node").all()], overlayHostOf);
  const paths = answer.paths.flatMap(({ host, addr, isEncrypted, isLost, roundTripMs }): readonly NodePath[] => {
    const peer = byHost.get(host)?.find(isUp) ?? byHost.get(host)?.[0];
    const time = roundTripMs !== undefined && !isLost && { RoundTripMs: Math.round(roundTripMs * 10) / 10 };
    return peer
      ? [{ NodeID: peer.id, Node: nodeName(peer), Addr: addr, Encrypted: isEncrypted, Lost: isLost, ...time }]
      : [];
  });
  return paths.sort((a, b) => compareNatural(a.Node, b.Node));
}

export const pathKinds = {
  "traffic-readable": {
    about: "Two nodes that should use WireGuard send their traffic unencrypted.",
    find(node, swarm) {
      const peers = ownPeersOf(node, linksOf(swarm).readable, (each) => (blockerOf(each) ? 1 : 0));
      return peers.length > 0 ? readableFinding(node, peers, swarm.view) : undefined;
    },
  },
  "nodes-behind-nat": {
    about: "Two nodes that are both behind NAT cannot reach each other.",
    find(node, swarm) {
      const peers = ownPeersOf(node, linksOf(swarm).behindNat, () => 0);
      if (peers.length === 0) return undefined;
      const name = nodeName(node);
      const port = tunnelPortOf(swarm.view);
      return {
        severity: "failure",
        message: `${name} cannot reach ${namesOf(peers)}, and they are all behind NAT. New tasks are scheduled on other nodes if possible.`,
        remedies: [
          `forward ${port}/udp of ${outsideAddressesOf(node)[0]} to ${name}, in its router or its provider's firewall`,
          `keep services that talk to each other off one of these nodes; see ${guide}`,
        ],
      };
    },
  },
} satisfies ProblemKinds<Node>;

/** Whether the problem `nodes-behind-nat` covers this warning of the node: a lost path, or the sites behind that path. */
export function isLostBehindNat(node: Node, { lostPeer, isProxyBlocked }: NetworkFault, swarm: SwarmFacts): boolean {
  if (lostPeer === undefined && !isProxyBlocked) return false;
  return [...(linksOf(swarm).behindNat.get(node) ?? [])].some(
    (peer) => isProxyBlocked || overlayHostOf(peer) === lostPeer,
  );
}

/** The fixes for lost paths on which the swarm's traffic encryption forbids a fallback. */
export function encryptionRemedies(node: Node, swarm: SwarmFacts): readonly string[] {
  const mode = settingOf("traffic-encryption", swarm.view.cluster);
  const isPrivatePair = (peer: Node): boolean => [node, peer].map(overlayHostOf).every(isPrivateAddress);
  const lost = [...(linksOf(swarm).lost.get(node) ?? [])];
  const isStrict = (peer: Node): boolean =>
    [node, peer].some(({ id }) => settingOf("traffic-encryption", swarm.view.cluster, id) === "strict");
  // The mode `always` never sends unencrypted traffic, and `strict` only between two private addresses.
  const peers = lost.filter((peer) => mode === "always" || (isStrict(peer) && !isPrivatePair(peer)));
  if (peers.length === 0) return [];
  const blockers = [node, ...peers].filter(blockerOf);
  const named = blockers.slice(0, namesMax).flatMap((each) => blockerOf(each) ?? []);
  return [
    ...named.map(({ remedy }) => `${remedy}: the swarm's traffic encryption is '${mode}'`),
    ...(blockers.length > namesMax ? [`do the same on ${namesOf(blockers.slice(namesMax))}`] : []),
    ...(mode === "strict" ? [allowFallback] : []),
  ];
}

function readableFinding(node: Node, peers: readonly Node[], view: View): ProblemReport {
  const name = nodeName(node);
  const port = tunnelPortOf(view);
  const blocker = blockerOf(node);
  const cause = blocker?.cause ?? `WireGuard gets no response on ${port}/udp`;
  const isCut = (node.description?.overlay?.readable?.hosts.length ?? 0) >= readablePeersMax;
  const more = isCut ? ` More nodes may be affected, because each reports at most ${readablePeersMax}.` : "";
  const isException = view.cluster?.exceptions?.fallbackNodeIds.includes(node.id);
  const until = isException ? " They keep this fallback only until their tunnel first works." : "";
  return {
    severity: "warning",
    message: `Traffic between ${name} and ${namesOf(peers)} is not encrypted: ${cause}.${until}${more}`,
    remedies: [
      `${blocker ? `${blocker.remedy}, and ` : ""}open ${port}/udp between these nodes`,
      "'skep swarm update --traffic-encryption off' if you trust every network between the nodes",
    ],
  };
}

/** Why the node can have no tunnel. */
function blockerOf(node: Node): { readonly cause: string; readonly remedy: string } | undefined {
  const name = nodeName(node);
  const missing = encryptionMissing(node);
  const install = `install wireguard-tools on ${name}, with wireguard-go if its kernel lacks WireGuard`;
  return missing
    ? { cause: `${name} cannot encrypt: ${missing}`, remedy: `${install}, restart its daemon` }
    : undefined;
}

type Links = ReadonlyMap<Node, ReadonlySet<Node>>;

/**
 * The peers that this node's problem names. Each pair is reported once, on the node that is the likelier cause: the one
 * with the higher `rank`, then the one with more such links, then a worker rather than a manager.
 */
function ownPeersOf(node: Node, links: Links, rank: (node: Node) => number): readonly Node[] {
  const sizeOf = (each: Node): number => links.get(each)?.size ?? 0;
  const isCause = (peer: Node): boolean =>
    (rank(node) - rank(peer) || sizeOf(node) - sizeOf(peer) || peer.role - node.role || (node.id < peer.id ? 1 : -1)) >
    0;
  return [...(links.get(node) ?? [])].filter(isCause);
}

interface SwarmLinks {
  /** The pairs of nodes whose traffic is unencrypted. */
  readonly readable: Links;
  /** The pairs of nodes that cannot reach each other. */
  readonly lost: Links;
  /** The lost pairs in which both nodes are behind NAT. */
  readonly behindNat: Links;
}

/** The links by the store's version, because each node's scan asks for them. */
const cache = new WeakMap<View, SwarmLinks & { readonly version: number }>();

function linksOf({ view }: SwarmFacts): SwarmLinks {
  const known = cache.get(view);
  if (known?.version === view.version) return known;
  const nodes = [...view.table("node").all()].filter(isUp);
  const byHost = Map.groupBy(nodes, overlayHostOf);
  const linked = (hostsOf: (node: Node) => readonly string[], counts: (node: Node) => boolean): Links => {
    const links = new Map<Node, Set<Node>>();
    for (const node of nodes) {
      for (const peer of hostsOf(node).flatMap((host) => byHost.get(host) ?? [])) {
        if (!counts(node) || !counts(peer)) continue;
        links.getOrInsertComputed(node, () => new Set()).add(peer);
        links.getOrInsertComputed(peer, () => new Set()).add(node);
      }
    }
    return links;
  };
  const links = {
    version: view.version,
    readable: linked(
      ({ description }) => description?.overlay?.readable?.hosts ?? [],
      () => true,
    ),
    lost: linked(lostPeersOf, () => true),
    behindNat: linked(lostPeersOf, isBehindNat),
  };
  cache.set(view, links);
  return links;
}

function isUp({ status }: Node): boolean {
  return status?.state !== NodeState.DOWN;
}

function namesOf(nodes: readonly Node[]): string {
  return listSome(nodes.map(nodeName).sort(compareNatural), namesMax);
}

function tunnelPortOf({ cluster }: View): number {
  return (cluster?.dataPathPort || defaultDataPathPort) + 1;
}
