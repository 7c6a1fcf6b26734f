// Decides whether this node sends its frames to one peer through the tunnel. Each end decides for itself. Pure.
//
// A *pair* is this node and that peer, in one of four states:
//
// - `new`: not decided yet.
// - `encrypted`: frames go through the WireGuard tunnel.
// - `private`: frames are unencrypted, and stay in a private network.
// - `plain`: frames are unencrypted, and may leave it.
//
//   new ────────► encrypted    a handshake; nothing but a user's change leads back
//    ├──────────► private      a handshake at the peer's private address
//    └► plain ──► encrypted    no handshake in time, and later a handshake
//         └─────► private      plain frames reach the peer's private address
//
// The swarm's encryption setting can forbid the fallback. Under `always`, no pair becomes plain, and under `strict` no
// pair with a public address. One that was unencrypted before returns to `new` unless a handshake follows soon.

import { isInnerAddress, isPrivateAddress } from "../../../model/index.ts";
import type { Peer } from "./peers.ts";

export interface Pair {
  /** The frames of a `new` pair wait for the tunnel. */
  readonly state: "new" | "plain" | "private" | "encrypted";
  /** The addresses of both nodes at the time of the decision. */
  readonly addresses: string;
  /** Set if only the setting `always` keeps the pair encrypted. */
  readonly isForced?: true;
}

export interface SavedPair extends Pair {
  /** The addresses with port at which the tunnel has reached the peer, the latest first. */
  readonly worked: readonly string[];
  /** The largest packet that the tunnel carries to the peer. Absent: no size is known to fail. */
  readonly mtu?: number | undefined;
}

/** The pairs by the peer's node id, or by its host while the rows have no id. */
export type SavedPairs = Readonly<Record<string, SavedPair>>;

export interface PairEvidence {
  /** The address at which the tunnel has had a handshake with the peer. */
  readonly handshakeAt: string | undefined;
  /** What became of the path probes in plain frames. */
  readonly plainPath: "answers" | "lost" | undefined;
  /** Whether the peer has been up for long enough to have a handshake at each of its addresses. */
  readonly isOverdue: boolean;
  /** Whether `always` or `strict` has just been set. Running traffic then gets time to move into the tunnel without loss. */
  readonly isSwitching: boolean;
}

export function nextPair(before: Pair | undefined, own: Peer, peer: Peer, evidence: PairEvidence): Pair {
  const addresses = [own, peer].flatMap(({ host, facts }) => [host, ...(facts?.outsideAddrs ?? [])]).join(" ");
  const fixed = fixedStateOf(own, peer);
  if (fixed) return { state: fixed, addresses };
  const isLocal = mayShareNetwork(own, peer);
  const allowsPrivate = mayBePrivate(own, peer);
  const hasSameAddresses = addresses === before?.addresses;
  let state = before?.state ?? "new";
  if (before?.state === "encrypted") {
    // It stays encrypted, unless only `always` had forced it, and the user has turned that off.
    if (!before.isForced || !allowsPrivate) return before;
    state = "plain";
  }
  if (state === "private") {
    // After a change of address or of the setting, the pair is decided again.
    if (allowsPrivate && hasSameAddresses) return { state, addresses };
    state = isLocal ? "plain" : "new";
  }
  // A response to an unencrypted probe proves the private network. Until the probe has a result, the pair waits.
  if (state === "plain" && allowsPrivate && evidence.plainPath !== "lost")
    return { state: evidence.plainPath === "answers" ? "private" : state, addresses };
  if (evidence.handshakeAt !== undefined) {
    // The peer answered at its own private address, so the two share a private network.
    const isNear = isLocal && evidence.handshakeAt === peer.host;
    if (isNear && allowsPrivate) return { state: "private", addresses };
    return { state: "encrypted", addresses, ...(isNear && { isForced: true }) };
  }
  // There is no handshake, and the setting forbids a fallback. Only traffic that ran before the setting changed keeps
  // its path for a while, if a tunnel is possible. Any other frames wait for the tunnel.
  if (mustEncrypt(own, peer)) {
    // A pair that has moved to other addresses has no running traffic there.
    const isRunning = evidence.isSwitching && hasSameAddresses;
    const maySwitch = isRunning && own.key && peer.key && peer.isUp;
    return { state: maySwitch ? state : "new", addresses };
  }
  // A new pair falls back to unencrypted frames once its time is up, or at once if a node has no WireGuard key.
  const expectsNoHandshake = evidence.isOverdue || !own.key || !peer.key;
  const fallsBack = state === "new" && expectsNoHandshake && mayBePlain(own, peer);
  return { state: fallsBack ? "plain" : state, addresses };
}

/** This node's host at the time of the decision. */
export function ownHostOf({ addresses }: Pair): string | undefined {
  return addresses.split(" ")[0];
}

/** The state of a pair that needs no tunnel to decide. */
export function fixedStateOf(own: Peer, peer: Peer): "plain" | "private" | undefined {
  if (mustEncrypt(own, peer)) return undefined;
  // Without `facts`, a node's address inside the tunnel is not known yet.
  if (!own.facts || !peer.facts) return "plain";
  const { encryption } = own.facts;
  const isPublic = ({ host }: Peer): boolean => !isPrivateAddress(host) && !isInnerAddress(host);
  if (!mayShareNetwork(own, peer)) {
    const areBothPublic = isPublic(own) && isPublic(peer);
    // Even with encryption off, a node without a public address may be reachable only through the tunnel.
    return encryption === "off" && areBothPublic ? "plain" : undefined;
  }
  // An exposed node uses a public address or NAT, so only a handshake can show that the two share a private network.
  const isEitherExposed = own.facts.isExposed || peer.facts.isExposed;
  return isEitherExposed ? undefined : "private";
}

/** Whether the user should know that the pair's frames are plain. */
export function isReadable({ state }: Pair, own: Peer, peer: Peer): boolean {
  const encryption = own.facts?.encryption ?? "off";
  if (state !== "plain" || encryption === "off" || !peer.isUp) return false;
  return encryption === "always" || !mayShareNetwork(own, peer);
}

export function isTunnelled({ state }: Pair): boolean {
  return state === "new" || state === "encrypted";
}

/** The mode that forbids a fallback, if the row of one of these nodes has it. Rows change one at a time. */
export function enforcedModeOf(nodes: readonly Peer[]): "always" | "strict" | undefined {
  return (["always", "strict"] as const).find((mode) => nodes.some(({ facts }) => facts?.encryption === mode));
}

function mustEncrypt(own: Peer, peer: Peer): boolean {
  const mode = enforcedModeOf([own, peer]);
  return mode === "always" || (mode === "strict" && !mayShareNetwork(own, peer));
}

export function mayBePrivate(own: Peer, peer: Peer): boolean {
  return mayShareNetwork(own, peer) && !mustEncrypt(own, peer);
}

export function mayShareNetwork(own: Peer, peer: Peer): boolean {
  return isPrivateAddress(own.host) && isPrivateAddress(peer.host);
}

/** Plain frames pass no NAT, and reach no inner address, which a node has only inside the tunnel. */
function mayBePlain(own: Peer, peer: Peer): boolean {
  if (mayShareNetwork(own, peer)) return true;
  const isBehindNat = ({ host, facts }: Peer): boolean => isPrivateAddress(host) && Boolean(facts?.outsideAddrs.length);
  const isHidden = (node: Peer): boolean => isInnerAddress(node.host) || isBehindNat(node);
  return !isHidden(own) && !isHidden(peer);
}
