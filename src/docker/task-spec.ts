// TaskSpec: everything a user can ask of a service's tasks.

import { SwarmError } from "../base/index.ts";
import type {
  ContainerSpec as ContainerModel,
  GenericResource as GenericModel,
  PlacementPreference,
  TaskSpec as TaskModel,
} from "../gen/skep/v1/specs.ts";
import { forceUpdateOf } from "../model/index.ts";
import { type ContainerSpec, containerSpec } from "./container.ts";
import { conditionNames } from "./enum-names.ts";
import {
  count,
  custom,
  enumField,
  ignoredBefore,
  int,
  map,
  object,
  objects,
  omitEmptyText,
  optionalDuration,
  optionalInt,
  skepOnly,
  text,
  texts,
  unused,
} from "./fields.ts";
import type { Reader } from "./json/reader.ts";
import { decode, encode, type JsonOf, table } from "./table.ts";

export const driver = table("swarm.Driver", { Name: text("name"), Options: map("options") });
export type Driver = JsonOf<typeof driver>;

export const platform = table("swarm.Platform", { Architecture: text("architecture"), OS: text("os") });
export type Platform = JsonOf<typeof platform>;

export const networkAttachment = table("swarm.NetworkAttachmentConfig", {
  /** A name or an id in a request; the id in responses. */
  Target: text("target"),
  Aliases: texts("aliases"),
  DriverOpts: map("driverOptions", { since: "1.32" }),
  /** The service's virtual IP in this network. Absent: the swarm chooses it. */
  IPv4Address: omitEmptyText("ipv4Address", skepOnly),
});
export type NetworkAttachmentConfig = JsonOf<typeof networkAttachment>;

const namedResource = table("swarm.NamedGenericResource", { Kind: text("kind"), Value: text("value") });
const discreteResource = table("swarm.DiscreteGenericResource", { Kind: text("kind"), Value: int("value") });
/** Exactly one of the two is set. */
export interface GenericResource {
  readonly NamedResourceSpec?: JsonOf<typeof namedResource>;
  readonly DiscreteResourceSpec?: JsonOf<typeof discreteResource>;
}

export function decodeGeneric(generic: Reader): GenericModel {
  const named = generic.object("NamedResourceSpec");
  if (named) return { kind: named.text("Kind"), amount: { $case: "named", value: named.text("Value") } };
  const discrete = generic.object("DiscreteResourceSpec");
  return {
    kind: discrete?.text("Kind") ?? "",
    amount: discrete && { $case: "discrete", value: discrete.int("Value") },
  };
}

export function encodeGeneric({ kind, amount }: GenericModel): GenericResource {
  return amount?.$case === "named"
    ? { NamedResourceSpec: encode(namedResource, { kind, value: amount.value }) }
    : { DiscreteResourceSpec: encode(discreteResource, { kind, value: amount?.value ?? 0 }) };
}

const limit = table("swarm.Limit", {
  NanoCPUs: int("nanoCpus"),
  MemoryBytes: int("memoryBytes"),
  Pids: int("pids", ignoredBefore("1.41")),
});

export const resources = table("swarm.Resources", {
  NanoCPUs: int("nanoCpus"),
  MemoryBytes: int("memoryBytes"),
  GenericResources: custom(
    "generic",
    "[]any",
    (from, name): readonly GenericModel[] => from.objects(name).map(decodeGeneric),
    (generic): readonly GenericResource[] | null | undefined =>
      generic.length > 0 ? generic.map(encodeGeneric) : undefined,
    { since: "1.32" },
  ),
});

const resourceRequirements = table("swarm.ResourceRequirements", {
  Limits: object("limits", limit),
  Reservations: object("reservations", resources),
  SwapBytes: optionalInt("swapBytes", { since: "1.52" }),
  MemorySwappiness: optionalInt("memorySwappiness", { since: "1.52" }),
});
export type ResourceRequirements = JsonOf<typeof resourceRequirements>;

const restartPolicy = table("swarm.RestartPolicy", {
  Condition: enumField("condition", conditionNames, {
    absent: conditionNames.any,
    errorMessage: (condition) => `invalid RestartCondition: "${condition}"`,
  }),
  Delay: optionalDuration("delay"),
  /** Docker stores a number here. So a missing value comes back as 0. */
  MaxAttempts: custom(
    "maxAttempts",
    "*int",
    (from, name): number | undefined => from.count(name),
    (attempts): number | null => attempts ?? 0,
  ),
  Window: optionalDuration("window"),
});
export type RestartPolicy = JsonOf<typeof restartPolicy>;

const placement = table("swarm.Placement", {
  Constraints: texts("constraints"),
  Preferences: custom("preferences", "[]any", decodePreferences, encodePreferences, { since: "1.27" }),
  MaxReplicas: count("maxReplicas", ignoredBefore("1.40")),
  Platforms: objects("platforms", platform, { since: "1.30" }),
});
export type Placement = JsonOf<typeof placement>;

export interface PlacementJson {
  readonly Spread?: { readonly SpreadDescriptor: string } | null;
}

export const taskSpec = table("swarm.TaskSpec", {
  ContainerSpec: custom(
    "container",
    "*swarm.ContainerSpec",
    (from): ContainerModel | undefined => decode(containerSpec, containerOf(from)),
    (container): ContainerSpec | null | undefined => container && encode(containerSpec, container),
    { table: containerSpec },
  ),
  PluginSpec: unused<unknown>("any"),
  NetworkAttachmentSpec: unused<{ readonly ContainerID: string } | null>("any"),
  Resources: object("resources", resourceRequirements),
  RestartPolicy: object("restart", restartPolicy),
  Placement: object("placement", placement),
  Networks: objects("networks", networkAttachment),
  LogDriver: object("logDriver", driver),
  ForceUpdate: custom(
    "forceUpdate",
    "int",
    (from, name) => forceUpdateOf(from.bigCount(name)),
    (token): number => token,
    { since: "1.25" },
  ),
  /** Only a service's template has it. A task's own spec does not. */
  Runtime: unused<string>("string"),
});
export type TaskSpec = JsonOf<typeof taskSpec>;

/** For a task's own spec, which has no runtime. */
export function encodeTaskSpec(task: TaskModel | undefined): TaskSpec {
  return task === undefined ? { ForceUpdate: 0 } : encode(taskSpec, task);
}

/** Reads the container of a task. Docker's three other runtimes are each refused with a text of their own. */
function containerOf(task: Reader): Reader {
  const runtime = task.text("Runtime");
  if (runtime === "plugin") {
    throw new SwarmError("Unimplemented", "plugin services are not supported: install the plugin on each node");
  }
  if (runtime !== "" && runtime !== "container") throw new SwarmError("InvalidArgument", "unsupported runtime");
  const container = task.object("ContainerSpec");
  if (container === undefined) throw new SwarmError("InvalidArgument", "mismatched Runtime and *Spec fields");
  return container;
}

function decodePreferences(from: Reader, name: string): readonly PlacementPreference[] {
  return from.objects(name).flatMap((preference) => {
    const spread = preference.object("Spread")?.text("SpreadDescriptor");
    return spread === undefined ? [] : [{ spread }];
  });
}

function encodePreferences(preferences: readonly PlacementPreference[]): readonly PlacementJson[] | null | undefined {
  if (preferences.length === 0) return undefined;
  return preferences.map(({ spread }) => ({ Spread: { SpreadDescriptor: spread } }));
}
