// The types and helpers that forward.ts and backward.ts share: the observed state of a group of services in both
// swarms, and the steps that migrate it. Pure.

import { listSome } from "../../../base/index.ts";
import { type Service, type Task } from "../../../docker/index.ts";
import { isParked, type MigrationService, type MigrationSwitch } from "../../docker/index.ts";
import type { ServiceRecord } from "../journal.ts";

export interface GroupView {
  /** The group has a fixed subnet, so all its services must stop in one swarm before they start in the other. */
  readonly stopsFirst: boolean;
  /** Standalone containers are attached to the group's networks. */
  readonly hasContainers: boolean;
  /** A node of Docker took new tasks before the services were read. It is known only for a group with data. */
  readonly hasActiveNode: boolean;
  /** Another group is on its way back, so Docker's nodes must stay active. */
  readonly needsActiveNodes: boolean;
  readonly services: readonly ServiceView[];
  /** The keys of the steps that this command has finished. Another command may repeat those steps. */
  readonly done: ReadonlySet<string>;
}

export interface ServiceView {
  readonly record: ServiceRecord;
  /** Undefined: the service was removed in Docker. */
  readonly docker: Service | undefined;
  /** Docker's tasks that run or may still start. */
  readonly tasks: readonly Task[];
  readonly skep: MigrationService | undefined;
}

export type Step = Action | Wait | { readonly kind: "fail"; readonly why: string } | { readonly kind: "end" };

export type Action = { readonly key?: string } & (
  | {
      /**
       * `import` and `remove` create and delete the services in Skep. In Docker, `park` scales them to zero, `restore`
       * starts them again, and `tidy` replaces the migration's temporary specs with the original ones.
       */
      readonly kind: "import" | "remove" | "park" | "restore" | "tidy";
      readonly services: readonly ServiceView[];
    }
  /** Pauses Docker's nodes. */
  | { readonly kind: "pause" }
  /** Starts or stops services in Skep, and opens or closes their ports. */
  | { readonly kind: "switch"; readonly changes: MigrationSwitch["Services"] }
  /** Sends the stop signal to Docker's containers now. Docker itself would wait 2 s first. */
  | { readonly kind: "signal"; readonly tasks: readonly Task[] }
  /** Takes the standalone containers off one side's networks, or puts them on. */
  | { readonly kind: "disconnect" | "connect"; readonly side: "docker" | "skep" }
);

export interface Wait {
  readonly kind: "wait";
  /** Waits with the same key share one time limit. */
  readonly key: string;
  readonly text: string;
  /** The services that it waits for. */
  readonly services: readonly ServiceView[];
  /** The step is done once it has lasted this long without a break. Absent: it fails at the time limit. */
  readonly endsAfterMs?: number;
}

/** Tasks must run this long before the other side gives them up. It is Docker's default monitor time. */
export const stableMs = 5000;
/**
 * Time to wait for overlapping services before the exclusive services are stopped.
 * Overlapping services may need their database to become healthy. The migration waits only this long for them.
 */
export const headStartMs = 15_000;
/** All nodes apply a change of ports within this time. Docker waits as long for its own load balancers. */
export const spreadMs = 2000;

/** Docker's default. A service that asks for more gets only Docker's own stop signal: a second one may cut it short. */
const stopGraceNs = 10e9;

/** A `%` in `text` is replaced by the names of the services. */
export function wait(key: string, services: readonly ServiceView[], text: string, endsAfterMs?: number): Wait {
  const names = listSome(
    services.map(({ record }) => record.name),
    3,
  );
  return { kind: "wait", key, services, text: text.replace("%", () => names), ...(endsAfterMs && { endsAfterMs }) };
}

/** The first of the steps that is needed, and that this command has not finished. */
export function firstOpen({ done }: GroupView, ...steps: readonly (Step | false | undefined)[]): Step | undefined {
  return steps.find((step): step is Step => !!step && !("key" in step && done.has(step.key ?? "")));
}

/** The step for these services, unless there are none. */
export function forAny<S>(services: readonly ServiceView[], step: (some: readonly ServiceView[]) => S): S | undefined {
  return services.length === 0 ? undefined : step(services);
}

type Change = Omit<MigrationSwitch["Services"][number], "ID">;

/** With `Exclusive`, Skep also accepts a service that the user has removed and created again. */
export function switchAll(services: readonly ServiceView[], change: (service: ServiceView) => Change): Action {
  const changes = services.flatMap((service) =>
    service.skep ? { ID: service.skep.ID, Exclusive: service.record.single !== undefined, ...change(service) } : [],
  );
  return { kind: "switch", changes };
}

/**
 * Sorts a group's services by kind. An *exclusive* service must never run in both swarms, and an *overlapping* one may.
 * Any update runs a job again, so Docker's jobs are never parked.
 */
export function partsOf({ services, stopsFirst }: GroupView) {
  const lasting = services.filter(({ record }) => record.job === undefined);
  const isExclusive = ({ record }: ServiceView): boolean => stopsFirst || record.single !== undefined;
  return {
    exclusive: lasting.filter(isExclusive),
    overlapping: lasting.filter((service) => !isExclusive(service)),
    jobs: services.filter(({ record }) => record.job !== undefined),
  };
}

export function isParkedInDocker({ docker }: ServiceView): boolean {
  return docker !== undefined && isParked(docker.Spec);
}

export function needsParking({ docker }: ServiceView): boolean {
  return docker !== undefined && !isParked(docker.Spec);
}

export function hasPorts({ record }: ServiceView): boolean {
  return record.ports.length > 0;
}

/** The steps until no container of these parked services runs in Docker. */
export function stopInDocker(view: GroupView, parked: readonly ServiceView[]): Step | undefined {
  const stopping = parked.filter(({ tasks }) => tasks.length > 0);
  const tasks = stopping
    .filter(({ record }) => (record.spec.TaskTemplate.ContainerSpec?.StopGracePeriod ?? 0) <= stopGraceNs)
    .flatMap((service) => service.tasks)
    .filter((task) => task.Status.State === "running" && !isWanted(task) && !view.done.has(task.ID));
  if (tasks.length > 0) return { kind: "signal", tasks };
  return forAny(stopping, (some) => wait("stop in Docker", some, "stopping % in Docker"));
}

export function isWanted({ DesiredState }: Task): boolean {
  return DesiredState === "running" || DesiredState === "ready";
}

export function runningIn(tasks: readonly Task[]): number {
  return tasks.filter((task) => task.DesiredState === "running" && task.Status.State === "running").length;
}
