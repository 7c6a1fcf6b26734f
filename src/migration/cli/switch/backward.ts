// Decides the next step in returning a group of services from Skep to Docker Swarm, from any point of its migration.
// Pure.
//
// An *exclusive* service must never run in both swarms, and an *overlapping* one may. A service is *parked* in Docker
// while it has no replicas there, and *held* in Skep while its tasks may not start. For example, `web` overlaps, and
// `db` is exclusive:
//
// 1. `restoreOverlapping` starts `web` in Docker, while Skep still serves it.
// 2. `stopExclusive` closes Skep's ports, and stops `db` in Skep.
// 3. `restoreExclusive` starts `db` in Docker.
// 4. `leaveSkep` stops `web` in Skep, and waits until Docker runs both.

import { isParked } from "../../docker/index.ts";
import { isReturning, isUnplaced, replicasOf } from "./docker-specs.ts";
import {
  firstOpen,
  forAny,
  type GroupView,
  hasPorts,
  headStartMs,
  isParkedInDocker,
  partsOf,
  runningIn,
  type ServiceView,
  type Step,
  spreadMs,
  stopInDocker,
  switchAll,
  wait,
} from "./steps.ts";

/**
 * Each phase lists its steps in order, and `firstOpen` picks the first one that is still due. In a text, `%` stands for
 * the names of the services.
 */
export function nextStepBack(view: GroupView): Step {
  return (
    restoreOverlapping(view) ?? stopExclusive(view) ?? restoreExclusive(view) ?? leaveSkep(view) ?? { kind: "end" }
  );
}

/**
 * Restarts the overlapping services in Docker, while Skep still serves. Skep's `Ports` go from `open` to `rules`, in
 * which firewall rules still send clients to Skep, but the sockets are free for Docker. `held` means closed.
 */
function restoreOverlapping(view: GroupView): Step | undefined {
  const { exclusive, overlapping } = partsOf(view);
  const open = view.services.filter(({ skep }) => skep?.Ports === "open");
  const parked = overlapping.filter(needsRestoring);
  const isServing = view.services.some(({ skep }) => skep && skep.Ports !== "held");
  // Overlapping services may need an exclusive one, such as their database, to become healthy. That one starts later,
  // so the wait for their health has a time limit.
  const limitMs = exclusive.length > 0 ? headStartMs : undefined;
  const needsSockets = isServing && parked.some(hasPorts);
  const needsBalancers = isServing && exclusive.length === 0 && overlapping.some(hasPorts);
  return firstOpen(
    view,
    forAny(open, (some) => switchAll(some, () => ({ Ports: "rules" }))),
    needsSockets && wait("close sockets", parked, "closing Skep's sockets", spreadMs),
    forAny(parked, (services): Step => ({ kind: "restore", services })),
    isServing &&
      forAny(overlapping.filter(isUnhealthy), (some) =>
        wait("start overlapping", some, "starting % in Docker", limitMs),
      ),
    needsBalancers && wait("balance", overlapping, "waiting for Docker's load balancers", spreadMs),
  );
}

function stopExclusive(view: GroupView): Step | undefined {
  const { exclusive, jobs } = partsOf(view);
  const exclusiveOrJobs = [...exclusive, ...jobs];
  const active = view.services.filter((service) => {
    if (!service.skep) return false;
    const mustStop = !service.skep.Held && exclusiveOrJobs.includes(service);
    return service.skep.Ports !== "held" || mustStop;
  });
  const stopping = exclusiveOrJobs.filter(({ skep }) => (skep?.Stopping ?? 0) > 0);
  // Somebody has scaled up or redeployed these services in Docker. Their tasks would start on any node, with or without
  // their data, so they are parked again.
  const revived = exclusive.filter(({ docker, skep }) => {
    if (!docker) return false;
    return isParked(docker.Spec) ? replicasOf(docker.Spec) > 0 : skep?.Held === false;
  });
  const imported = view.services.filter(({ skep }) => skep !== undefined);
  return firstOpen(
    view,
    forAny(revived, (services): Step => ({ kind: "park", services })),
    forAny(active, (some) =>
      switchAll(some, (service) => ({ Ports: "held", ...(exclusiveOrJobs.includes(service) && { Held: true }) })),
    ),
    forAny(stopping, (some) => wait("stop in Skep", some, "stopping % in Skep")),
    view.hasContainers && { kind: "disconnect", side: "skep", key: "disconnect" },
    // A group with a fixed subnet is removed from Skep altogether. Even its unstarted containers keep their bridge
    // networks, and a host cannot have the same subnet twice.
    view.stopsFirst && { kind: "remove", services: imported, key: "remove" },
  );
}

function restoreExclusive(view: GroupView): Step | undefined {
  const { exclusive } = partsOf(view);
  return firstOpen(
    view,
    // After a short migration, the old container may still be stopping. The new one would share its volume.
    stopInDocker(view, exclusive.filter(isParkedInDocker)),
    forAny(exclusive.filter(needsRestoring), (services): Step => ({ kind: "restore", services })),
    view.hasContainers && { kind: "connect", side: "docker", key: "connect" },
  );
}

function leaveSkep(view: GroupView): Step | undefined {
  const { exclusive, overlapping } = partsOf(view);
  const lasting = [...exclusive, ...overlapping];
  const unheld = view.services.filter(({ skep }) => skep?.Held === false);
  // A service is not tidy while `docker service rollback` would park or pin it.
  const untidy = lasting.filter(({ docker }) =>
    [docker?.Spec, docker?.PreviousSpec].some((spec) => spec && (isParked(spec) || isReturning(spec))),
  );
  return firstOpen(
    view,
    unheld.some(hasPorts) && wait("drain", unheld, "draining requests to Skep", spreadMs),
    forAny(unheld, (some) => switchAll(some, () => ({ Held: true }))),
    forAny(lasting.filter(isUnhealthy), (some) => wait("start", some, "starting % in Docker")),
    forAny(untidy, (services): Step => ({ kind: "tidy", services })),
  );
}

/** Whether the service is still parked, or an interrupted command has put only some replicas back on their nodes. */
function needsRestoring({ docker }: ServiceView): boolean {
  if (docker === undefined) return false;
  return isParked(docker.Spec) || isUnplaced(docker.Spec);
}

/** Whether Docker runs too few tasks. The user may have scaled the service down in Docker. */
function isUnhealthy({ record, docker, tasks }: ServiceView): boolean {
  if (docker === undefined) return false;
  return runningIn(tasks) < Math.min(record.running, docker.Spec.Mode.Replicated?.Replicas ?? record.running);
}
