// What this manager knows of the others when nobody leads: which ones answer, and how long there has been no leader.

import type { Clock, Metrics } from "../../base/index.ts";
import type { Quorum, QuorumManager } from "../../model/index.ts";
import type { RaftStatus } from "../../raft/index.ts";
import type { Store } from "../../store/index.ts";
import type { Directory } from "./directory.ts";
import type { PeerActivity } from "./peer-activity.ts";

export interface QuorumModules {
  readonly raftId: number;
  readonly store: Store;
  readonly directory: Directory;
  readonly peerActivity: PeerActivity;
  readonly clock: Clock;
  readonly metrics: Metrics;
  readonly status: () => RaftStatus;
}

/**
 * Without a leader, members send messages only once per election timeout (1–2 s). So silence counts only after this
 * longer time.
 */
const silenceTimeoutMs = 4_000;

export class QuorumWatch {
  readonly #modules: QuorumModules;
  /** Undefined while there is a leader. */
  #noLeaderSinceMs: number | undefined;

  constructor(modules: QuorumModules) {
    this.#modules = modules;
    this.#noLeaderSinceMs = modules.clock.monotonic();
  }

  start(): void {
    const { metrics, status } = this.#modules;
    this.leaderChanged();
    registerMetrics(metrics, () => ({ leads: status().role === "leader", managers: this.now().managers }));
  }

  stop(): void {
    registerMetrics(this.#modules.metrics, stopped);
  }

  leaderChanged(): void {
    if (this.#modules.status().leader !== undefined) this.#noLeaderSinceMs = undefined;
    else this.#noLeaderSinceMs ??= this.#modules.clock.monotonic();
  }

  now(): Quorum {
    this.leaderChanged();
    const sinceMs = this.#noLeaderSinceMs;
    const hasLeader = sinceMs === undefined;
    const noLeaderForMs = hasLeader ? 0 : this.#modules.clock.monotonic() - sinceMs;
    return { hasLeader, noLeaderForMs, managers: this.#managers(hasLeader) };
  }

  /** Lists the managers. Followers exchange no messages, so a member is reachable unless it is known to be gone. */
  #managers(hasLeader: boolean): readonly QuorumManager[] {
    const { directory, peerActivity, store, raftId: self } = this.#modules;
    const isLeader = this.#modules.status().role === "leader";
    return directory.all().map(({ raftId, nodeId, addr }) => {
      const hostname = store.table("node").get(nodeId)?.description?.hostname ?? "";
      const isSilent =
        !peerActivity.wasActiveWithin(raftId, silenceTimeoutMs) && !peerActivity.startedWithin(silenceTimeoutMs);
      const isGone = peerActivity.isDisconnected(raftId) || isSilent;
      const isUnreachable = raftId !== self && isGone && (isLeader || !hasLeader);
      const refusal = hasLeader ? undefined : peerActivity.refusalWithin(raftId, silenceTimeoutMs);
      const known = { nodeId, hostname, addr, reachable: !isUnreachable, ...(refusal && { refusal }) };
      return isUnreachable ? { ...known, unreachableSince: peerActivity.lastWallMs(raftId) } : known;
    });
  }
}

const stopped = () => ({ leads: false, managers: [] });

function registerMetrics(metrics: Metrics, read: () => { readonly leads: boolean } & Pick<Quorum, "managers">): void {
  // @metric The sum of all managers is 1, except during a change of leader.
  metrics.collected("skep_manager_leads", "1 while this manager leads the swarm.", () => [
    { labels: {}, value: Number(read().leads) },
  ]);
  // @metric {state} The state is `reachable` or `unreachable`. Alert when one more failure would lose the quorum.
  metrics.collected("skep_managers", "Managers as seen by this manager.", () => {
    const { managers } = read();
    const reachable = managers.filter((manager) => manager.reachable).length;
    return [
      { labels: { state: "reachable" }, value: reachable },
      { labels: { state: "unreachable" }, value: managers.length - reachable },
    ];
  });
}
