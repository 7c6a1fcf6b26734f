// Filters the swarm's problems by kind, node or service for an API response, and limits their number.

import { rpcError, truncate } from "../../../base/index.ts";
import type { Problem, ProblemFilter, ProblemList } from "../../../docker/index.ts";
import { isActive, isGlobal } from "../../../model/index.ts";
import { specOf, type View } from "../../../store/index.ts";
import { findNode, findService, volumeUsers } from "../../control/index.ts";
import { timeText } from "../names.ts";
import { publishedPortsOf } from "../networks/warnings.ts";
import { kindNames } from "./scan.ts";

/** @limit Logs and dashboards: problems in one response */
const listedMax = 200;

export function selectProblems(view: View, all: readonly Problem[], filter: ProblemFilter, nowMs: number): ProblemList {
  if (filter.kind && !kindNames.includes(filter.kind))
    throw rpcError(
      "InvalidArgument",
      `invalid kind "${truncate(filter.kind, 60)}": the kinds are ${kindNames.join(", ")}`,
    );
  const nodeId = filter.node ? findNode(view, filter.node).id : undefined;
  const concerns = filter.service ? concernOf(view, filter.service) : () => true;
  const matching = all
    .filter(({ Kind }) => !filter.kind || Kind === filter.kind)
    .filter((problem) => nodeId === undefined || problem.Object.ID === nodeId)
    .filter(concerns);
  return {
    At: timeText(nowMs),
    Problems: matching.slice(0, listedMax),
    LeftOut: Math.max(0, matching.length - listedMax),
  };
}

/**
 * Tells which problems concern a service. A service has its own problems, those of its volumes and of the whole swarm,
 * and those of the nodes that have or had its tasks. While a task looks for a node, every node concerns it. A port
 * conflict or a port that bypasses the firewall concerns only the port's service.
 */
function concernOf(view: View, input: string): (problem: Problem) => boolean {
  const service = findService(view, input);
  const tasks = [...view.table("task").by("service", service.id)];
  const nodeIds = new Set(tasks.map(({ nodeId }) => nodeId));
  const needsAnyNode = isGlobal(specOf(view, service)) || tasks.some((task) => isActive(task) && task.nodeId === "");
  let users: ReturnType<typeof volumeUsers> | undefined;
  const ports = new Set(publishedPortsOf(service));
  return ({ ID: problemId, Kind, Object: { Type, ID } }) => {
    // The id ends with the port.
    if (Kind === "port-conflict") return ports.has(problemId.slice(problemId.lastIndexOf(":") + 1));
    if (Kind === "firewall-bypassed") return problemId.includes(`:${service.id}:`);
    if (Type === "service") return ID === service.id;
    if (Type === "node") return needsAnyNode || nodeIds.has(ID);
    if (Type !== "volume") return true;
    users ??= volumeUsers(view);
    return users.get(ID)?.some((user) => user.service.id === service.id) ?? false;
  };
}
