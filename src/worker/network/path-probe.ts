// Finds paths to other nodes that lose packets. Users would otherwise see only connections that hang. This node's
// balancer sends packets to other balancers, whose kernels answer without their daemons. So the probe needs no leader,
// and a daemon that restarts or is frozen raises no alarm.
//
// A peer is lost after three failed probes in a row, which try its networks in turn. A new path gets five probes. Two
// answers in a row bring a peer back. Peers that are Down are probed too, because their tasks may still serve.

import { type Clock, type Log, messageOf, sleep } from "../../base/index.ts";
import type { NetworkHead } from "../../gen/skep/v1/dispatcher.ts";
import { isEncrypted, lostPathWarning } from "../../model/index.ts";
import type { NetworkRows } from "./rows.ts";
import { defaultUdpPort } from "./tables.ts";
import { searchLargerMtu, searchMtus } from "./tunnel/mtu-search.ts";
import type { TunnelWay } from "./tunnel/probe-frame.ts";
import { vxlanBytes } from "./tunnel/tables.ts";
import type { Warnings } from "./warnings.ts";

/** Time between two rounds while all paths work, and otherwise. */
const idleMs = 5_000;
const busyMs = 1_000;
/** A working path is probed again in the first round after this time. */
const goodMs = 9_000;
/**
 * The number of equal results in a row that change the state of a path. Results are counted and not timed, so a slow
 * machine waits longer. A new path gets more, because the peer may still be setting up the network.
 */
const needed = { toFail: 3, toFailNew: 5, toRecover: 2 };
/** Failed probes, about 3 s each, before connections to an irreplaceable task on a Down node are reset. */
const giveUpProbes = 10;
/** The maximum number of paths in one round. If more peers are lost, they take longer than 30 s to show. */
const pathsMax = 256;
/** After this many rounds in which nothing could be sent, the results no longer count. */
const errorsMax = 10;
/** An MTU search starts after `streak` probes lost only their large packets. It takes about 50 sockets for each path. */
const search = { streak: 2, pathsMax: 4, againMs: 30_000 };
/** The time between two tests whether a tunnel path with a lowered MTU has widened. */
const widenMs = 60_000;

export interface PathProbeTarget {
  /** The address of another node's balancer. */
  readonly ip: string;
  readonly mtu: number;
  readonly vni: number;
  /** Asks for a lower bound of the round trip too. */
  readonly isTimed?: true;
  /** The large packets take this way, which bypasses the MTU of the peer's route. */
  readonly via?: TunnelWay;
}

/** A tunnel path whose MTU is below that of the tunnel's device. */
export interface NarrowPath {
  readonly mtu: number;
  readonly deviceMtu: number;
  readonly via: TunnelWay;
}

/** The packets that got an answer. */
export type Answered = "all" | "small" | "none";
/** Each round calls it, also without targets. */
export type SendProbes = (
  targets: readonly PathProbeTarget[],
  onRoundTrip?: OnRoundTrip,
) => Promise<readonly Answered[]>;
export type OnRoundTrip = (target: PathProbeTarget, ms: number, atLeastMs?: number) => void;

export interface PathHealth {
  /** Undefined: the path is new. */
  readonly state: Answered | undefined;
  /** The largest VXLAN packet that passes the tunnel, if the latest round has searched for it. */
  readonly tunnelMtu?: number;
  /** Set if the latest round has found that larger packets pass again. Infinity: all that fit the device. */
  readonly widenedMtu?: number;
  /** Of the latest probe, if it was answered. */
  readonly roundTripMs?: number | undefined;
}

export interface PathProbeModules {
  readonly sendProbes: SendProbes;
  /** The networks in which this node's balancer has an interface. */
  readonly networks: () => readonly NetworkRows[];
  /** The address by which the rows name this host. */
  readonly local: () => string;
  /** The names of the peers whose frames all go through the tunnel, by host. */
  readonly tunnelled?: () => ReadonlyMap<string, string>;
  readonly narrowPathTo?: (host: string) => NarrowPath | undefined;
  /** The rows got other unreachable peers, or a search has found an MTU. */
  readonly changed: () => void;
  readonly warnings: Pick<Warnings, "set">;
  readonly clock: Clock;
  readonly log: Log;
}

/** The way to one UDP port of one peer. All networks on that port share it. */
interface Path {
  readonly host: string;
  readonly udpPort: number;
  /** Set for a peer behind the tunnel. */
  readonly name: string | undefined;
  /** Whether the leader has lost the peer. That is already a problem, so the path gets no warning. */
  readonly isDown: boolean;
  /** The peer's balancer in each of those networks, the largest MTU first. */
  readonly targets: PathProbeTarget[];
}

interface Health extends PathHealth {
  /** The latest result, and how often it came in a row. */
  readonly latest: Answered;
  readonly streak: number;
  /** The target that last gave an answer. */
  readonly answeredBy: PathProbeTarget | undefined;
  readonly dueMs: number;
}

export class PathProbe {
  readonly #modules: PathProbeModules;
  /** By `keyOf`. */
  readonly #health = new Map<string, Health>();
  /** The keys of the paths whose peers were Down in the last round. */
  #down: ReadonlySet<string> = new Set();
  /** When each path was last searched for its MTU. */
  readonly #searchedMs = new Map<string, number>();
  /** When each narrow path is next tested for a larger MTU. */
  #widenAtMs = new Map<string, number>();
  #errors = 0;
  #lastError = "";

  constructor(modules: PathProbeModules) {
    this.#modules = modules;
  }

  healthOf(host: string, isEncrypted: boolean): PathHealth | undefined {
    const key = keyOf(host, isEncrypted);
    return this.#down.has(key) ? undefined : this.#health.get(key);
  }

  /** Runs until the signal is aborted. */
  async run(signal: AbortSignal): Promise<void> {
    const { networks, local, tunnelled, clock } = this.#modules;
    for (let isBusy = false; ;) {
      await sleep(clock, isBusy ? busyMs : idleMs, signal);
      const paths = pathsOf(networks(), local(), tunnelled?.());
      for (const key of this.#health.keys()) if (!paths.has(key)) this.#health.delete(key);
      this.#noteDown(paths);
      await this.#probe(this.#due(paths).slice(0, pathsMax));
      await this.#searchMtus(paths);
      await this.#widen(paths);
      signal.throwIfAborted();
      this.#report(paths);
      isBusy = this.#due(paths).some(([key]) => !this.#isGivenUp(key));
    }
  }

  /** A peer that went Down is probed now. A peer that is back starts as a new path. */
  #noteDown(paths: ReadonlyMap<string, Path>): void {
    const down = new Set([...paths].flatMap(([key, { isDown }]) => (isDown ? key : [])));
    for (const [key, health] of this.#health) {
      if (down.has(key) && !this.#down.has(key)) this.#health.set(key, { ...health, dueMs: 0 });
      if (!down.has(key) && this.#down.has(key)) this.#health.delete(key);
    }
    this.#down = down;
  }

  /** Whether the leader has lost the peer, and it has also ignored `giveUpProbes` probes in a row. */
  #isGivenUp(key: string): boolean {
    const health = this.#health.get(key);
    return this.#down.has(key) && health?.latest === "none" && health.streak >= giveUpProbes;
  }

  /** The paths that have waited longest come first. */
  #due(paths: ReadonlyMap<string, Path>): readonly (readonly [string, Path])[] {
    const nowMs = this.#modules.clock.monotonic();
    const dueMs = (key: string): number => this.#health.get(key)?.dueMs ?? 0;
    return [...paths].filter(([key]) => dueMs(key) <= nowMs).sort(([a], [b]) => dueMs(a) - dueMs(b));
  }

  async #probe(due: readonly (readonly [string, Path])[]): Promise<void> {
    const { sendProbes, clock, log } = this.#modules;
    const probes = due.map(([key, path]) => ({ key, target: nextTarget(path, this.#health.get(key)) }));
    try {
      const roundTrips = new Map<PathProbeTarget, number>();
      const answers = await sendProbes(
        probes.map(({ target }) => target),
        (target, ms) => roundTrips.set(target, ms),
      );
      for (const [at, { key, target }] of probes.entries()) {
        const health = nextHealth(this.#health.get(key), target, answers[at] ?? "none", clock.monotonic());
        this.#health.set(key, { ...health, roundTripMs: roundTrips.get(target) });
      }
      this.#errors = 0;
    } catch (error) {
      this.#lastError = messageOf(error);
      log.debug("cannot probe the paths to other nodes", { error: this.#lastError });
      this.#errors += 1;
      if (this.#errors >= errorsMax) this.#health.clear();
    }
  }

  async #searchMtus(paths: ReadonlyMap<string, Path>): Promise<void> {
    const { sendProbes, clock, changed } = this.#modules;
    const nowMs = clock.monotonic();
    for (const [key, atMs] of this.#searchedMs) if (nowMs >= atMs + search.againMs) this.#searchedMs.delete(key);
    const narrow = [...this.#health]
      .filter(([, { latest, streak }]) => latest === "small" && streak >= search.streak)
      // Only paths through the encrypted tunnel are searched.
      .filter(([key]) => key === keyOf(paths.get(key)?.host ?? "", true) && !this.#searchedMs.has(key))
      .slice(0, search.pathsMax);
    const targets = narrow.flatMap(([, { answeredBy }]) => answeredBy ?? []);
    // The next round reports probes that cannot be sent.
    const found = await searchMtus(targets, sendProbes).catch(() => undefined);
    for (const [key, health] of narrow) {
      this.#searchedMs.set(key, nowMs);
      const tunnelMtu = health.answeredBy && found?.get(health.answeredBy);
      if (tunnelMtu) this.#health.set(key, { ...health, tunnelMtu, streak: 0 });
    }
    if (found?.size) changed();
  }

  /** Tests one working path in each round, the one that has waited longest. */
  async #widen(paths: ReadonlyMap<string, Path>): Promise<void> {
    const { sendProbes, narrowPathTo, clock, changed } = this.#modules;
    const nowMs = clock.monotonic();
    const narrow = [...paths].flatMap(([key, { host, targets }]) => {
      const path = key === keyOf(host, true) && narrowPathTo?.(host);
      const atMs = this.#widenAtMs.get(key) ?? nowMs + widenMs;
      return path ? { ...path, key, atMs, target: targets[0], health: this.#health.get(key) } : [];
    });
    this.#widenAtMs = new Map(narrow.map(({ key, atMs }) => [key, atMs]));
    const [next] = narrow
      .filter(({ atMs, health }) => atMs <= nowMs && health?.latest === "all")
      .sort((a, b) => a.atMs - b.atMs);
    if (!next?.target || !next.health) return;
    const { key, target, health, via, deviceMtu } = next;
    this.#widenAtMs.set(key, nowMs + widenMs);
    const largest = { ...target, via, mtu: Math.min(target.mtu, deviceMtu - vxlanBytes) };
    const mtu = await searchLargerMtu(largest, next.mtu, sendProbes).catch(() => undefined);
    if (mtu === undefined) return;
    this.#health.set(key, { ...health, widenedMtu: mtu < deviceMtu ? mtu : Number.POSITIVE_INFINITY });
    changed();
  }

  #report(paths: ReadonlyMap<string, Path>): void {
    const { networks, warnings, changed } = this.#modules;
    const texts = this.#errors >= errorsMax ? [`cannot probe the paths to other nodes: ${this.#lastError}`] : [];
    const lost: Path[] = [];
    for (const [key, path] of paths) {
      const { host, targets } = path;
      const state = this.#health.get(key)?.state;
      if (state === "small" && !path.isDown) {
        texts.push(`large packets to ${host} are lost: the path does not support an overlay MTU of ${targets[0]?.mtu}`);
      } else if (state === "none") {
        lost.push(path);
      }
    }
    const causes = new Map(
      lost
        .filter(({ isDown }) => !isDown)
        .map(({ host, udpPort, name }) => [lostPathWarning(host, udpPort, name), { lostPeer: host }]),
    );
    warnings.set("path", [...texts, ...causes.keys()], causes);
    const givenUp = [...paths].flatMap(([key, path]) => (this.#isGivenUp(key) ? path : []));
    const hostsIn = ({ head }: NetworkRows, some: readonly Path[]): ReadonlySet<string> =>
      new Set(
        some.filter(({ udpPort, name }) => udpPort === udpPortOf(head, name !== undefined)).map(({ host }) => host),
      );
    if (
      networks().filter((network) => network.setUnreachable(hostsIn(network, lost), hostsIn(network, givenUp))).length >
      0
    )
      changed();
  }
}

function pathsOf(
  networks: readonly NetworkRows[],
  local: string,
  tunnelled?: ReadonlyMap<string, string>,
): ReadonlyMap<string, Path> {
  const paths = new Map<string, Path>();
  for (const { head, index } of networks.toSorted((a, b) => b.head.mtu - a.head.mtu || a.head.vni - b.head.vni)) {
    for (const { ip, host, presumedState } of [...index.balancers, ...index.presumedBalancers]) {
      if (host === local) continue;
      const name = tunnelled?.get(host);
      const key = keyOf(host, name !== undefined || isEncrypted(head));
      const udpPort = udpPortOf(head, name !== undefined);
      const path = paths.getOrInsertComputed(key, () => ({
        host,
        udpPort,
        name,
        isDown: presumedState !== undefined,
        targets: [],
      }));
      path.targets.push({ ip, mtu: head.mtu, vni: head.vni });
    }
  }
  return paths;
}

function keyOf(host: string, isInTunnel: boolean): string {
  return isInTunnel ? `${host} encrypted` : host;
}

/** Encrypted traffic uses the port after that of VXLAN. */
function udpPortOf(head: NetworkHead, isTunnelled: boolean): number {
  return (head.udpPort || defaultUdpPort) + Number(isTunnelled || isEncrypted(head));
}

/** After a loss it tries the other networks in turn, because a peer that lacks one network is still reachable. */
function nextTarget({ targets }: Path, health: Health | undefined): PathProbeTarget {
  const losses = health?.latest === "none" ? health.streak : 0;
  const answered = targets.find(({ ip, vni }) => ip === health?.answeredBy?.ip && vni === health.answeredBy.vni);
  // The target that answered last gets a second chance after one loss, and confirms a lost peer's return.
  const isRecovering = health?.state === "none" && losses === 0;
  return (((losses === 1 || isRecovering) && answered) || targets[losses % targets.length]) as PathProbeTarget;
}

function nextHealth(before: Health | undefined, target: PathProbeTarget, latest: Answered, nowMs: number): Health {
  const streak = latest === before?.latest ? before.streak + 1 : 1;
  const [toFail, toRecover] = before?.state ? [needed.toFail, needed.toRecover] : [needed.toFailNew, 1];
  const state = streak >= (latest === "all" ? toRecover : toFail) ? latest : before?.state;
  const answeredBy = latest === "none" ? before?.answeredBy : target;
  return { state, latest, streak, answeredBy, dueMs: state === "all" && latest === "all" ? nowMs + goodMs : nowMs };
}
