// The words for a mass failure: the problem of the swarm, and the wait of each service.

import { listSome, millis } from "../../base/index.ts";
import { type Cluster, type Node, NodeState, type Task } from "../../gen/skep/v1/objects.ts";
import { deferralMs, fellSilentWithMost, isDeferred, isInMassFailure, isWanted, nodeName } from "../../model/index.ts";
import type { View } from "../../store/index.ts";
import { progressDeadlineMs } from "../orchestrator/index.ts";
import { compareNatural } from "./names.ts";
import type { ProblemKinds } from "./problems/kind.ts";

const namedMax = 5;
/**
 * The time for which a mass node failure is reported as a swarm problem. By then the largest service has all its
 * replacements. The nodes that are still down keep their own problems.
 */
const lastsMs = 3_600_000;

const paceText = `each service gets one replacement task immediately, and after ${deferralMs / 60_000} minutes the number doubles every minute`;

export const deferredReason = `most nodes stopped responding at the same time, so the old tasks may still be running; ${paceText}`;

/** Suggests a drain. A drain can be undone, and a removal cannot. */
export function replaceNowHint(node: string): string {
  return `'skep node update --availability drain ${node}' for each node that is really down, to replace its tasks immediately`;
}

/** Why the service's update stops no running task now; undefined if silent nodes do not delay it. */
export function silenceBlocking(view: View, tasks: readonly Task[], nowMs: number): string | undefined {
  const delays = (task: Task): boolean => {
    // A replica delays the update while its replacement is deferred. A global service's task (slot 0) gets no
    // replacement, so it delays the update while its node is silent, up to the progress deadline.
    if (task.slot > 0 || !isWanted(task)) return isDeferred(task);
    const node = view.table("node").get(task.nodeId);
    return node !== undefined && isInMassFailure(node) && nowMs - sinceMs(node) < progressDeadlineMs;
  };
  return tasks.some(delays)
    ? "most nodes stopped responding at the same time, so it does not stop any running task yet"
    : undefined;
}

export const massFailureKinds = {
  "most-nodes-silent": {
    about: "Most nodes stopped responding at the same time, so Skep replaces their tasks slowly.",
    find(_, { view, nowMs }) {
      const nodes = [...view.table("node").all()];
      const silent = nodes.filter((node) => fellSilentWithMost(node) && Math.abs(nowMs - sinceMs(node)) < lastsMs);
      // The first silent node that is still waited for. A drained one counts as silent, but is no longer waited for.
      const [awaited] = silent.filter(isInMassFailure).map(nodeName).sort(compareNatural);
      // Nodes that were down before do not count.
      const answering = nodes.filter(({ status }) => status?.state === NodeState.READY).length;
      if (awaited === undefined || silent.length <= answering) return undefined;
      const names = silent.map(nodeName).sort(compareNatural);
      return {
        severity: "failure",
        message: `${silent.length} of ${silent.length + answering} nodes stopped responding at the same time: ${listSome(names, namedMax)}. The cause may be on the managers' side, and the tasks may still be running. So Skep replaces them slowly: ${paceText}.`,
        remedies: [
          "check the load on the managers, and that the nodes can reach them on port 2377/tcp",
          replaceNowHint(awaited),
        ],
        sinceMs: silent.reduce((first, node) => Math.min(first, sinceMs(node)), Number.POSITIVE_INFINITY),
      };
    },
  },
} satisfies ProblemKinds<Cluster>;

function sinceMs({ status }: Node): number {
  return millis(status?.since);
}
