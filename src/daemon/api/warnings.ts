// The warnings of `system status` about the containers of this node. Pure.

import { listSome } from "../../base/index.ts";
import type { NetworkFault } from "../../model/index.ts";
import type { Leftover, TaskSummary } from "../../worker/index.ts";
import { hostOf } from "../connection/address.ts";

/** The most tasks or containers that one warning names. */
const listedNamesMax = 10;

/** `summary` is undefined when the engine does not respond. */
export function noSessionText(summary: TaskSummary | undefined): string {
  return `This node has no session with a manager. ${taskStatusText(summary)}`;
}

/**
 * Returns the advice for a worker without a session, and its network warnings. A manager's host that answers neither the
 * session nor a probe may be down. Then the warnings about firewalls would mislead.
 */
export function withoutManagers(managers: readonly string[], network: readonly NetworkFault[]): readonly string[] {
  const hosts = managers.map(hostOf);
  const mayBeDown = network.some(({ lostPeer }) => lostPeer !== undefined && hosts.includes(lostPeer));
  const check = `Check that a manager is running at ${managers.join(", ")}, and that this node can reach it.`;
  const moved =
    "If a manager has a new address, run 'skep swarm join --token TOKEN NEW-ADDRESS' here, which restarts nothing.";
  const recovery =
    "If every manager is permanently lost, run 'skep system restore' here with a backup, which keeps this node's volumes and tasks.";
  return [`${check} ${moved} ${recovery}`, ...(mayBeDown ? [] : network.map(({ text }) => text))];
}

function taskStatusText(summary: TaskSummary | undefined): string {
  if (summary === undefined) return "Its engine does not report which containers are running.";
  const { running, notRunning } = summary;
  if (notRunning.length === 0) return running === 0 ? "It runs no tasks." : "Its containers keep running.";
  const reasons = formatNames(notRunning.map(({ name, reason }) => `${name} ${reason}`));
  return `It runs ${running} of ${running + notRunning.length} tasks: ${reasons}.`;
}

/** One warning for each other node, and one for all other swarms. */
export function leftoverWarnings(leftovers: readonly Leftover[]): readonly string[] {
  return [...new Set(leftovers.map(({ nodeId }) => nodeId))].map((nodeId) => {
    const names = formatNames(leftovers.filter((each) => each.nodeId === nodeId).map(({ name }) => name));
    return nodeId === undefined
      ? `This engine runs containers of another swarm: ${names}. Unless another Skep daemon uses the engine, stop them with 'docker stop'.`
      : `This engine runs containers of node ${nodeId}, which is not ready: ${names}. If that node is permanently gone, run on a manager: skep node rm --force ${nodeId}`;
  });
}

function formatNames(parts: readonly string[]): string {
  return listSome(parts.toSorted(), listedNamesMax);
}
