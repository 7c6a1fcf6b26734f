// A service in responses: its spec, its endpoint, and the state of its last update.

import type {
  CanaryStatus,
  Endpoint as EndpointModel,
  JobStatus,
  Service as ServiceRow,
  UpdateStatus as UpdateModel,
} from "../gen/skep/v1/objects.ts";
import { isStaged, isStopped } from "../model/index.ts";
import { enumName, updateStateNames } from "./enum-names.ts";
import { computed, encodedSeparately, int, nested, objects, text, unused } from "./fields.ts";
import { timeText } from "./json/write.ts";
import { meta, version } from "./meta.ts";
import { type EndpointSpec, endpointSpec, portConfig, type ServiceSpec, serviceSpec } from "./service-spec.ts";
import { encode, encodeAround, type JsonOf, table } from "./table.ts";

const virtualIp = table("swarm.EndpointVirtualIP", {
  NetworkID: text("networkId"),
  /** `10.0.0.6/24` */
  Addr: text("addr"),
});

const endpoint = table("swarm.Endpoint", {
  /** Empty until the allocator has handled the service. */
  Spec: computed(
    "swarm.EndpointSpec",
    ({ spec }: EndpointModel): EndpointSpec => (spec ? encode(endpointSpec, spec) : {}),
    {
      table: endpointSpec,
    },
  ),
  Ports: objects("ports", portConfig),
  VirtualIPs: objects("virtualIps", virtualIp),
});
export type Endpoint = JsonOf<typeof endpoint>;
const noEndpoint: EndpointModel = { spec: undefined, ports: [], virtualIps: [] };

const canaryStatus = table("skep.CanaryStatus", {
  Wanted: computed("int", ({ wanted }: CanaryStatus) => wanted),
  Running: computed("int", ({ running }: CanaryStatus) => running),
  PromoteAt: computed("time", ({ promoteAt }: CanaryStatus) => promoteAt && timeText(promoteAt)),
});

const updateStatus = table("swarm.UpdateStatus", {
  State: computed("string", ({ state }: UpdateModel) => (state === 0 ? undefined : enumName(updateStateNames, state))),
  StartedAt: computed("time", ({ startedAt }: UpdateModel) => startedAt && timeText(startedAt)),
  CompletedAt: computed("time", ({ completedAt }: UpdateModel) => completedAt && timeText(completedAt)),
  Message: text("message"),
  /** Only Skep has these fields: the number of slots to change, changed, and failed in this update. */
  Total: int("total"),
  Done: int("done"),
  Failed: int("failed"),
  /** Present until the canaries are promoted or rolled back. */
  Canary: computed("*skep.CanaryStatus", ({ canary }: UpdateModel) => canary && encode(canaryStatus, canary), {
    table: canaryStatus,
  }),
  PausedByUser: computed("bool", ({ isPausedByUser }: UpdateModel) => isPausedByUser || undefined),
});
export type UpdateStatus = JsonOf<typeof updateStatus>;

/** A completed update for a scheduled job. Docker's CLI would otherwise wait for a run after each change. */
function scheduledStatus({ meta }: ServiceRow): UpdateStatus {
  const time = timeText(meta?.createdAt);
  return { State: "completed", StartedAt: time, CompletedAt: time, Message: "runs on a schedule" };
}

/** Encodes a job's iteration. Docker never leaves out the struct, but it leaves out a zero index inside. */
export function jobIndex(index: number): { readonly Index?: number } {
  return index === 0 ? {} : { Index: index };
}

const jobStatus = table("swarm.JobStatus", {
  JobIteration: computed("swarm.Version", ({ iteration }: JobStatus) => jobIndex(iteration), { table: version }),
  LastExecution: computed("time", ({ lastExecution }: JobStatus) => timeText(lastExecution)),
});

const serviceStatus = table("swarm.ServiceStatus", {
  RunningTasks: int("running", { shown: true }),
  DesiredTasks: int("desired", { shown: true }),
  CompletedTasks: int("completed", { shown: true }),
});
export type ServiceStatus = JsonOf<typeof serviceStatus>;
export const encodeCounts = (counts: { running: number; desired: number; completed: number }): ServiceStatus =>
  encode(serviceStatus, counts);

export const service = table("swarm.Service", {
  ID: computed("string", ({ id }: ServiceRow) => id),
  Meta: meta,
  /** Both specs belong to revisions, so each is encoded once. */
  Spec: encodedSeparately<ServiceSpec>("swarm.ServiceSpec", serviceSpec),
  PreviousSpec: unused<ServiceSpec>("*swarm.ServiceSpec", serviceSpec),
  Endpoint: nested(endpoint, (row: ServiceRow) => row.endpoint ?? noEndpoint),
  UpdateStatus: computed(
    "*swarm.UpdateStatus",
    (row: ServiceRow) =>
      row.schedule ? scheduledStatus(row) : row.updateStatus && encode(updateStatus, row.updateStatus),
    { table: updateStatus },
  ),
  /** Only Skep has this field. It is true while the service is staged. */
  Held: computed("bool", (row: ServiceRow) => isStaged(row) || undefined),
  /** Only Skep has this field. It is true while the service's stack is stopped. */
  Stopped: computed("bool", (row: ServiceRow) => isStopped(row) || undefined),
  /** Only Skep has this field. It is the deployed number of replicas, if a user has scaled a service that CI deploys. */
  ScaledFrom: computed("int", (row: ServiceRow) => row.scaledFrom),
  /** Only Skep has this field. In the job of a `service run`, it is the id of the service whose settings the job has. */
  OneOffOf: computed("string", (row: ServiceRow) => row.oneOffOf),
  /** Only Skep has this field. It is true if `compose run` created the service without replicas, to own its task. */
  Placeholder: computed("bool", (row: ServiceRow) => row.isPlaceholder),
  /** Only Skep has this field. It is true if a deployer that is limited to some stacks has changed the service. */
  Confined: computed("bool", (row: ServiceRow) => Boolean(row.confinement?.stacks.length) || undefined),
  /** Only with `?status=true` in a list. */
  ServiceStatus: unused<ServiceStatus>("*swarm.ServiceStatus", serviceStatus),
  JobStatus: computed("*swarm.JobStatus", (row: ServiceRow) => row.jobStatus && encode(jobStatus, row.jobStatus), {
    table: jobStatus,
  }),
});
export type Service = JsonOf<typeof service>;
/** Its spec has only its name, its stack and its key in a Compose file. */
export type RemovedService = Pick<Service, "ID" | "Spec"> & { readonly RemovedAt: string };
/** The JSON before and after both specs. */
export const encodeService: (row: ServiceRow) => readonly [object, object] = encodeAround(service, "Spec");

export interface ServiceCreateResponse {
  readonly ID: string;
  readonly Warnings: readonly string[] | null;
}

export interface ServiceUpdateResponse {
  readonly Warnings: readonly string[] | null;
}

/** GET /skep/v1/services/{id}/history. Docker has no such call. */
export interface ServiceHistory {
  readonly ServiceID: string;
  readonly ServiceName: string;
  /** Newest first. */
  readonly Revisions: readonly ServiceRevision[];
}

export interface ServiceRevision {
  readonly Number: number;
  readonly CreatedAt: string;
  readonly Image: string;
  /** The differences from the kept revision before it; absent for the oldest kept one. */
  readonly Changes?: readonly string[];
  /** `Current`: the service's current spec. `Previous`: the one to which `service rollback` returns. */
  readonly Current: boolean;
  readonly Previous: boolean;
  /** Set in the last revision that has worked. */
  readonly LastGood?: boolean;
  /** The user whose request made the revision; absent if an older release stored it. */
  readonly Author?: string;
  /** Only in the current revision, if a rollback returned to it. */
  readonly RolledBack?: { readonly Automatic: boolean; readonly User: string };
  readonly Spec: ServiceSpec;
}
