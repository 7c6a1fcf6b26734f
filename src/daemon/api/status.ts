// The data of `skep system status`: the swarm as this manager sees it, and this node.

import { type SwarmNodeState as LocalState, quorumAdvice } from "../../api/index.ts";
import { type Clock, messageOf } from "../../base/index.ts";
import type { SystemStatus } from "../../docker/index.ts";
import type { Engine } from "../../engine/index.ts";
import { NodeState } from "../../gen/skep/v1/objects.ts";
import type { Manager } from "../../manager/index.ts";
import {
  adminSockets,
  failuresIn,
  migrationWarnings,
  summarizeData,
  summarizeTasks,
} from "../../manager/insight/index.ts";
import { pinned, type View } from "../../store/index.ts";
import type { Member } from "../member.ts";
import { tooOldNodesIn } from "../too-old.ts";
import { leftoverWarnings, noSessionText, withoutManagers } from "./warnings.ts";

/** How long the engine may take to answer. */
const engineTimeoutMs = 1_000;
/**
 * Extra wait for the engine under a long `--dispatcher-heartbeat`.
 * Clients take a daemon that is silent for much longer as frozen.
 */
const apiSlackMaxMs = 10_000;

export interface StatusModules {
  readonly name: string;
  readonly version: string;
  readonly engine: Engine;
  readonly engineAddress: string;
  readonly clock: Clock;
  readonly state: () => LocalState;
  readonly member: () => Member | undefined;
}

export async function systemStatus(modules: StatusModules): Promise<SystemStatus> {
  const [engine, workerWarnings] = await Promise.all([engineStatus(modules), containerWarnings(modules)]);
  const member = modules.member();
  const manager = member?.manager;
  // Undefined on a worker, and on a manager that has not caught up with the swarm's state yet.
  const store = manager?.caughtUpStore;
  // Counting yields to other work every few milliseconds (`turns`), so it reads a frozen view of the store.
  using view = store && pinned(store);
  const counted = view?.cluster && (await store?.turns.finish(countsOf(view, modules.clock.now())));
  const { data, Tasks } = counted ?? {};
  const AdminSockets = view ? adminSockets(view) : [];
  return {
    ...(manager && view && Tasks && { Swarm: swarmSummary(view, manager), Tasks }),
    ...(data && { Data: data.summary }),
    ...(AdminSockets.length > 0 && { AdminSockets }),
    ...(member && !manager && { Member: memberStatus(member) }),
    Node: {
      ...(member && { NodeID: member.membership.nodeId }),
      Hostname: modules.name,
      Version: modules.version,
      IsManager: manager !== undefined,
      IsWorker: member !== undefined,
      ...(member && { IsConnected: member.isConnected }),
      State: modules.state().local,
      Engine: { Address: modules.engineAddress, ...engine },
      ...(member && { CertificateExpiry: new Date(member.identity.notAfterMs).toISOString() }),
      ...(member && member.networkWarnings.length > 0 && { NetworkWarnings: member.networkWarnings }),
    },
    Warnings: [
      ...warnings(modules, engine.Error),
      ...(view ? migrationWarnings(view, member?.membership.nodeId) : []),
      ...(member?.tooOldManagers
        ? [`This node does not forward requests to the leader: ${member.tooOldManagers}.`]
        : []),
      ...(view ? tooOldNodesIn(view) : []),
      ...workerWarnings,
      ...(data?.warnings ?? []),
    ],
  };
}

function* countsOf(view: View, nowMs: number) {
  const data = yield* summarizeData(view);
  const failures = yield* failuresIn(view, nowMs);
  return { data, Tasks: summarizeTasks(view.table("task").all(), failures, [...view.table("node").all()]) };
}

function memberStatus({ membership, knownManagers }: Member): NonNullable<SystemStatus["Member"]> {
  const { managers, leader } = knownManagers;
  return {
    ClusterID: membership.clusterId,
    Managers: [...managers].sort(),
    ...(leader !== undefined && { Leader: leader }),
  };
}

/** The extra time that engine calls get under a long heartbeat period, capped because an API client is waiting. */
export function apiSlackMs({ slackMs }: Engine): number {
  return Math.min(apiSlackMaxMs, slackMs);
}

function engineDeadline(engine: Engine): AbortSignal {
  return AbortSignal.timeout(engineTimeoutMs + Math.ceil(apiSlackMs(engine)));
}

async function engineStatus({ engine, clock }: StatusModules): Promise<{
  readonly Version?: string;
  readonly AnswerMs?: number;
  readonly Error?: string;
}> {
  const startedMs = clock.monotonic();
  try {
    const { version } = await engine.info(engineDeadline(engine));
    return { Version: version, AnswerMs: Math.round(clock.monotonic() - startedMs) };
  } catch (error) {
    return { Error: messageOf(error) };
  }
}

/** The swarm according to this manager, whichever manager leads. */
function swarmSummary(view: View, manager: Manager): NonNullable<SystemStatus["Swarm"]> {
  const nodes = [...view.table("node").all()];
  const { managers } = manager.quorum();
  const { leader: leaderRaftId, term, lastIndex, applied, snapshotIndex } = manager.raftStatus;
  const leader = leaderRaftId === undefined ? undefined : manager.nodeIdOf(leaderRaftId);
  return {
    ID: view.cluster?.id ?? "",
    Nodes: {
      Total: nodes.length,
      Down: nodes.filter((node) => node.status?.state === NodeState.DOWN).length,
    },
    Managers: {
      Total: managers.length,
      Reachable: managers.filter(({ reachable }) => reachable).length,
      Unreachable: managers.flatMap(({ reachable, nodeId, addr, unreachableSince: since }) =>
        reachable
          ? []
          : [
              {
                NodeID: nodeId,
                Hostname: hostname(view, nodeId),
                Addr: addr,
                ...(since !== undefined && { Since: new Date(since).toISOString() }),
              },
            ],
      ),
    },
    ...(leader !== undefined && { Leader: { NodeID: leader, Hostname: hostname(view, leader) } }),
    Raft: { Term: term, LastIndex: lastIndex, AppliedIndex: applied, SnapshotIndex: snapshotIndex },
  };
}

function hostname(view: View, nodeId: string): string {
  return view.table("node").get(nodeId)?.description?.hostname ?? "";
}

function warnings({ state, member, engineAddress }: StatusModules, engineError: string | undefined): readonly string[] {
  const local = state();
  const quorum = member()?.manager?.quorum();
  return [
    ...(quorum !== undefined && !quorum.hasLeader
      ? [
          `The swarm has had no leader for ${Math.floor(quorum.noLeaderForMs / 1000)} s: the data shown may be stale and changes are refused, but running containers are not stopped. ${quorumAdvice(quorum, member()?.membership.nodeId ?? "")}`,
        ]
      : []),
    ...(quorum !== undefined && !member()?.manager?.caughtUpStore
      ? ["This manager has not received the swarm's state yet: ask another manager."]
      : []),
    ...(local.local === "error" ? [`This node cannot participate in its swarm: ${local.error}`] : []),
    ...(member()?.supervisor.failure !== undefined
      ? [`The manager on this node has failed, but its worker is still running: ${member()?.supervisor.failure}`]
      : []),
    ...(engineError !== undefined ? [`The engine at ${engineAddress} is not responding: ${engineError}`] : []),
  ];
}

async function containerWarnings(modules: StatusModules): Promise<readonly string[]> {
  const member = modules.member();
  if (member === undefined) return [];
  // Leftovers are containers on this engine that belong to another node or another swarm.
  const leftovers = [...member.dockerConflicts, ...leftoverWarnings(member.leftovers)];
  const { networkWarnings, knownManagers } = member;
  if (member.isConnected) return [...leftovers, ...networkWarnings];
  return [
    noSessionText(await member.taskSummary(engineDeadline(modules.engine)).catch(() => undefined)),
    ...leftovers,
    ...(member.manager ? networkWarnings : withoutManagers(knownManagers.managers, member.networkFaults)),
  ];
}
