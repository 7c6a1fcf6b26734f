// How an update would replace the tasks: the order, the pace, how many run at every moment, and what happens after a
// failure.

import type { NodeRoom, PlannedRollout } from "../../../docker/index.ts";
import { type Service } from "../../../gen/skep/v1/objects.ts";
import { type ServiceSpec, UpdateFailureAction, UpdateOrder } from "../../../gen/skep/v1/specs.ts";
import {
  type EffectiveUpdate,
  effectiveUpdateConfig,
  isReady,
  nodeName,
  rollsBackOnFailure,
  updatesReaders,
} from "../../../model/index.ts";
import { type NodeInfo, type NodeSet, placementRequest } from "../../../scheduler/index.ts";
import { networkIdsOf, rollbackBlocker, type View } from "../../../store/index.ts";
import { isRollingBack } from "../../orchestrator/index.ts";
import { evaluateNodes } from "../explain/nodes.ts";
import type { ServiceChange } from "../trial.ts";
import type { TaskDiff } from "./tasks-between.ts";

/** The maximum number of nodes with capacity that are named. */
export const roomMax = 10;

/** Without `nodes`, it names no nodes with capacity. */
export function rolloutOf(
  view: View,
  { service, spec, diff }: ServiceChange,
  nodes: NodeSet | undefined,
): PlannedRollout {
  const config = effectiveUpdateConfig(spec, isRollingBack(service), updatesReaders(service));
  const startFirst = config.order === UpdateOrder.START_FIRST;
  return {
    Slots: diff.replaced.length,
    Order: startFirst ? "start-first" : "stop-first",
    ...(startFirst && config.isDefaultOrder && { IsDefaultOrder: true }),
    Parallelism: config.parallelism === 0 ? diff.replaced.length : config.parallelism,
    Delay: config.delayMs * 1e6,
    Monitor: config.monitorMs * 1e6,
    KeepsRunning: keepsRunning(config, diff),
    FailureAction: actionOf(view, config, service, spec),
    MaxFailureRatio: config.maxFailureRatio,
    ...(startFirst && nodes ? { Room: nodesWithCapacity(view, service, spec, nodes) } : {}),
  };
}

/**
 * How many tasks keep running. Stop-first stops as many as change at a time, start-first none. Tasks that are scaled
 * away stop in any case.
 */
function keepsRunning({ order, parallelism }: EffectiveUpdate, { replaced, removed, counts }: TaskDiff): number {
  const isRunning = (task: (typeof replaced)[number]): boolean => isReady(task);
  const running = counts.Running - removed.filter(isRunning).length;
  if (order === UpdateOrder.START_FIRST) return running;
  const exchanged = replaced.filter(isRunning).length;
  return running - (parallelism === 0 ? exchanged : Math.min(parallelism, exchanged));
}

/**
 * What a failure would do. The update pauses instead of rolling back if there is no spec to return to, if it is itself
 * a rollback, or if a rollback would take a sidecar out of its owner's network.
 */
function actionOf(
  view: View,
  { failureAction }: EffectiveUpdate,
  service: Service,
  spec: ServiceSpec,
): PlannedRollout["FailureAction"] {
  if (failureAction === UpdateFailureAction.CONTINUE) return "continue";
  return rollsBackOnFailure(service, spec) && !rollbackBlocker(view, service) ? "rollback" : "pause";
}

function nodesWithCapacity(view: View, service: Service, spec: ServiceSpec, planned: NodeSet): readonly NodeRoom[] {
  const request = placementRequest(view, service.id, spec, networkIdsOf(view, spec));
  const { nodes } = evaluateNodes(view, request, view.table("node").all(), planned);
  return nodes
    .filter(({ refused }) => refused === 0)
    .slice(0, roomMax)
    .map(({ info }) => ({ Hostname: nodeName(info.node), Says: freeResourcesText(info), Fits: true }));
}

/** `memory 1.1 of 2.0 GiB free, 3.5 of 4 CPUs free` */
function freeResourcesText(info: NodeInfo): string {
  const offered = info.node.description?.resources;
  const gib = (bytes: number): string => (bytes / 2 ** 30).toFixed(1);
  const cpus = (nanoCpus: number): string => String(Math.round(nanoCpus / 1e7) / 100);
  return [
    `memory ${gib(info.freeMemory)} of ${gib(offered?.memoryBytes ?? 0)} GiB free`,
    `${cpus(info.freeCpus)} of ${cpus(offered?.nanoCpus ?? 0)} CPUs free`,
  ].join(", ");
}
