// ServiceSpec: everything a user can ask of a service. An update sends the whole spec.
//
// A spec that a client sends back unchanged must stay equal, or scaling would replace every task. So two shown values
// mean "not set": isolation `default` and 0 restart attempts.

import { SwarmError } from "../base/index.ts";
import type { ServiceSpec as ServiceModel, TaskSpec as TaskModel } from "../gen/skep/v1/specs.ts";
import { deepEqual, httpRoutes } from "../model/index.ts";
import { annotations } from "./annotations.ts";
import { endpointModeNames, failureActionNames, orderNames, protocolNames, publishModeNames } from "./enum-names.ts";
import {
  computed,
  count,
  custom,
  duration,
  enumField,
  object,
  objects,
  omitEmptyText,
  skepOnly,
  smallCount,
  text,
} from "./fields.ts";
import type { Reader } from "./json/reader.ts";
import { decode, encode, type JsonOf, table } from "./table.ts";
import {
  encodeTaskSpec,
  type NetworkAttachmentConfig,
  networkAttachment,
  type TaskSpec,
  taskSpec,
} from "./task-spec.ts";

const replicated = table("swarm.ReplicatedService", { Replicas: count("replicas", { shown: true }) });
const replicatedJob = table("swarm.ReplicatedJob", {
  MaxConcurrent: count("maxConcurrent", { shown: true }),
  TotalCompletions: count("totalCompletions", { shown: true }),
});
/**
 * Exactly one of the four modes; without any, the service has one replica. In responses the counts are never null,
 * because the CLI reads them without a check.
 */
export interface ServiceMode {
  readonly Replicated?: { readonly Replicas?: number | null } | null;
  readonly Global?: Readonly<Record<string, never>> | null;
  readonly ReplicatedJob?: { readonly MaxConcurrent?: number | null; readonly TotalCompletions?: number | null } | null;
  readonly GlobalJob?: Readonly<Record<string, never>> | null;
}

const updateConfig = table("swarm.UpdateConfig", {
  /** 0 = all at once. */
  Parallelism: count("parallelism", { shown: true }),
  Delay: duration("delay"),
  FailureAction: enumField("failureAction", failureActionNames, {
    absent: failureActionNames.pause,
    errorMessage: (action) => `unrecognized update failure action ${action}`,
  }),
  Monitor: duration("monitor", { since: "1.25" }),
  MaxFailureRatio: custom("maxFailureRatio", "int", (from, name) => from.ratio(name), shortest, { since: "1.25" }),
  Order: enumField("order", orderNames, {
    absent: orderNames["stop-first"],
    errorMessage: (order) => `unrecognized update order ${order}`,
    since: "1.29",
  }),
});
export type UpdateConfig = JsonOf<typeof updateConfig>;

/**
 * Docker treats any unknown word as TCP and ingress. Here a wrong word is an error. As in Docker, case does not matter.
 */
export const portConfig = table("swarm.PortConfig", {
  Name: text("name"),
  Protocol: enumField("protocol", protocolNames, {
    absent: protocolNames.tcp,
    errorMessage: (protocol) => `invalid protocol: "${protocol}"`,
    isAnyCase: true,
  }),
  TargetPort: smallCount("targetPort"),
  PublishedPort: smallCount("publishedPort"),
  PublishMode: enumField("publishMode", publishModeNames, {
    absent: publishModeNames.ingress,
    errorMessage: (mode) => `invalid publish mode: "${mode}"`,
    isAnyCase: true,
    since: "1.25",
  }),
  HostIP: omitEmptyText("hostIp", skepOnly),
});
export type PortConfig = JsonOf<typeof portConfig>;
export const decodePorts = (ports: readonly Reader[]) => ports.map((port) => decode(portConfig, port));
export type PortProtocol = keyof typeof protocolNames;
export type PublishMode = keyof typeof publishModeNames;

export const endpointSpec = table("swarm.EndpointSpec", {
  Mode: enumField("mode", endpointModeNames, {
    absent: endpointModeNames.vip,
    errorMessage: (mode) => `invalid resolution mode: "${mode}"`,
  }),
  Ports: objects("ports", portConfig),
});
export type EndpointSpec = JsonOf<typeof endpointSpec>;

export const serviceSpec = table("swarm.ServiceSpec", {
  Annotations: annotations,
  TaskTemplate: custom("task", "swarm.TaskSpec", decodeTemplate, encodeTemplate, { table: taskSpec }),
  Mode: custom("mode", "swarm.ServiceMode", decodeMode, encodeMode),
  UpdateConfig: object("update", updateConfig, { isAtomic: true }),
  RollbackConfig: object("rollback", updateConfig, { since: "1.28" }),
  /** Docker's former place for the networks of tasks. It is shown if the client used it. */
  Networks: computed("[]swarm.NetworkAttachmentConfig", encodeTopLevelNetworks),
  EndpointSpec: object("endpoint", endpointSpec),
});
export type ServiceSpec = JsonOf<typeof serviceSpec>;

export function decodeService(from: Reader): ServiceModel {
  const spec = withUnsetMarks(decode(serviceSpec, from), from);
  const networks = decodeTopLevelNetworks(from);
  return networks.length > 0 && deepEqual(networks, spec.task?.networks)
    ? { ...spec, showsTopLevelNetworks: true }
    : spec;
}

export function encodeServiceSpec(spec: ServiceModel): ServiceSpec {
  const json = encode(serviceSpec, spec);
  return {
    ...json,
    ...(json.UpdateConfig && { UpdateConfig: withoutUnset(json.UpdateConfig, spec.update) }),
    ...(json.RollbackConfig && { RollbackConfig: withoutUnset(json.RollbackConfig, spec.rollback) }),
  };
}

/**
 * A service with HTTP routes has other defaults than Docker for the update order and the failure action. Decoding
 * fills in Docker's, so this records which of the two the client left out.
 */
function withUnsetMarks(spec: ServiceModel, from: Reader): ServiceModel {
  if (httpRoutes.textIn(spec) === undefined) return spec;
  const marked = (config: ServiceModel["update"], json: Reader | undefined): ServiceModel["update"] =>
    config && {
      ...config,
      ...(!json?.text("Order") && { isOrderUnset: true }),
      ...(!json?.text("FailureAction") && { isFailureActionUnset: true }),
    };
  return {
    ...spec,
    update: marked(spec.update, from.object("UpdateConfig")),
    rollback: marked(spec.rollback, from.object("RollbackConfig")),
  };
}

/** Leaves out what the user left out, so that a client which sends the spec back changes nothing. */
function withoutUnset(json: UpdateConfig, config: ServiceModel["update"]): UpdateConfig {
  const shown = { ...json };
  if (config?.isOrderUnset) delete shown.Order;
  if (config?.isFailureActionUnset) delete shown.FailureAction;
  return shown;
}

function decodeTemplate(from: Reader, name: string): TaskModel | undefined {
  const task = decode(taskSpec, from.object(name) ?? from.none(name));
  if (task.networks.length > 0) return task;
  return { ...task, networks: decodeTopLevelNetworks(from) };
}

export function decodeTopLevelNetworks(from: Reader): TaskModel["networks"] {
  return from.objects("Networks").map((network) => decode(networkAttachment, network));
}

function encodeTopLevelNetworks(spec: ServiceModel): readonly NetworkAttachmentConfig[] | undefined {
  if (!spec.showsTopLevelNetworks || !spec.task?.networks.length) return undefined;
  return spec.task.networks.map((network) => encode(networkAttachment, network));
}

function encodeTemplate(task: TaskModel | undefined): TaskSpec {
  return { ...encodeTaskSpec(task), Runtime: "container" };
}

function decodeMode(from: Reader, name: string): ServiceModel["mode"] {
  const mode = from.object(name);
  const given = ["Replicated", "Global", "ReplicatedJob", "GlobalJob"].filter((kind) => mode?.has(kind));
  if (given.length > 1) throw new SwarmError("InvalidArgument", "must specify only one service mode");
  if (given[0] === "Global") return { $case: "global", value: {} };
  if (given[0] === "GlobalJob") return { $case: "globalJob", value: {} };
  if (given[0] === "ReplicatedJob") return decodeReplicatedJob(mode?.object("ReplicatedJob"));
  return { $case: "replicated", value: { replicas: mode?.object("Replicated")?.optionalCount("Replicas") ?? 1 } };
}

function decodeReplicatedJob(job: Reader | undefined): ServiceModel["mode"] {
  const maxConcurrent = job?.optionalCount("MaxConcurrent") ?? 1;
  const totalCompletions = job?.optionalCount("TotalCompletions") ?? maxConcurrent;
  return { $case: "replicatedJob", value: { maxConcurrent, totalCompletions } };
}

function encodeMode(mode: ServiceModel["mode"]): ServiceMode {
  switch (mode?.$case) {
    case "global":
      return { Global: {} };
    case "globalJob":
      return { GlobalJob: {} };
    case "replicatedJob":
      return { ReplicatedJob: encode(replicatedJob, mode.value) };
    case "replicated":
      return { Replicated: encode(replicated, mode.value) };
    case undefined:
      return {};
    default:
      return mode satisfies never;
  }
}

/** The shortest decimal for a 32-bit float: 0.1, not 0.10000000149011612. */
function shortest(ratio: number): number {
  for (let digits = 1; digits <= 9; digits++) {
    const short = Number(ratio.toPrecision(digits));
    if (Math.fround(short) === Math.fround(ratio)) return short;
  }
  return ratio;
}
