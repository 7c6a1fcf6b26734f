// The state machine of the paths to all peers. A step advances each session (watch.ts) and each pair (pair.ts), and
// derives the plan for the kernel (plan.ts). Pure: paths.ts makes the observations and carries out the effects.
//
// A *link* is all that this node knows of one peer. Its *watch* follows their WireGuard session, and its *pair* says
// whether their traffic uses the tunnel. For example, a peer with two addresses joins:
//
// 1. `nextLinks` creates a link, whose pair is `new`. The session tries the peer's best address.
// 2. No handshake comes, so `nextWatch` returns a *retry* at the second address.
// 3. The handshake succeeds there, and `nextLink` makes the pair `encrypted`.
// 4. The session is now a *detour*, since the peer has a better address. scout.ts keeps testing that one.

import { isPrivateAddress } from "../../../model/index.ts";
import type { PathHealth } from "../path-probe.ts";
import { defaultUdpPort } from "../tables.ts";
import type { Retry, Session } from "./commands.ts";
import { enforcedModeOf, fixedStateOf, mayShareNetwork, nextPair, type SavedPair, type SavedPairs } from "./pair.ts";
import { betterThan, candidatesOf, hostOfEndpoint, type Peer } from "./peers.ts";
import { isSamePlan, type Link, planOf } from "./plan.ts";
import type { Detour } from "./scout.ts";
import { type PathPlan, plainPaths } from "./wanted.ts";
import { handshakeMs, hasHadTime, isSilent, needsReset, newWatch, turned, type Watch, withSession } from "./watch.ts";

/** By this time after a handshake, a peer that sent unencrypted frames uses the tunnel too. */
const sealMs = 60_000;
/** Time between two reads of the sessions: while a handshake is awaited, while a peer is silent, and otherwise. */
const pollMs = { eager: 500, busy: 2_000, idle: 10_000 };
/** An unused tunnel that cannot be set up is tried again after this time. Without a fallback, traffic waits for it. */
const pauseMs = { usual: 300_000, enforced: 30_000 };
/** Known-good addresses that a node remembers per peer. */
const workedMax = 4;
/** Absent peers that a node remembers as having had an encrypted path. */
const absentMax = 1_000;

export interface PathsState {
  /** This node's own row. It is kept while a large network is sent in parts. */
  readonly own: Peer | undefined;
  readonly links: readonly Link[];
  /** The part that is saved for the next boot. It includes absent peers. */
  readonly pairs: SavedPairs;
  /** The same object until its content changes. */
  readonly plan: PathPlan;
  readonly udpPort: number;
  /** Set while this node acts as if it could not encrypt. */
  readonly pausedUntilMs?: number | undefined;
  /** The mode that forbids a fallback, and when this process first saw it. */
  readonly enforced?: { readonly mode: string; readonly sinceMs: number } | undefined;
  /** The time until the next read of the sessions. */
  readonly pollMs: number;
}

export interface Observations {
  readonly nowMs: number;
  readonly nodeId: string | undefined;
  readonly dataPathAddr: string;
  /** Undefined: this node cannot encrypt. */
  readonly publicKey: string | undefined;
  /** The nodes in this node's networks, including itself. Undefined: it has no network. */
  readonly nodes: readonly Peer[] | undefined;
  readonly udpPort: number;
  /** By public key. Undefined: they were not read for this step. */
  readonly sessions: ReadonlyMap<string, Session> | undefined;
  /** Whether the kernel refuses to set up the tunnel. */
  readonly isRefused: boolean;
  readonly healthOf: (host: string, isEncrypted: boolean) => PathHealth | undefined;
  /** The addresses at which this node has reached a manager. */
  readonly managerHosts: ((nodeId: string) => readonly string[]) | undefined;
}

export interface Step {
  readonly state: PathsState;
  /** Only a step with `sessions` has any. */
  readonly retries: readonly Retry[];
  /** Likewise, only a step with `sessions` has any. */
  readonly detours: readonly Detour[];
  /** Whether a session has vanished from the kernel. */
  readonly isAltered: boolean;
  /** The links that this step has encrypted, and those whose MTU it has lowered or raised. */
  readonly encrypted: readonly Link[];
  readonly narrowed: readonly Link[];
  readonly widened: readonly Link[];
}

export function initialState(pairs: SavedPairs): PathsState {
  return { own: undefined, links: [], pairs, plan: plainPaths, udpPort: defaultUdpPort, pollMs: pollMs.idle };
}

export function step(before: PathsState, seen: Observations): Step {
  const { nowMs, udpPort, sessions, nodes = [] } = seen;
  const mode = enforcedModeOf(nodes);
  const enforced = mode && enforcementOf(mode, before, nowMs);
  const pausedUntilMs = nextPause(before, seen);
  // While a large network arrives in parts, this node's row may be missing from them.
  const keptRow = seen.nodes && before.own;
  const row = ownRowOf(seen) ?? keptRow;
  const own = row && { ...row, key: pausedUntilMs === undefined ? seen.publicKey : undefined };
  // Right after encryption becomes mandatory, running unencrypted traffic gets time to move into the tunnel.
  const isSwitching = enforced !== undefined && nowMs < enforced.sinceMs + handshakeMs;
  const { links, retries } = own ? nextLinks(before, { ...seen, own, isSwitching }) : { links: [], retries: [] };
  const plan = own ? planOf(own, links, nowMs) : planWithoutOwnRow(nodes, seen.dataPathAddr);
  const hasLostSession = ({ peer, watch }: Link) => watch?.session && sessions && !sessions.has(peer.key ?? "");
  const saved = ({ peer }: Link): SavedPair | undefined => savedPairOf(before, peer);
  const mtuOf = (pair: SavedPair | undefined): number => pair?.mtu ?? Number.POSITIVE_INFINITY;
  return {
    state: {
      own,
      links,
      udpPort,
      pausedUntilMs,
      enforced,
      pairs: own ? pairsToSave(before.pairs, links) : before.pairs,
      plan: isSamePlan(plan, before.plan) ? before.plan : plan,
      pollMs: pollMsOf(links, seen),
    },
    retries,
    detours: own && sessions ? detoursOf(own, links, seen) : [],
    isAltered: before.links.some(hasLostSession),
    encrypted: links.filter((link) => link.pair.state === "encrypted" && saved(link)?.state !== "encrypted"),
    narrowed: links.filter((link) => mtuOf(link.pair) < mtuOf(saved(link))),
    widened: links.filter((link) => mtuOf(link.pair) > mtuOf(saved(link))),
  };
}

/** Takes the sessions right after the retries. A packet that came before a retry says nothing about the new address. */
export function afterRetries(
  state: PathsState,
  retries: readonly Retry[],
  sessions: ReadonlyMap<string, Session>,
): PathsState {
  const retried = new Map(retries.map(({ key }) => [key, sessions.get(key)]));
  const links = state.links.map((link) => {
    const session = retried.get(link.peer.key ?? "");
    return link.watch && session ? { ...link, watch: { ...link.watch, session } } : link;
  });
  return { ...state, links };
}

/** Keeps the time at which the mode was first seen. */
function enforcementOf(mode: string, { enforced }: PathsState, nowMs: number): PathsState["enforced"] {
  return mode === enforced?.mode ? enforced : { mode, sinceMs: nowMs };
}

/** When the node tries again to set up a tunnel that the kernel has refused. Undefined: it does not pause. */
function nextPause({ links, pausedUntilMs, enforced }: PathsState, seen: Observations): number | undefined {
  const isInUse = ({ peer, pair }: Link): boolean => pair.state === "encrypted" || peer.hasEncryptedNetwork;
  if (seen.sessions && seen.isRefused && !links.some(isInUse))
    return seen.nowMs + (enforced ? pauseMs.enforced : pauseMs.usual);
  return pausedUntilMs !== undefined && seen.nowMs < pausedUntilMs ? pausedUntilMs : undefined;
}

function ownRowOf({ nodes = [], nodeId, dataPathAddr }: Observations): Peer | undefined {
  return (
    nodes.find(({ facts }) => facts && facts.nodeId === nodeId) ??
    nodes.find(({ host, facts }) => !facts && host === dataPathAddr)
  );
}

/** Without its own row, the node cannot use the tunnel. So it blocks each host that must not get unencrypted frames. */
function planWithoutOwnRow(nodes: readonly Peer[], ownHost: string): PathPlan {
  const mode = enforcedModeOf(nodes);
  const hosts = nodes.map(({ host }) => host);
  // `strict` still allows unencrypted traffic between two private addresses. Without a mode, all hosts may get it.
  const plain = mode === "strict" && isPrivateAddress(ownHost) ? hosts.filter(isPrivateAddress) : [];
  if (mode === undefined || plain.length === hosts.length) return plainPaths;
  const destinations = new Map(plain.map((host) => [host, host]));
  return { ...plainPaths, destinations, blocked: new Set(hosts.filter((host) => !destinations.has(host))) };
}

interface Context extends Observations {
  readonly own: Peer;
  readonly isSwitching: boolean;
}

function nextLinks(before: PathsState, context: Context): { links: readonly Link[]; retries: readonly Retry[] } {
  const { own, nodes = [], nowMs } = context;
  const watches = new Map(before.links.flatMap(({ peer, watch }) => (watch ? [[peer.key, watch]] : [])));
  const keys = new Set([own.key]);
  const links: Link[] = [];
  const retries: Retry[] = [];
  for (const peer of nodes.filter(({ host }) => host !== own.host)) {
    const saved = savedPairOf(before, peer);
    const sharesEncryptedNetwork = peer.hasEncryptedNetwork && own.hasEncryptedNetwork;
    // `fixedStateOf` has a result if the addresses and the settings alone show that the pair stays unencrypted.
    const needsTunnel = sharesEncryptedNetwork || !fixedStateOf(own, peer);
    // WireGuard has one session for each key.
    const { key } = peer;
    const canHaveSession = own.key && key && !keys.has(key);
    if (!needsTunnel || !canHaveSession) {
      links.push(nextLink(peer, saved, undefined, context));
      continue;
    }
    keys.add(key);
    const { watch, retry } = nextWatch(peer, saved, watches.get(key) ?? newWatch(nowMs), context);
    links.push(nextLink(peer, saved, watch, context));
    if (retry) retries.push(retry);
  }
  return { links, retries };
}

/** Reads the peer's session, and turns to its next address if it is silent. */
function nextWatch(
  peer: Peer,
  pair: SavedPair | undefined,
  before: Watch,
  context: Context,
): { readonly watch: Watch; readonly retry?: Retry } {
  const { sessions, nowMs } = context;
  if (!sessions) return { watch: before };
  const { key = "", isUp } = peer;
  const session = sessions.get(key);
  const read = withSession(before, session, isUp, nowMs);
  if (!session) return { watch: read };
  const isTimeToTurn = nowMs >= read.turnAtMs && isSilent(read, isLost(peer, context), nowMs);
  if (!isTimeToTurn) return { watch: read };
  const watch = turned(read, nowMs);
  const candidates = endpointsOf(peer, pair, context);
  const endpoint = candidates[watch.turns % candidates.length] ?? session.endpoint;
  const isReset = needsReset(watch, nowMs);
  if (!isReset && endpoint === session.endpoint) return { watch };
  return { watch, retry: { key, endpoint, isReset, allowed: session.allowed } };
}

function nextLink(peer: Peer, before: SavedPair | undefined, watch: Watch | undefined, context: Context): Link {
  const { own, nowMs, healthOf, isSwitching } = context;
  const heard = watch?.heard;
  const plain = healthOf(peer.host, false)?.state;
  const next = nextPair(before, own, peer, {
    handshakeAt: heard && hostOfEndpoint(heard),
    plainPath: plain && (plain === "none" ? "lost" : "answers"),
    isOverdue: before?.state === "new" && watch !== undefined && isOverdue(peer, before, watch, context),
    isSwitching,
  });
  const worked = [...new Set([...(heard ? [heard] : []), ...(before?.worked ?? [])])].slice(0, workedMax);
  const { tunnelMtu = Number.POSITIVE_INFINITY, widenedMtu } = healthOf(peer.host, true) ?? {};
  const mtu = widenedMtu ?? Math.min(before?.mtu ?? tunnelMtu, tunnelMtu);
  const pair = { ...next, worked, mtu: Number.isFinite(mtu) ? mtu : undefined };
  // The peer may switch to the tunnel later than this node, so its unencrypted frames are accepted until `sealAtMs`.
  const wasUnencrypted = before?.state === "plain" || before?.state === "private";
  const isChangingOver = wasUnencrypted && pair.state === "encrypted";
  return {
    peer,
    pair,
    watch: watch && isChangingOver ? { ...watch, sealAtMs: nowMs + sealMs } : watch,
    endpoint: watch && endpointsOf(peer, pair, context)[0],
  };
}

/** Whether the session has had its time at each of the peer's addresses. */
function isOverdue(peer: Peer, pair: SavedPair, watch: Watch, context: Context): boolean {
  if (!peer.isUp || !hasHadTime(watch, context.nowMs)) return false;
  return watch.turns - watch.tried.turns >= endpointsOf(peer, pair, context).length;
}

function endpointsOf(peer: Peer, pair: SavedPair | undefined, context: Context): readonly string[] {
  const { own, healthOf } = context;
  const port = context.udpPort + 1;
  // Two nodes that use their private network must not move to the internet.
  const isPlainHere = pair?.state === "plain" && healthOf(peer.host, false)?.state !== "none";
  const worksLocally = isPlainHere && mayShareNetwork(own, peer);
  if (pair?.state === "private" || worksLocally) return [`${peer.host}:${port}`];
  return candidatesOf(own, withDialled(peer, context), port, pair?.worked ?? []);
}

/** Adds the addresses at which this node has reached the peer as a manager. */
function withDialled(peer: Peer, { managerHosts }: Observations): Peer {
  const dialled = (peer.facts && managerHosts?.(peer.facts.nodeId)) ?? [];
  return { ...peer, facts: peer.facts && { ...peer.facts, outsideAddrs: [...peer.facts.outsideAddrs, ...dialled] } };
}

/** The working sessions that use a worse address than their peer has. */
function detoursOf(own: Peer, links: readonly Link[], seen: Observations): readonly Detour[] {
  return links.flatMap(({ peer, pair, watch }) => {
    if (pair.state !== "encrypted" || !peer.key || !watch?.session) return [];
    if (isSilent(watch, isLost(peer, seen), seen.nowMs)) return [];
    const better = betterThan(watch.session.endpoint, own, withDialled(peer, seen), seen.udpPort + 1);
    return better.length > 0 ? { key: peer.key, name: peer.facts?.name, better } : [];
  });
}

function pollMsOf(links: readonly Link[], seen: Observations): number {
  const silent = links.flatMap(({ peer, watch }) =>
    peer.isUp && watch && isSilent(watch, isLost(peer, seen), seen.nowMs) ? watch : [],
  );
  if (silent.some(({ tried }) => seen.nowMs < tried.sinceMs + handshakeMs)) return pollMs.eager;
  return silent.length > 0 ? pollMs.busy : pollMs.idle;
}

function isLost({ host }: Peer, { healthOf }: Observations): boolean {
  return healthOf(host, true)?.state === "none";
}

function pairsToSave(before: SavedPairs, links: readonly Link[]): SavedPairs {
  const present = Object.fromEntries(links.map(({ peer, pair }) => [idOf(peer), pair]));
  const absent = Object.entries(before).filter(([id, { state }]) => state === "encrypted" && !(id in present));
  return { ...Object.fromEntries(absent.slice(-absentMax)), ...present };
}

function savedPairOf({ pairs }: PathsState, peer: Peer): SavedPair | undefined {
  return pairs[idOf(peer)] ?? pairs[peer.host];
}

function idOf({ host, facts }: Peer): string {
  return facts?.nodeId ?? host;
}
