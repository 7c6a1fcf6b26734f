// Finds the services of Docker's swarm that would write Skep's data as soon as Docker's nodes take tasks. Pure.

import { type Service, type Task } from "../../../docker/index.ts";
import { isParked } from "../../docker/index.ts";
import type { GroupRecord, ServiceRecord } from "../journal.ts";
import type { PlannedService } from "../plan.ts";
import { hasEnded, hasExclusiveData, writtenMounts } from "../survey/services.ts";
import { sourcesOf } from "../survey/volumes.ts";

export interface SecondWriters {
  /** Migrated services that were scaled to zero in Docker (*parked*), and that somebody has redeployed there. */
  readonly revived: readonly ServiceRecord[];
  /** Services that the migration must not change, each with the service in Skep whose data it would write. */
  readonly others: readonly { readonly name: string; readonly owner: string }[];
}

/** `writing`: the names of the services that may write in Skep. */
export function secondWriters(
  groups: readonly GroupRecord[],
  writing: ReadonlySet<string>,
  docker: { readonly services: readonly Service[]; readonly tasks: readonly Task[] },
): SecondWriters {
  const migrated = groups.flatMap(({ state, services }) => (state === "docker" ? [] : services));
  const records = new Map(migrated.map((record) => [record.id, record]));
  // The migrated services whose data must have only one writer, and that may be writing it in Skep.
  const owners = migrated.filter((record) => hasExclusiveData(record) && writing.has(record.name));
  const ownerOf = new Map(owners.flatMap((owner) => keysOf(owner).map((key) => [key, owner.name])));
  const unparked = docker.services.filter(({ Spec }) => !isParked(Spec));
  const unparkedIds = new Set(unparked.map(({ ID }) => ID));
  return {
    revived: owners.filter(({ id, job }) => job === undefined && unparkedIds.has(id)),
    others: unparked.flatMap((service) => {
      const { ID: id, Spec: spec } = service;
      const record = records.get(id);
      // A migrated service is covered by `revived`. A job cannot be parked, so it counts here if it would run again.
      if (record && !(record.job && runsAgain(service, docker.tasks))) return [];
      const name = spec.Name ?? "";
      const owner = keysOf({ id, name, spec, homes: [], ports: [] })
        .map((key) => ownerOf.get(key))
        .find(Boolean);
      return owner === undefined ? [] : [{ name, owner }];
    }),
  };
}

/** The keys of the data that a service writes. */
function keysOf(service: PlannedService): readonly string[] {
  // A directory counts only within one service, because unrelated services mount directories such as /etc/localtime.
  const volumes = writtenMounts(service.spec).filter(({ Type }) => Type === "volume");
  const names = volumes.flatMap((mount) => sourcesOf(mount, service));
  return [`service ${service.name}`, ...names.map((name) => `volume ${name}`)];
}

/** A deploy runs a job again. A global job gets its tasks only when a node is active. */
function runsAgain({ ID, Spec, JobStatus }: Service, all: readonly Task[]): boolean {
  const tasks = all.filter(({ ServiceID }) => ServiceID === ID);
  const isCurrent = ({ JobIteration }: Task) => (JobIteration?.Index ?? 0) === (JobStatus?.JobIteration?.Index ?? 0);
  return !tasks.every(hasEnded) || (Spec.Mode.GlobalJob !== undefined && !tasks.some(isCurrent));
}
