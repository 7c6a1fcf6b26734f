// Lists the mounts that tie a task to one node, and reads the label `skep.data`, which says what happens when the task
// cannot run there.

import { rpcError } from "../../base/index.ts";
import type { Cluster } from "../../gen/skep/v1/objects.ts";
import { MountType, type PortConfig, PublishMode, type ServiceSpec } from "../../gen/skep/v1/specs.ts";
import { settingOf } from "../cluster/settings.ts";
import { defineLabel } from "../labels/label.ts";
import { oneOfWords } from "../labels/values.ts";
import { isDataSource, sourceRoleOf } from "./roles.ts";
import { allMountsOf, dataUsesOf, dataWriters, hasOneSlot, isLocalMount } from "./uses.ts";

/** The service label that says what happens when a task cannot stay with its data. */
export const dataLabel = "skep.data";
export const dataPolicies = ["follow", "pin", "prefer"] as const;
export type DataPolicy = (typeof dataPolicies)[number];

export const dataPolicy = defineLabel({
  name: dataLabel,
  grant: "none",
  flag: "data-policy",
  ...oneOfWords(dataPolicies),
  default: "the swarm's data policy",
  help: 'Action when a task cannot stay with its data ("follow", "pin", "prefer")',
});

export function dataPolicyOf(spec: ServiceSpec, cluster: Cluster | undefined): DataPolicy {
  return dataPolicy.of(spec) ?? (settingOf("data-policy", cluster, spec.annotations?.name) as DataPolicy);
}

/** Whether somebody has accepted that the service starts without its data. An upgrade's default is no such choice. */
export function hasChosenPrefer(spec: ServiceSpec, cluster: Cluster | undefined): boolean {
  return (dataPolicy.of(spec) ?? cluster?.spec?.dataPolicy) === "prefer";
}

/** Whether `dataPolicyOf` or `hasChosenPrefer` may give another result after this change of the cluster. */
export function changesDataPolicy(before: Cluster | undefined, after: Cluster | undefined): boolean {
  const isChosenAnew = before?.spec?.dataPolicy !== after?.spec?.dataPolicy;
  const hasOtherExceptions = before?.exceptions?.preferServices.join() !== after?.exceptions?.preferServices.join();
  return isChosenAnew || hasOtherExceptions || settingOf("data-policy", before) !== settingOf("data-policy", after);
}

/** Whether the service's own label `pin` binds all its replicas and directories. */
function isPinned(spec: ServiceSpec): boolean {
  return spec.isPinned === true;
}

/**
 * Gives the label `pin` its full effect, unless that label was stored in format 4. Such a service may be a database cluster
 * with a volume on each node, and its members would destroy a volume that they shared. No client can send `sharesVolumes`
 * either, so it stays as it is stored until a new revision decides again.
 */
export function withPin(asked: ServiceSpec, stored?: ServiceSpec): ServiceSpec {
  const pins = dataPolicy.of(asked) === "pin" && !(stored && hasOlderPin(stored));
  const { sharesVolumes } = stored ?? asked;
  if (pins === isPinned(asked) && sharesVolumes === asked.sharesVolumes) return asked;
  return { ...asked, isPinned: pins || undefined, sharesVolumes };
}

/** Whether a label asks for one home for all replicas and directories. */
export function asksForOneHome(spec: ServiceSpec): boolean {
  return isPinned(spec) || dataWriters.of(spec) === "replicas";
}

/** The remedy that keeps a service's data on one node. A single replica may be a database, which needs one writer. */
export function oneHomeRemedy(spec: ServiceSpec): string {
  const blocker = hasOneSlot(spec) ? undefined : whyReplicasSpread(spec);
  const label = `the label ${hasOneSlot(spec) ? `${dataLabel}=pin` : `${dataWriters.name}=replicas`}`;
  const how =
    hasOneSlot(spec) && hasOlderPin(spec) ? `remove ${label} (set by an earlier version) and add it again` : label;
  return `${how} to keep all tasks on one node${blocker ? `, without ${blocker}` : ""}`;
}

function hasOlderPin(stored: ServiceSpec): boolean {
  return dataPolicy.of(stored) === "pin" && !isPinned(stored);
}

/** `field`: the swarm's setting, for the error. */
export function validateDataPolicy(field: string, text: string | undefined): void {
  if (text === undefined || asPolicy(text) !== undefined) return;
  throw rpcError("InvalidArgument", `${field} must be follow, pin or prefer, not ${JSON.stringify(text.slice(0, 64))}`);
}

function asPolicy(text: string | undefined): DataPolicy | undefined {
  return dataPolicies.find((policy) => policy === text);
}

export interface LocalData {
  /** The id of its row in the table `volume`: the volume's name, or the bind-mounted directory's path. */
  readonly id: string;
  /** True: no other slot of the service names it. */
  readonly isOwn: boolean;
  readonly isWritten: boolean;
  /**
   * True: it gets a *home*, the one node on which its tasks run. That is because only this slot writes it, or because
   * the service keeps its replicas together.
   */
  readonly isOnlyCopy: boolean;
  /** The directory that the engine creates if a node lacks it, or that the volume's options bind. */
  readonly directory: string | undefined;
}

/**
 * The named local volumes and the bind-mounted directories of one slot, without those whose name differs by node or by
 * task. `isTogether`: all replicas run on one node.
 */
export function localDataOf(
  spec: ServiceSpec,
  serviceId: string,
  slot: number,
  isTogether = keepsReplicasTogether(spec),
): readonly LocalData[] {
  const found = new Map<string, LocalData>();
  for (const { id, mount, place, scope } of dataUsesOf(spec, serviceId, slot)) {
    if (place !== "local" || scope === "node" || scope === "task") continue;
    // `scope` says who shares the name. `slot`: only this replica has it, as with `data-{{.Task.Slot}}`.
    const isOwn = scope === "slot";
    const isCreatedOnNode = mount.type === MountType.VOLUME || mount.bind?.createMountpoint === true;
    const isWritten = !mount.readOnly || (found.get(id)?.isWritten ?? false);
    // A home that a `service run` made would pull all replicas of its service onto one copy.
    const hasOneCopy = !spec.task?.isOneOff && (isOwn || (isTogether && isDataSource(id)));
    // A bind mount whose source must already exist may be the host's own directory, so it gets no home here.
    const isOnlyCopy = (hasOneCopy && isCreatedOnNode && !mount.readOnly) || (found.get(id)?.isOnlyCopy ?? false);
    const ownDirectory = isCreatedOnNode && isBindDirectory(id) && isDataSource(id) ? id : undefined;
    const directory = ownDirectory ?? boundDirectoryOf(mount.volume?.driver?.options ?? {}) ?? found.get(id)?.directory;
    found.set(id, { id, isOwn, isWritten, isOnlyCopy, directory });
  }
  return [...found.values()];
}

/** Whether the slot's own mounts give it the role `data`. A writable socket or device does not have that role. */
export function writesData({ id, isWritten }: LocalData): boolean {
  return sourceRoleOf(id, { isWritten }) === "data";
}

/** Whether each slot writes data that has the slot in its name. */
export function hasSlotData(spec: ServiceSpec): boolean {
  return localDataOf(withReplicas(spec, 2), "", 1, false).some(({ isOnlyCopy }) => isOnlyCopy);
}

/** Whether several replicas stay on the home of the data that they share. */
export function keepsReplicasTogether(spec: ServiceSpec): boolean {
  return (
    spec.mode?.$case === "replicated" &&
    !hasOneSlot(spec) &&
    (asksForOneHome(spec) || spec.sharesVolumes === true) &&
    whyReplicasSpread(spec) === undefined
  );
}

/** Names the setting that gives the replicas their own nodes, as for the members of a database cluster. */
export function whyReplicasSpread(spec: ServiceSpec): string | undefined {
  if (spec.task?.placement?.maxReplicas) return "the limit of replicas per node";
  const isOnHost = ({ publishMode, publishedPort }: PortConfig) =>
    publishMode === PublishMode.HOST && publishedPort > 0;
  if (spec.endpoint?.ports.some(isOnHost)) return "the port in host mode";
  return hasSlotData(spec) ? "the data with {{.Task.Slot}} in its name" : undefined;
}

/** The data that several replicas write under one name. */
export function sharedDataOf(spec: ServiceSpec, serviceId: string): readonly LocalData[] {
  if (spec.mode?.$case !== "replicated" || hasOneSlot(spec) || !hasLocalMounts(spec)) return [];
  return localDataOf(spec, serviceId, 1).filter((data) => writesData(data) && !data.isOwn);
}

/** Whether the tasks of the earlier spec may be on other nodes, and a label of the later spec brings them to one. */
export function gathersReplicas(earlier: ServiceSpec, later: ServiceSpec): boolean {
  return (
    asksForOneHome(later) &&
    keepsReplicasTogether(later) &&
    !keepsReplicasTogether(earlier) &&
    sharedDataOf(earlier, "").length > 0
  );
}

export function withReplicas(spec: ServiceSpec, replicas: number): ServiceSpec {
  return { ...spec, mode: { $case: "replicated", value: { replicas } } };
}

export function hasLocalMounts(spec: ServiceSpec): boolean {
  return allMountsOf(spec).some(isLocalMount);
}

/** `volume db`, or `directory /srv/db`. */
export function dataName(id: string): string {
  return `${isBindDirectory(id) ? "directory" : "volume"} ${id}`;
}

/** Whether the id is a directory's path. */
export function isBindDirectory(id: string): boolean {
  return id.startsWith("/");
}

/** The directory of the host that a volume with these options binds. */
export function boundDirectoryOf({ device = "", o = "" }: Readonly<Record<string, string>>): string | undefined {
  return /(^|,)r?bind(,|$)/.test(o) && isBindDirectory(device) ? device : undefined;
}
