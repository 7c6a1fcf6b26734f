// Describes a service's mounts: what each one names, where that lies, and who writes it. Every other question about a
// service's data filters these answers. roles.ts decides what counts as data.

import { type Mount, MountType, type ServiceSpec } from "../../gen/skep/v1/specs.ts";
import { cleanPath } from "../access/task-socket.ts";
import { defineLabel } from "../labels/label.ts";
import { oneOfWords } from "../labels/values.ts";
import { expandSource } from "../tasks/templates.ts";
import { isWithin } from "./directories.ts";
import { sourceRoleOf } from "./roles.ts";

export interface DataUse {
  /** The volume's name or the directory's path, in this slot. */
  readonly id: string;
  readonly mount: Mount;
  /** `data`: this mount alone gives its source that role. `input`: it is read-only, or names a socket or the like. */
  readonly kind: "data" | "input";
  /** `local`: on a node's own disk. `shared`: on a network file system, in memory, or with another driver. */
  readonly place: "local" | "shared";
  /** The tasks that have this name: all of the service, those of one slot or one node, or one task alone. */
  readonly scope: "service" | "slot" | "node" | "task";
  /** `slot`: one task at a time. `replicas`: the service's tasks side by side. `many`: also other stacks. */
  readonly writers: "slot" | "replicas" | "many";
}

/** Describes each named volume and each bind-mounted directory of one slot. The slot of a global service is 0. */
export function dataUsesOf(spec: ServiceSpec, serviceId = "SERVICE", slot = 1): readonly DataUse[] {
  const mounts = allMountsOf(spec);
  if (mounts.length === 0) return [];
  const find = () => findUses(spec, serviceId, slot);
  return mounts.some(({ source }) => source.includes("{{")) ? find() : plainUses.getOrInsertComputed(spec, find);
}

/** Without templates, all slots have the same uses. */
const plainUses = new WeakMap<ServiceSpec, readonly DataUse[]>();

function findUses(spec: ServiceSpec, serviceId: string, slot: number): readonly DataUse[] {
  return allMountsOf(spec)
    .filter(isNamed)
    .flatMap((mount): DataUse | readonly [] => {
      // A template is expanded with other slots, nodes and tasks, to see which of them the name depends on.
      const nameIn = (number: number, node = "NODE", task = "TASK") =>
        sourceOfSlot(spec, mount.source, { serviceId, slot: number, node, task });
      const id = nameIn(slot);
      if (!id) return [];
      // No other replica has this name: there is only one, or the name is like `data-{{.Task.Slot}}`.
      const isOwn = hasOneSlot(spec) || (slot > 0 && id !== nameIn(slot + 1));
      const isByNode = id !== nameIn(slot, "");
      const chosen = dataWriters.of(spec) ?? "one";
      // A global service has one task on each node, so that task is the only writer there.
      const isAlone = isOwn || spec.mode?.$case === "global";
      return {
        id,
        mount,
        kind: isDataMount({ ...mount, source: id }) ? "data" : "input",
        place: isLocalMount(mount) ? "local" : "shared",
        scope: id !== nameIn(slot, "NODE", "") ? "task" : isByNode ? "node" : isOwn ? "slot" : "service",
        writers: chosen === "one" ? (isAlone ? "slot" : "replicas") : chosen,
      };
    });
}

/**
 * A symbol key survives `{ ...spec }`, but comparisons and encoders skip it. So a first write neither replaces the task
 * nor shows up in an API response, from where a client would send it back as a named volume.
 */
const kept = Symbol("kept mounts");

/** The spec with the volumes that its service keeps at paths where it names none. */
export function withKeptMounts(spec: ServiceSpec, mounts: readonly Mount[]): ServiceSpec {
  return mounts.length + keptMountsOf(spec).length === 0 ? spec : Object.assign({}, spec, { [kept]: mounts });
}

export function keptMountsOf(spec: ServiceSpec & { readonly [kept]?: readonly Mount[] }): readonly Mount[] {
  return spec[kept] ?? none;
}

/** Whether the resolved spec has a retained volume that two tasks must not write at once. */
export function retainsForOneWriter(spec: ServiceSpec): boolean {
  return keptMountsOf(spec).length > 0 && dataWriters.of(spec) !== "many";
}

const none: readonly Mount[] = [];

/** The mounts that a task gets: those of the spec, with the retained volumes in place. */
export function allMountsOf(spec: ServiceSpec): readonly Mount[] {
  return overrideMounts(spec.task?.container?.mounts ?? none, keptMountsOf(spec));
}

/** Adds mounts, each of which replaces any mount at its target. */
export function overrideMounts(mounts: readonly Mount[], overrides: readonly Mount[]): readonly Mount[] {
  if (overrides.length === 0) return mounts;
  const targets = overrides.map(({ target }) => cleanPath(target));
  return [...mounts.filter(({ target }) => !targets.includes(cleanPath(target))), ...overrides];
}

export const dataWriters = defineLabel({
  name: "skep.data.writers",
  ...oneOfWords(["one", "replicas", "many"] as const),
  default: "one",
  grant: "none",
  help: 'Concurrent writers of its data: "one" task, all "replicas" on one node, or "many" services',
});

/** The volumes and directories that the slot may write. */
export function writtenDataOf(spec: ServiceSpec, serviceId = "SERVICE", slot = 1): readonly DataUse[] {
  return dataUsesOf(spec, serviceId, slot).filter(({ kind }) => kind === "data");
}

const singleWriterUses = new WeakMap<ServiceSpec, readonly DataUse[]>();

/** The data that two tasks of a slot must never write at once, on any driver. */
export function singleWriterUsesOf(spec: ServiceSpec): readonly DataUse[] {
  if (allMountsOf(spec).length === 0) return [];
  const find = () => writtenDataOf(spec).filter(({ writers, scope }) => writers === "slot" && scope !== "task");
  return singleWriterUses.getOrInsertComputed(spec, find);
}

export function singleWriterDataOf(spec: ServiceSpec): string | undefined {
  return singleWriterUsesOf(spec)[0]?.id;
}

/** Whether a task may keep data through this mount. For callers that have a task's mounts and no service. */
export function isDataMount(mount: Mount): boolean {
  return isNamed(mount) && sourceRoleOf(mount.source, { isWritten: !mount.readOnly }) === "data";
}

/** Whether the node fills this path with project files before a task starts. */
export function syncsFilesTo(spec: ServiceSpec, path: string): boolean {
  return allMountsOf(spec).some(({ source, files }) => files && source === path);
}

/** The same for the path or one of its parents. */
export function syncsTreeOf(spec: ServiceSpec, path: string): boolean {
  return allMountsOf(spec).some(({ source, files }) => files && isWithin(path, source));
}

function isNamed({ type, source }: Mount): boolean {
  return type === MountType.BIND || (type === MountType.VOLUME && source !== "");
}

/** A mount's source in one slot. Undefined: it differs by node or by task. */
export function fixedSourceOf(spec: ServiceSpec, source: string, serviceId: string, slot: number): string | undefined {
  const [a, b] = ["a", "b"].map((each) => sourceOfSlot(spec, source, { serviceId, slot, node: each, task: each }));
  return a === b ? a : undefined;
}

/** `node` and `task` stand for all that a template can say of them. */
function sourceOfSlot(
  spec: ServiceSpec,
  source: string,
  { serviceId, slot, node, task }: { serviceId: string; slot: number; node: string; task: string },
): string | undefined {
  return expandSource(source, {
    service: { id: serviceId, name: spec.annotations?.name ?? "", labels: spec.annotations?.labels ?? {} },
    node: { id: node, hostname: node, architecture: "", os: "" },
    task: { id: task, name: task, slot: slot > 0 ? String(slot) : node },
  });
}

/** Whether a mount's source is this volume's name, or a template that may expand to it. */
export function namesVolume(source: string, name: string): boolean {
  // Each `{{…}}` counts as a wildcard, so `data-{{.Task.Slot}}` matches `data-3`.
  const [first = "", ...rest] = source.split(/\{\{[^{}]*\}\}/);
  const last = rest.pop();
  if (last === undefined || !name.startsWith(first)) return source === name;
  let at = first.length;
  for (const part of rest) {
    if (!name.includes(part, at)) return false;
    at = name.indexOf(part, at) + part.length;
  }
  return name.slice(at).endsWith(last);
}

/** Whether the mount keeps data on the node's own disk, under a name. */
export function isLocalMount(mount: Mount): boolean {
  const { name = "", options = {} } = mount.volume?.driver ?? {};
  return mount.type === MountType.BIND || (isNamed(mount) && isLocalVolume(name, options));
}

/** Whether a volume with this driver and these options keeps its data on the node's own disk. */
export function isLocalVolume(driver: string, options: Readonly<Record<string, string>>): boolean {
  return (driver === "" || driver === "local") && !isRemoteOrTmpfs(options);
}

/** Whether the data is not on the node's disk. The local driver can also mount a network file system, or memory. */
function isRemoteOrTmpfs({ type = "", o = "" }: Readonly<Record<string, string>>): boolean {
  return /^(nfs4?|cifs|smb3?|ceph|glusterfs|lustre|davfs|9p|fuse\..+|tmpfs)$/.test(type) || /(^|,)addr=/.test(o);
}

export function hasOneSlot({ mode }: ServiceSpec): boolean {
  if (mode === undefined) return true;
  if (mode.$case === "replicated") return mode.value.replicas <= 1;
  return mode.$case === "replicatedJob" && mode.value.totalCompletions <= 1;
}

/** The first of the mounts' sources that keeps this data from being deleted: it names it, or lies inside its directory. */
export function sparingSource(sources: Iterable<string>, id: string): string | undefined {
  const needs = (source: string) => namesVolume(source, id) || (id.startsWith("/") && isWithin(source, id));
  return Iterator.from(sources).find(needs);
}
