// Decides which images a node pulls at the start of an update, before its own tasks are replaced. Pure.

import type { PrePull } from "../../gen/skep/v1/dispatcher.ts";
import type { Service } from "../../gen/skep/v1/objects.ts";
import type { ServiceSpec } from "../../gen/skep/v1/specs.ts";
import {
  isUpdating,
  isWanted,
  loginAuthFor,
  needsPrePull,
  pullPolicyOf,
  settingOf,
  sharesContainer,
} from "../../model/index.ts";
import { specOf, successorToPullFor, taskSpecOf, type View } from "../../store/index.ts";

/** The most images that a node is asked to pull in advance. Tasks pull the others themselves. */
const prePullsMax = 50;

/** The new images of the node's services. A node gets no login of a service that it does not run. */
export function prePullsFor(view: View, nodeId: string): readonly PrePull[] {
  const node = view.table("node").get(nodeId);
  if (node === undefined) return [];
  const pulls = new Map<string, PrePull>();
  // A stop-first update waits for these pulls before it stops the old task.
  const awaited: PrePull[] = [];
  for (const task of view.table("task").by("node", nodeId)) {
    // A replacement that waits for this task's place on the node.
    const successor = successorToPullFor(view, task);
    if (successor) {
      const pull = prePullOf(view, task.serviceId, taskSpecOf(view, successor));
      awaited.push({ ...pull, awaited: { taskId: task.id, successorId: successor.id } });
    }
    if (pulls.size >= prePullsMax) continue;
    const service = view.table("service").get(task.serviceId);
    if (service === undefined || revisionToPull(service) === undefined || !isWanted(task)) continue;
    const spec = specOf(view, service);
    const own = taskSpecOf(view, task);
    // One pull for each service is enough, and a task whose container is only restarted needs none.
    if (pulls.has(service.id) || !needsPrePull(node, own, spec) || sharesContainer(service, own, spec)) continue;
    pulls.set(service.id, prePullOf(view, service.id, spec));
  }
  return [...awaited, ...pulls.values()];
}

/** The revision that the service's update rolls out; undefined if none is under way. */
export function revisionToPull(service: Service | undefined): number | undefined {
  if (service === undefined) return undefined;
  return isUpdating(service) || service.updateStatus?.canary ? service.revision : undefined;
}

function prePullOf(view: View, serviceId: string, { task, annotations }: ServiceSpec): PrePull {
  const { image = "", registryAuth = "", platform } = task?.container ?? {};
  return {
    serviceId,
    forceUpdate: task?.forceUpdate ?? 0,
    image,
    registryAuth: loginAuthFor(view.table("login"), image) ?? registryAuth,
    policy: pullPolicyOf(annotations?.labels, image),
    platform,
    specVersion: backoffVersionOf(view, serviceId),
  };
}

/** Returns the spec version to which a node ties its backoff after failed pulls, or undefined if the swarm has none. */
export function backoffVersionOf(view: View, serviceId: string): number | undefined {
  return settingOf("pull-backoff", view.cluster) === "on"
    ? view.table("service").get(serviceId)?.specVersion
    : undefined;
}
