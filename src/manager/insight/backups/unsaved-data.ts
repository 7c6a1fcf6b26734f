// Finds the data of services that no backup holds.

import { groupBy } from "../../../base/index.js";
import type { UnsavedData } from "../../../docker/index.js";
import type { Service } from "../../../gen/skep/v1/objects.js";
import { MountType } from "../../../gen/skep/v1/specs.js";
import {
  backupSchedule,
  holdsData,
  isBindFolder,
  isLocalMount,
  localDataOf,
  sourceOfSlot,
} from "../../../model/index.js";
import { anonymousVolumesOf, type BackupPlan, specOf, type View } from "../../../store/index.js";
import { compareNatural } from "../names.js";

interface Unsaved {
  readonly name: string;
  readonly reason: string;
}

export function unsavedData(view: View, plans: readonly BackupPlan[]): readonly UnsavedData[] {
  const homed = new Set(plans.flatMap(({ id, row }) => (row?.home ? id : [])));
  const ofServices = [...view.table("service").all()].flatMap((service) =>
    unsavedOfService(view, service).map((each) => ({ ...each, service: service.name })),
  );
  const ofPlans = plans.flatMap((plan) => {
    const reason = homed.has(plan.id) ? reasonOf(plan) : undefined;
    return reason === undefined ? [] : { name: plan.id, reason, service: plan.service?.name };
  });
  return [...groupBy([...ofServices, ...ofPlans], ({ name, reason }) => `${name} ${reason}`).values()]
    .map((alike) => ({
      Name: alike[0]?.name ?? "",
      Services: [...new Set(alike.flatMap(({ service }) => service ?? []))].sort(compareNatural),
      Reason: alike[0]?.reason ?? "",
    }))
    .sort((a, b) => compareNatural(a.Name, b.Name));
}

/** What the spec itself keeps out of the backups. A mount that the service only reads has none of its data. */
export function unsavedOfService(view: View, service: Service): readonly Unsaved[] {
  const spec = specOf(view, service);
  const onlyCopies = new Set(localDataOf(spec, service.id, 1).flatMap(({ id, isOnlyCopy }) => (isOnlyCopy ? id : [])));
  const named = (spec.task?.container?.mounts ?? []).flatMap((mount): Unsaved | readonly [] => {
    const { type, source, readOnly, volume } = mount;
    if (readOnly || !holdsData(source) || (type !== MountType.VOLUME && type !== MountType.BIND)) return [];
    if (isBindFolder(source)) return { name: source, reason: "it is a bind folder" };
    if (!isLocalMount(mount)) return { name: source, reason: "it is not on a node's own disk" };
    const id = sourceOfSlot(spec, source, { serviceId: service.id, slot: 1, node: "", task: "" }) ?? source;
    if (Object.keys(volume?.driver?.options ?? {}).length > 0) return { name: id, reason: "it has driver options" };
    if (onlyCopies.has(id)) return [];
    const hasHome = !!view.table("volume").get(id)?.home;
    return {
      name: source,
      reason: hasHome ? "only the copy on its home is saved" : "it has no home: each node has its own copy",
    };
  });
  const { nested, others } = anonymousVolumesOf(view, service, spec);
  const anonymous = [...nested.map(({ path }) => path), ...others];
  return [...named, ...anonymous.map((name) => ({ name, reason: "it is an anonymous volume" }))];
}

/** A volume that has a backup and is only late is a problem, and not listed here. */
function reasonOf({ labels, record, row, obstacle }: BackupPlan): string | undefined {
  if (row?.copy?.isAbsent) return undefined;
  if (labels[backupSchedule.name] === "off") return `its label ${backupSchedule.name} is off`;
  if (record.last !== undefined) return undefined;
  return obstacle && obstacle.kind !== "brief" ? obstacle.text : record.failure && "each backup has failed so far";
}
