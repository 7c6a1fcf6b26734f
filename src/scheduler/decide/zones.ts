// Finds the zones in which a service needs a task in order to be near its stack's data.

import { millis } from "../../base/index.ts";
import { type Node, NodeState, type Service } from "../../gen/skep/v1/objects.ts";
import { NodeAvailability } from "../../gen/skep/v1/specs.ts";
import {
  autoscalingOf,
  createdAtMs,
  hasLocalMounts,
  isWanted,
  replicasOf,
  stackOf,
  zoneOf,
} from "../../model/index.ts";
import { boundVolumesOf, servicesBy, slotKeyOf, specOf, type View } from "../../store/index.ts";
import { homesOf } from "../affinity/census.ts";
import type { PlacementRequest } from "./needs.ts";
import type { NodeInfo, Occupant } from "./node-info.ts";

interface Nodes {
  all(): Iterable<NodeInfo>;
  holders(serviceId: string): ReadonlySet<NodeInfo> | undefined;
}

const none: ReadonlySet<string> = new Set();

export class StackZones {
  readonly #view: View;
  readonly #nodes: Nodes;
  #hasSeveralZones: boolean | undefined;

  constructor(view: View, nodes: Nodes) {
    this.#view = view;
    this.#nodes = nodes;
  }

  nodesChanged(): void {
    this.#hasSeveralZones = undefined;
  }

  /** The zone with the data of the other services in the stack, if they have any. */
  withData(request: PlacementRequest): ReadonlySet<string> {
    return mainZoneOf(this.#view, this.#siblingsOf(request));
  }

  /**
   * The zones of which one should get the service's next task. Empty if any node will do. A stack without data stays
   * together too, because a first deploy may place the database last.
   */
  wantedFor(request: PlacementRequest): ReadonlySet<string> {
    const siblings = this.#siblingsOf(request);
    if (siblings.length === 0) return none;
    const withData = this.withData(request);
    const zones = withData.size > 0 ? withData : this.#withMostOf(siblings);
    // A distant task would take no load from the near ones, so the autoscaler would add it in vain.
    const service = this.#view.table("service").get(request.serviceId);
    if (service && autoscalingOf(specOf(this.#view, service))) return zones;
    const stays = (each: Occupant): boolean => each.serviceId === request.serviceId && this.#stays(each);
    const hasTask = (info: NodeInfo): boolean =>
      zones.has(zoneOf(info.node)) && [...info.occupants.values()].some(stays);
    // Any other service needs only one task in those zones. Once it has that, its other tasks may go anywhere.
    return this.#holdersOf(request.serviceId).some(hasTask) ? none : zones;
  }

  /** The other replicated services of the stack, if zones matter for this service. */
  #siblingsOf({ serviceId, needs }: PlacementRequest): readonly Service[] {
    // Without an overlay network, distance to the others costs nothing. The `pack` strategy chooses nodes its own way.
    if (!needs.joinsOverlay || needs.isPacked) return [];
    this.#hasSeveralZones ??= new Set(Array.from(this.#nodes.all(), ({ node }) => zoneOf(node))).size > 1;
    const view = this.#view;
    const service = this.#hasSeveralZones ? view.table("service").get(serviceId) : undefined;
    const stack = service && stackOf(specOf(view, service));
    if (stack === undefined) return [];
    const members = servicesBy(view, "stack", stack);
    return members.filter((each) => each.id !== serviceId && replicasOf(specOf(view, each)) !== undefined);
  }

  /** The zones in which the largest number of these services run. */
  #withMostOf(services: readonly Service[]): ReadonlySet<string> {
    const zones = services.flatMap(({ id }) => [...new Set(this.#holdersOf(id).map(({ node }) => zoneOf(node)))]);
    const groups = [...Map.groupBy(zones, (zone) => zone).values()];
    const most = Math.max(0, ...groups.map(({ length }) => length));
    return new Set(groups.filter(({ length }) => length === most).flat());
  }

  /** The nodes that run the service's tasks, without those that are down or drained. */
  #holdersOf(serviceId: string): readonly NodeInfo[] {
    return [...(this.#nodes.holders(serviceId) ?? [])].filter(
      ({ node }) => node.status?.state !== NodeState.DOWN && node.spec?.availability !== NodeAvailability.DRAIN,
    );
  }

  /** False if a newer task of the same slot is about to replace this one. A task that is only planned is not stored. */
  #stays({ taskId, isActive }: Occupant): boolean {
    const tasks = this.#view.table("task");
    const task = tasks.get(taskId);
    if (!isActive || task === undefined) return isActive;
    return ![...tasks.by("slot", slotKeyOf(task))].some(
      (other) => isWanted(other) && createdAtMs(other) > createdAtMs(task),
    );
  }
}

/** Like `StackZones.withData`, for a caller without a node set. */
export function dataZonesOf(view: View, service: Service): ReadonlySet<string> {
  const stack = stackOf(specOf(view, service));
  if (stack === undefined) return none;
  const siblings = servicesBy(view, "stack", stack).filter(({ id }) => id !== service.id);
  return mainZoneOf(view, siblings);
}

/** The zone in which most of the services have data. In a tie, a node that joined later does not attract tasks. */
function mainZoneOf(view: View, services: readonly Service[]): ReadonlySet<string> {
  const homes = services.flatMap((service) => [...new Set(homeNodesOf(view, service))]);
  homes.sort((a, b) => millis(a.meta?.createdAt) - millis(b.meta?.createdAt));
  const [main] = [...Map.groupBy(homes, zoneOf)].sort(([, a], [, b]) => b.length - a.length);
  return main ? new Set([main[0]]) : none;
}

/** The nodes that store the service's volumes and directories. */
function homeNodesOf(view: View, service: Service): readonly Node[] {
  if (!hasLocalMounts(specOf(view, service))) return [];
  const tasks = [...view.table("task").by("service", service.id)].filter(isWanted);
  const bound = tasks.flatMap((task) => boundVolumesOf(view, task));
  return [...homesOf(view, service.id), ...bound.flatMap(({ home }) => view.table("node").get(home) ?? [])];
}
