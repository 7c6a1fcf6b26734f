// Finds the containers of a Compose project that a newer container has replaced. A node keeps them for their logs, but
// Docker Compose would have removed them, so the API does not list them as the project's.

import { containerNameLabel } from "../docker/index.ts";
import type { View } from "../manager/control/index.ts";
import { createdAtMs } from "../model/index.ts";

type Labels = Readonly<Record<string, string>> | null | undefined;

export interface TaskContainer {
  readonly Id: string;
  readonly State: string;
  /** In seconds. */
  readonly Created?: number;
  readonly Labels: Labels;
}

/**
 * The IDs of the containers whose replica has a later one. `containers`: those of the node's Compose tasks, newest
 * first. Only a manager has a `view`, which also shows a replica that has moved to another node.
 */
export function replacedContainers(containers: readonly TaskContainer[], view: View | undefined): ReadonlySet<string> {
  const replicas = Map.groupBy(
    containers.filter(({ Labels }) => Labels?.[containerNameLabel] !== undefined),
    // The replica is the task's name without its ID: `shop_web.1.x7k2…` becomes `shop_web.1`.
    ({ Labels }) => Labels?.["com.docker.swarm.task.name"]?.replace(/\.[^.]*$/, ""),
  );
  return new Set(
    [...replicas.values()].flatMap((own) => {
      const current = own.find(isLive) ?? own.find((each) => !view || !hasMovedAway(view, each));
      return own.flatMap((each) => (each === current ? [] : each.Id));
    }),
  );
}

const isLive = ({ State }: TaskContainer): boolean => State === "running" || State === "paused";

/** Whether a later task of the same slot has a container on another node. Global tasks (slot 0) never move. */
function hasMovedAway(view: View, { Id, Labels }: TaskContainer): boolean {
  const tasks = [...view.table("task").by("service", Labels?.["com.docker.swarm.service.id"] ?? "")];
  const own = tasks.filter(({ status }) => status?.container?.containerId === Id);
  const lastMs = Math.max(...own.map(createdAtMs));
  const [first] = own;
  if (first === undefined || first.slot === 0) return false;
  const isElsewhere = ({ slot, nodeId, status }: (typeof tasks)[number]) =>
    slot === first.slot && nodeId !== first.nodeId && Boolean(status?.container?.containerId);
  return tasks.some((task) => isElsewhere(task) && createdAtMs(task) > lastMs);
}
