// Decides the next step in migrating one group of services from Docker Swarm to Skep. The step follows from what both
// swarms show, so any command can resume the migration. Pure.
//
// For example, `db` is *exclusive*: it writes a volume, so it must never run in both swarms. `web` may overlap:
//
// 1. `prepare` creates the containers of both in Skep, and starts `web` with its ports closed.
// 2. `pauseDocker` pauses Docker's nodes, so that Docker starts no further task.
// 3. `db` is *parked* in Docker: it is scaled to zero, and its container stops.
// 4. `takeOver` starts `db` in Skep, and routes the published ports to Skep.
// 5. `verify` waits until the group is healthy, and `leaveDocker` parks `web` too.

import { differences } from "../../../docker/index.ts";
import { isParked } from "../../docker/index.ts";
import { hasExclusiveData } from "../survey/services.ts";
import { isReturning } from "./docker-specs.ts";
import {
  firstOpen,
  forAny,
  type GroupView,
  hasPorts,
  headStartMs,
  isParkedInDocker,
  needsParking,
  partsOf,
  type ServiceView,
  type Step,
  stableMs,
  stopInDocker,
  switchAll,
  wait,
} from "./steps.ts";

/** The key of the last wait. The group is healthy in Skep by then. */
export const watchKey = "watch";

export function nextStepForward(view: GroupView): Step {
  const { exclusive, overlapping } = partsOf(view);
  // Skep has taken the ports, or started a service that must not overlap, so checks and preparation are over. In Skep,
  // `Held` means that the tasks may not start, and `Ports: "held"` that the published ports are closed.
  const isSwitched = view.services.some(
    (service) =>
      service.skep && (service.skep.Ports !== "held" || (!service.skep.Held && !overlapping.includes(service))),
  );
  return (
    (isSwitched ? undefined : (refuseChanges(view) ?? refuseRescheduled(view) ?? prepare(view))) ??
    pauseDocker(view) ??
    forAny(exclusive.filter(needsParking), (services): Step => ({ kind: "park", services })) ??
    stopInDocker(view, exclusive) ??
    takeOver(view) ??
    verify(view) ??
    leaveDocker(view) ?? { kind: "end" }
  );
}

/** Refuses a service that changed in Docker, because the journal's spec would bring an old version back. */
function refuseChanges({ services }: GroupView): Step | undefined {
  for (const { record, docker } of services) {
    if (docker === undefined) return { kind: "fail", why: `${record.name} was removed in Docker during the migration` };
    // The migration itself changes the spec when it parks a service, or gives it back to Docker.
    if (isParked(docker.Spec) || isReturning(docker.Spec) || differences(record.spec, docker.Spec).length === 0)
      continue;
    return { kind: "fail", why: `${record.name} was changed in Docker during the migration` };
  }
  return undefined;
}

/**
 * Fails if Docker runs a replica with data on another node than the journal recorded (its *home*). Skep would start it
 * on the recorded node, with old data. A parked service is checked too, because a task that Docker placed just before
 * the pause can start late.
 */
function refuseRescheduled({ services }: GroupView): Step | undefined {
  for (const { record, tasks } of services) {
    if (!hasExclusiveData(record) || !record.spec.Mode.Replicated) continue;
    const homes = new Map(record.homes.map(({ slot, nodeId }) => [slot, nodeId]));
    const away = tasks.find(
      ({ Status, NodeID, Slot = 0 }) => ["starting", "running"].includes(Status.State) && NodeID !== homes.get(Slot),
    );
    if (away === undefined) continue;
    const slot = `${record.name}.${away.Slot}`;
    return { kind: "fail", why: `Docker has started ${slot} on another node since the plan was made` };
  }
  return undefined;
}

/**
 * The steps that cause no downtime. In the text of a `wait`, `%` stands for the names of the services. `firstOpen`
 * picks the first step that is needed and that this command has not finished.
 */
function prepare(view: GroupView): Step | undefined {
  // A group with a fixed subnet cannot be prepared, because a host can have that subnet only once.
  if (view.stopsFirst) return undefined;
  const { exclusive, overlapping } = partsOf(view);
  const unprepared = view.services.filter(
    ({ record, skep }) => (skep?.Prepared ?? 0) + (skep?.Running ?? 0) < record.running && skep?.Held,
  );
  const step = importMissing(view) ?? forAny(unprepared, (some) => wait("prepare", some, "preparing % in Skep"));
  // A parked exclusive service is down, so nothing else is worth waiting for.
  if (step !== undefined || exclusive.some(isParkedInDocker)) return step;
  // Overlapping services may need an exclusive one, such as their database, to become healthy, so this wait ends.
  const limitMs = exclusive.length > 0 ? headStartMs : undefined;
  const start = (key: string, wave: readonly ServiceView[]): Step | undefined =>
    firstOpen(
      view,
      forAny(wave.filter(isStaged), (some) => switchAll(some, () => ({ Held: false }))),
      forAny(wave.filter(isUnhealthy), (some) => wait(key, some, "starting % in Skep", limitMs)),
    );
  // Proxies start last. They look for their backends when they start, and Traefik looks again only after 15 s.
  return (
    start(
      "start backends",
      overlapping.filter((service) => !hasPorts(service)),
    ) ??
    start("start proxies", overlapping.filter(hasPorts)) ??
    firstOpen(
      view,
      exclusive.length === 0 &&
        overlapping.some(hasPorts) &&
        wait("stable", overlapping, "watching % in Skep", stableMs),
    )
  );
}

/** From here on Docker places no task, so it neither reschedules a slot nor starts a second writer. */
function pauseDocker(view: GroupView): Step | undefined {
  const withData = view.services.filter(({ record }) => hasExclusiveData(record));
  if (!view.hasActiveNode || withData.length === 0) return undefined;
  if (!view.needsActiveNodes) return { kind: "pause" };
  // A parked exclusive service is down, so it cannot wait.
  if (partsOf(view).exclusive.some(isParkedInDocker)) return undefined;
  return wait("pause", withData, "holding % while another group is rolled back");
}

function importMissing({ services }: GroupView): Step | undefined {
  const missing = services.filter(({ skep }) => skep === undefined);
  return forAny(missing, (some): Step => ({ kind: "import", services: some }));
}

/** Starts the group in Skep. */
function takeOver(view: GroupView): Step | undefined {
  // Docker's exclusive services have stopped. With `Ports: "rules"`, Skep's firewall rules take new connections, while
  // Docker still has the sockets.
  const waiting = view.services.filter(({ skep }) => skep?.Held || skep?.Ports === "held");
  const disconnect: Step | false = view.hasContainers && { kind: "disconnect", side: "docker", key: "disconnect" };
  return firstOpen(
    view,
    view.stopsFirst && disconnect,
    importMissing(view),
    forAny(waiting, (some) => switchAll(some, () => ({ Held: false, Ports: "rules" }))),
    view.hasContainers && { kind: "connect", side: "skep", key: "connect" },
    // Standalone containers leave Docker's network last. A node loses that network with its last container, and a newer
    // engine then refuses to connect a container that was created with it.
    disconnect,
  );
}

function verify(view: GroupView): Step | undefined {
  const unhealthy = view.services.filter(isUnhealthy);
  const upExclusive = partsOf(view).exclusive.filter((service) => !isUnhealthy(service)).length;
  if (unhealthy.length === 0) return firstOpen(view, wait(watchKey, view.services, "watching % in Skep", stableMs));
  return firstOpen(
    view,
    // A service may have failed for lack of its database. Each database that comes up ends the restart delays.
    upExclusive > 0 && { ...switchAll(unhealthy, () => ({ Retry: true })), key: `retry ${upExclusive}` },
    wait("start", unhealthy, "starting % in Skep"),
  );
}

/** Parks the services. The second write of a parked spec makes it the target of `docker service rollback`, too. */
function leaveDocker(view: GroupView): Step | undefined {
  const { exclusive, overlapping } = partsOf(view);
  const unparked = [...exclusive, ...overlapping].filter(
    ({ docker }) => docker && !(isParked(docker.Spec) && docker.PreviousSpec && isParked(docker.PreviousSpec)),
  );
  const unopened = view.services.filter(({ skep }) => skep?.Ports !== "open");
  return (
    forAny(unparked, (services): Step => ({ kind: "park", services })) ??
    forAny(unopened, (some) => switchAll(some, () => ({ Ports: "open" })))
  );
}

function isStaged({ skep }: ServiceView): boolean {
  return skep?.Held === true;
}

/** Whether Skep runs fewer tasks than Docker did. A service that was broken before does not stop its group. */
export function isUnhealthy({ record, skep }: ServiceView): boolean {
  return (skep?.Running ?? 0) < record.running;
}
