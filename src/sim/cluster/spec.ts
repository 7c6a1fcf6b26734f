// Short descriptions of services for scenarios. Everything else has Skep's defaults.

import { wallTime } from "../../base/index.js";
import { simLabel } from "../../engine/embedded/index.js";
import {
  type DeepPartial,
  EndpointMode,
  type Mount,
  MountType,
  PublishMode,
  RestartCondition,
  ServiceSpec,
  UpdateOrder,
} from "../../gen/skep/v1/specs.js";
import { clientAddressLabel, type DataPolicy, dataLabel } from "../../model/index.js";

export type Mode = "replicated" | "global" | "replicated-job" | "global-job";

export interface ServiceWish {
  readonly name: string;
  /** Replicated unless said otherwise. */
  readonly mode?: Mode;
  /** For a replicated job: the number of completions. */
  readonly replicas?: number;
  readonly maxConcurrent?: number;
  readonly image?: string;
  /** The behaviour of its containers: the label `skep.sim` (engine/embedded/label.ts). */
  readonly sim?: string;
  readonly command?: readonly string[];
  readonly restart?: keyof typeof RestartCondition;
  readonly restartDelayMs?: number;
  readonly maxAttempts?: number;
  readonly stopGraceMs?: number;
  readonly constraints?: readonly string[];
  readonly maxReplicasPerNode?: number;
  readonly hostPort?: number;
  /** Ports of the routing mesh, which all lead to port 80. 0 asks for a dynamic port. */
  readonly ports?: readonly number[];
  /** Its tasks should see the real clients of these ports. */
  readonly keepsClients?: boolean;
  readonly containerLabels?: Readonly<Record<string, string>>;
  readonly nanoCpus?: number;
  readonly memoryBytes?: number;
  readonly order?: keyof typeof UpdateOrder;
  readonly parallelism?: number;
  readonly updateDelayMs?: number;
  readonly monitorMs?: number;
  /** Overlay networks its tasks join, by name. */
  readonly networks?: readonly string[];
  /** Its name resolves to its tasks, and it has no virtual addresses. */
  readonly isDnsrr?: boolean;
  /** The first content of a secret that has the service's name. */
  readonly secret?: string;
  /** The name of a local volume. It may contain `{{.Task.Slot}}`. */
  readonly volume?: string;
  readonly isVolumeReadOnly?: boolean;
  /** Absent: the swarm's default, which is follow. */
  readonly dataPolicy?: DataPolicy;
}

export function serviceSpec(wish: ServiceWish, secretId?: string): ServiceSpec {
  const spec: DeepPartial<ServiceSpec> = {
    annotations: { name: wish.name, labels: labelsOf(wish) },
    task: {
      container: {
        image: wish.image ?? "nginx:latest",
        secrets: secretId === undefined ? [] : [{ id: secretId, name: wish.name, file: { name: "key" } }],
        mounts: mountsOf(wish),
        args: Array.from(wish.command ?? []),
        labels: { ...wish.containerLabels, ...(wish.sim !== undefined && { [simLabel]: wish.sim }) },
        ...(wish.stopGraceMs !== undefined && { stopGracePeriod: wallTime(wish.stopGraceMs) }),
      },
      ...((wish.nanoCpus ?? wish.memoryBytes) !== undefined && {
        resources: { reservations: { nanoCpus: wish.nanoCpus ?? 0, memoryBytes: wish.memoryBytes ?? 0, generic: [] } },
      }),
      ...((wish.restart ?? wish.restartDelayMs ?? wish.maxAttempts) !== undefined && {
        restart: {
          condition: RestartCondition[wish.restart ?? "ANY"],
          delay: wallTime(wish.restartDelayMs ?? 5_000),
          maxAttempts: wish.maxAttempts ?? 0,
        },
      }),
      networks: (wish.networks ?? []).map((target) => ({ target })),
      placement: { constraints: Array.from(wish.constraints ?? []), maxReplicas: wish.maxReplicasPerNode ?? 0 },
    },
    mode: modeOf(wish),
    update: {
      parallelism: wish.parallelism ?? 1,
      delay: wallTime(wish.updateDelayMs ?? 0),
      monitor: wallTime(wish.monitorMs ?? 5_000),
      order: UpdateOrder[wish.order ?? "STOP_FIRST"],
    },
    endpoint: endpointOf(wish),
  };
  if (isJob(wish)) return ServiceSpec.fromPartial({ ...spec, update: undefined });
  return ServiceSpec.fromPartial(spec);
}

function labelsOf({ dataPolicy, keepsClients }: ServiceWish): Record<string, string> {
  return { ...(dataPolicy && { [dataLabel]: dataPolicy }), ...(keepsClients && { [clientAddressLabel]: "keep" }) };
}

function mountsOf({ volume, isVolumeReadOnly = false }: ServiceWish): DeepPartial<Mount>[] {
  return volume === undefined
    ? []
    : [{ type: MountType.VOLUME, source: volume, target: "/data", readOnly: isVolumeReadOnly }];
}

function endpointOf({ hostPort, ports = [], isDnsrr }: ServiceWish): DeepPartial<ServiceSpec>["endpoint"] {
  const all = ports.map((publishedPort) => ({
    targetPort: 80,
    publishedPort,
    publishMode: PublishMode.INGRESS as PublishMode,
  }));
  if (hostPort !== undefined) all.push({ targetPort: 80, publishedPort: hostPort, publishMode: PublishMode.HOST });
  return all.length > 0 || isDnsrr ? { mode: EndpointMode[isDnsrr ? "DNSRR" : "VIP"], ports: all } : undefined;
}

export function isJob({ mode = "replicated" }: ServiceWish): boolean {
  return mode.endsWith("job");
}

function modeOf({ mode = "replicated", replicas = 1, maxConcurrent = 1 }: ServiceWish): ServiceSpec["mode"] {
  switch (mode) {
    case "replicated":
      return { $case: "replicated", value: { replicas } };
    case "global":
      return { $case: "global", value: {} };
    case "replicated-job":
      return { $case: "replicatedJob", value: { totalCompletions: replicas, maxConcurrent } };
    case "global-job":
      return { $case: "globalJob", value: {} };
    default:
      return mode satisfies never;
  }
}
