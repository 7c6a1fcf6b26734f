// Compares values of the model, and decides whether a task must be replaced.

import { parseImage } from "../base/index.ts";
import { type Network, type Node, type Task, TaskState } from "../gen/skep/v1/objects.ts";
import { EndpointMode, type Mount, PublishMode, type ServiceSpec } from "../gen/skep/v1/specs.ts";
import { clientAddress, isAsOpen, publicPortsOf } from "./networks/client-address.ts";
import { parseConstraints, satisfiesAll } from "./placement/constraints.ts";
import { defaultsLabel } from "./services/compose-defaults.ts";
import { effectiveRestartPolicy } from "./services/policy.ts";
import { routedPortsOf, tlsPortsOf } from "./sites/sites.ts";
import { stateOf } from "./tasks/task.ts";
import { gathersReplicas } from "./volumes/data.ts";

/**
 * Whether two values have the same content: primitives, arrays, byte arrays and plain objects. An absent field equals
 * an undefined one.
 */
export function deepEqual(a: unknown, b: unknown): boolean {
  if (Object.is(a, b)) return true;
  if (typeof a !== "object" || typeof b !== "object" || a === null || b === null) return false;
  if (Array.isArray(a) || ArrayBuffer.isView(a)) return sameList(a, b);
  if (Array.isArray(b) || ArrayBuffer.isView(b)) return false;
  return sameFields(a as Record<string, unknown>, b as Record<string, unknown>);
}

/** The facts that decide whether a task still matches its service. */
export interface DirtyInput {
  readonly task: Task;
  /** The spec the task was made from. */
  readonly taskSpec: ServiceSpec;
  /** The service's current revision and spec. */
  readonly revision: number;
  readonly current: ServiceSpec;
  /** The task's node, if it has one that exists. */
  readonly node: Node | undefined;
  /** Finds a network by its ID. Without this function, a change of network aliases always replaces the task. */
  readonly network?: (id: string) => Network | undefined;
}

/** Whether an update must replace this task. */
export function isDirty(input: DirtyInput): boolean {
  const { task, taskSpec, current } = input;
  if (task.revision === input.revision) return false;
  const differences = differencesOf(taskSpec, current);
  // Most changes replace every task. Each of the following ones spares the tasks that it cannot affect.
  if (differences.rest) return true;
  if (differences.hooks && !predatesHooks(input)) return true;
  if (differences.placement && !nodeStillFits(input)) return true;
  const needsNoPull = task.desiredState <= TaskState.RUNNING && hasImage(task);
  if (differences.auth && !needsNoPull) return true;
  if (differences.createdSources && !hasContainer(task)) return true;
  return differences.aliases && !swarmServesAliases(input);
}

/** Whether the change from one spec to the other replaces every task, whatever its node and state. */
export function replacesAllTasks(from: ServiceSpec, to: ServiceSpec): boolean {
  return differencesOf(from, to).rest;
}

/** The parts in which two specs differ. Only `rest` replaces every task. */
interface Differences {
  readonly placement: boolean;
  /** The registry credentials. */
  readonly auth: boolean;
  /** Whether the engine creates the missing source of a bind mount. */
  readonly createdSources: boolean;
  readonly aliases: boolean;
  readonly hooks: boolean;
  readonly rest: boolean;
}

/** Specs never change, and thousands of tasks share one. So each pair is compared only once. */
const differencesCache = new WeakMap<ServiceSpec, WeakMap<ServiceSpec, Differences>>();

function differencesOf(taskSpec: ServiceSpec, current: ServiceSpec): Differences {
  const byCurrentSpec = differencesCache.getOrInsertComputed(taskSpec, () => new WeakMap());
  return byCurrentSpec.getOrInsertComputed(current, () => compare(taskSpec, current));
}

function compare(taskSpec: ServiceSpec, current: ServiceSpec): Differences {
  const differs = (part: (spec: ServiceSpec) => unknown): boolean => !deepEqual(part(taskSpec), part(current));
  return {
    placement: differs(({ task }) => task?.placement),
    auth: differs(({ task }) => task?.container?.registryAuth),
    createdSources: differs((spec) => mountsOf(spec).map(({ bind }) => bind?.createMountpoint === true)),
    aliases: differs(({ task }) => task?.networks.map(({ aliases }) => aliases)),
    hooks: differs(({ task }) => task?.container?.hooks),
    rest:
      differs(normalizedTaskSpec) ||
      differs(normalizedEndpoint) ||
      opensPorts(taskSpec, current) ||
      differs(routedPortsOf) ||
      differs(tlsPortsOf) ||
      differs(clientAddressMode) ||
      // A new label brings replicas that were spread out onto one node, with the data that they share.
      gathersReplicas(taskSpec, current),
  };
}

/**
 * Whether a port becomes reachable for more clients, as from `127.0.0.1:80:80` to `80:80`. The routing mesh sends none
 * of those to an old task, whose program may trust everyone who reaches it.
 */
function opensPorts(from: ServiceSpec, to: ServiceSpec): boolean {
  const own = Map.groupBy(from.endpoint?.ports ?? [], ({ targetPort }) => targetPort);
  return (to.endpoint?.ports ?? []).some((port) => !own.get(port.targetPort)?.some((each) => isAsOpen(each, port)));
}

/**
 * The `skep.client-address` label, as far as a change of it needs new tasks: `keep` counts as no label, and so does any
 * value without a public port. `hasStrictPorts`, which sets the default, is not compared: it changes only along with
 * something else, and no client's spec has it.
 */
function clientAddressMode(spec: ServiceSpec): string | undefined {
  const value = clientAddress.of(spec);
  return value !== "keep" && publicPortsOf(spec).length > 0 ? value : undefined;
}

/** Gives a spec one form, because clients write it with or without defaults, and with lists in any order. */
function normalizedTaskSpec(spec: ServiceSpec): unknown {
  const { task } = spec;
  const container = task?.container && {
    ...task.container,
    image: parseImage(task.container.image) ?? task.container.image,
    registryAuth: "",
    hooks: undefined,
    mounts: mountsOf(spec).map(normalizedMount),
    secrets: sorted(task.container.secrets, ({ file }) => file?.name ?? ""),
    configs: sorted(task.container.configs, ({ file }) => file?.name ?? ""),
  };
  const networks = task?.networks.map((network) => ({ ...network, aliases: [], ipv4Address: undefined }));
  return { ...task, container, networks, restart: effectiveRestartPolicy(task?.restart), placement: undefined };
}

const mountsOf = ({ task }: ServiceSpec): readonly Mount[] =>
  sorted(task?.container?.mounts ?? [], ({ target }) => target);

/** Gives a mount one form. The consistency of a mount has no effect on Linux. */
function normalizedMount(mount: Mount): unknown {
  const options = Object.entries(mount.bind ?? {}).filter(([name, value]) => value && name !== "createMountpoint");
  return { ...mount, consistency: "", bind: Object.fromEntries(options) };
}

/** Drops what reaches no container: a port's name, and an ingress port's address, which belongs to the mesh. */
function normalizedEndpoint({ endpoint }: ServiceSpec): unknown {
  const ports = (endpoint?.ports ?? []).map(({ protocol, targetPort, publishedPort, publishMode, hostIp = "" }) =>
    [protocol, targetPort, publishedPort, publishMode, publishMode === PublishMode.HOST ? hostIp : ""].join(),
  );
  return [endpoint?.mode ?? EndpointMode.VIP, ports.sort()];
}

function sorted<T>(items: readonly T[], keyOf: (item: T) => string): readonly T[] {
  return items.toSorted((a, b) => (keyOf(a) < keyOf(b) ? -1 : Number(keyOf(a) > keyOf(b))));
}

/**
 * Whether the task is from a Compose file that was deployed before Skep stored lifecycle hooks (format level 8). The
 * next deploy adds the hooks to the spec although the file is unchanged, which must not replace the task.
 */
function predatesHooks({ task, taskSpec }: DirtyInput): boolean {
  return (
    !task.identity && !taskSpec.task?.container?.hooks && taskSpec.annotations?.labels[defaultsLabel] !== undefined
  );
}

/** Whether the task has its image and has not ended. Then new registry credentials make no difference. */
function hasImage(task: Task): boolean {
  const state = stateOf(task);
  return state >= TaskState.READY && state <= TaskState.RUNNING;
}

/** Whether the engine has made the task's container. Then the sources of its bind mounts exist. */
function hasContainer(task: Task): boolean {
  const state = stateOf(task);
  return state >= TaskState.READY && state !== TaskState.REJECTED;
}

/** In overlay networks the swarm answers with the current aliases. Elsewhere they are part of the container. */
function swarmServesAliases({ current, network }: DirtyInput): boolean {
  return current.task?.networks.some(({ target }) => network?.(target)?.driver === "overlay") ?? false;
}

function nodeStillFits({ node, current }: DirtyInput): boolean {
  return node !== undefined && satisfiesAll(node, parseConstraints(current.task?.placement?.constraints ?? []));
}

function sameList(a: unknown, b: unknown): boolean {
  const left = a as ArrayLike<unknown>;
  const right = b as ArrayLike<unknown>;
  if (Array.isArray(a) !== Array.isArray(b) || left.length !== right.length) return false;
  for (let at = 0; at < left.length; at++) if (!deepEqual(left[at], right[at])) return false;
  return true;
}

function sameFields(a: Readonly<Record<string, unknown>>, b: Readonly<Record<string, unknown>>): boolean {
  for (const key of Object.keys(a)) if (!deepEqual(a[key], b[key])) return false;
  for (const key of Object.keys(b)) if (!Object.hasOwn(a, key) && b[key] !== undefined) return false;
  return true;
}
