// Finds the data of services that no backup holds.

import { shellQuote } from "../../../base/index.ts";
import type { UnsavedData } from "../../../docker/index.ts";
import type { Service } from "../../../gen/skep/v1/objects.ts";
import { type ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import type { Volume } from "../../../gen/skep/v1/volume.ts";
import {
  asksForOneHome,
  backupReplicas,
  backupSchedule,
  bringsSettings,
  type DataUse,
  isBindDirectory,
  isGlobal,
  isOnNode,
  isWanted,
  localDataOf,
  mayBeSettings,
  oneHomeRemedy,
  singleFileRemedy,
  withParents,
  withPlainSlashes,
  writtenDataOf,
} from "../../../model/index.ts";
import {
  anonymousVolumesOf,
  type BackupPlan,
  declinesBackup,
  keptVolumesOf,
  mountsOneFile,
  savesDirectory,
  specOf,
  type View,
} from "../../../store/index.ts";
import { compareNatural } from "../names.ts";

interface Unsaved {
  readonly name: string;
  /** The path in the container. */
  readonly target: string;
  readonly reason: string;
  readonly remedies: readonly string[];
}

export function unsavedData(view: View, plans: readonly BackupPlan[]): readonly UnsavedData[] {
  // The volumes and directories with a *home*, the one node that has their data. A backup reads only that node's copy.
  const homed = new Set(plans.flatMap(({ id, row }) => (row?.home ? id : [])));
  // A backup of the project's files pauses no task, which is enough for settings, but not for data.
  const copied = new Set(plans.flatMap(({ checkout, record }) => (checkout && record.last?.paths?.saved) || []));
  const ofServices = [...view.table("service").all()].flatMap((service) =>
    unsavedOfService(view, service)
      .map((each) => ({
        ...each,
        service: service.name,
        isProblem: !isAccepted(view, specOf(view, service), each) && !seemsSettings(each),
      }))
      .filter(({ name, isProblem }) => isProblem || !copied.has(name)),
  );
  const ofPlans = plans.flatMap((plan) => {
    const reason = homed.has(plan.id) ? reasonOf(plan) : undefined;
    return reason === undefined ? [] : { name: plan.id, reason, service: plan.service?.name, isProblem: false };
  });
  return [...Map.groupBy([...ofServices, ...ofPlans], ({ name, reason }) => `${name} ${reason}`).values()]
    .map((alike) => ({
      Name: alike[0]?.name ?? "",
      Services: [...new Set(alike.flatMap(({ service }) => service ?? []))].sort(compareNatural),
      Reason: alike[0]?.reason ?? "",
      ...(alike.some(({ isProblem }) => isProblem) && { Problem: true }),
    }))
    .sort((a, b) => compareNatural(a.Name, b.Name));
}

/** Lists the data that the service writes and no backup holds. */
export function unsavedOfService(view: View, service: Service): readonly Unsaved[] {
  const spec = specOf(view, service);
  const named = writtenDataOf(spec, service.id).flatMap((use) => unsavedUse(view, service, use) ?? []);
  const { nested, others } = anonymousVolumesOf(view, service, spec);
  const anonymous = [...nested.map(({ path }) => path), ...others].map((name) => ({
    name,
    target: name,
    reason: "it is an anonymous volume",
    remedies: [`mount a named volume at ${name}`],
  }));
  // These volumes are still empty: the files are in the former anonymous volumes `from`, until a task moves them.
  const awaited = keptVolumesOf(view, spec)
    .filter(({ keptAt }) => keptAt.from.length > 0)
    .map(({ id, keptAt }) => ({
      name: id,
      target: keptAt.path,
      reason: "it gets its files only when a new task starts",
      remedies: [`'skep service update --force ${service.name}'`],
    }));
  return [...named, ...anonymous, ...awaited];
}

/** Whether the service's labels accept that no backup holds the data, or it is settings that the tasks only read. */
export function isAccepted(view: View, spec: ServiceSpec, { name, target }: Unsaved): boolean {
  if (declinesBackup(spec, target)) return true;
  if (seemsSettings({ name, target }) && !view.table("mountedFolder").get(withPlainSlashes(name))?.isChanged)
    return true;
  return mayBeSettings(target) && view.table("mountedFolder").get(name)?.isOnlyRead === true;
}

/**
 * Whether a bind mount looks like configuration, such as `nginx.conf`. A user's own edit of such a file looks like a
 * task's write. So a change gives a warning, and fails no `backup run`.
 */
export function seemsSettings({ name, target }: Pick<Unsaved, "name" | "target">): boolean {
  return isBindDirectory(name) && bringsSettings(target);
}

function unsavedUse(view: View, service: Service, { id, mount, place }: DataUse): Unsaved | undefined {
  const { source, volume } = mount;
  const spec = specOf(view, service);
  const because = (reason: string, ...remedies: readonly string[]): Unsaved => ({
    name: source,
    target: mount.target,
    reason,
    remedies,
  });
  if (place === "shared") return because("it is not on a node's local disk");
  if (Object.keys(volume?.driver?.options ?? {}).length > 0) return { ...because("it has driver options"), name: id };
  const home = view.table("volume").get(id)?.home;
  const placed = [...view.table("task").by("service", service.id)].filter((task) => isWanted(task) && isOnNode(task));
  // The advice to keep all replicas on one node, unless the service is global or asks for that already.
  const pin = isGlobal(spec) || asksForOneHome(spec) ? [] : [oneHomeRemedy(spec)];
  if (isBindDirectory(id) && !home) {
    // The backup of a parent directory includes this one, if all tasks run on that parent's home.
    const isAbove = (row: Volume | undefined) => row?.home && placed.every(({ nodeId }) => nodeId === row.home);
    if (withParents(id).some((parent) => isAbove(view.table("volume").get(parent)))) return undefined;
    const remedies = mountsOneFile(view, spec, id)
      ? [singleFileRemedy]
      : [`'skep volume convert ${shellQuote(id)}'`, ...(mount.bind?.createMountpoint ? pin : [])];
    return because("it is a bind mount without a home node", ...remedies, `mount ${id} read-only if it holds no data`);
  }
  if (isBindDirectory(id) && !savesDirectory(id)) return because("its path is too long, or is not normalized");
  const data = localDataOf(spec, service.id, 1).find((each) => each.id === id);
  // The placement of the first task gives a local volume its home.
  if (!home && data?.isOnlyCopy) return placed.length > 0 ? because("it has no home node") : undefined;
  if (!home) return because("it has no home node: each node has its own copy", ...pin);
  // Replicas that share the volume's name write separate copies if they run on other nodes than the home.
  const isElsewhere = !data?.isOwn && placed.some(({ nodeId }) => nodeId !== home);
  return isElsewhere ? because("only the copy on its home node is backed up", ...pin) : undefined;
}

/** Why no backup has the data of a volume with a home. An overdue backup is reported as a problem, and not here. */
function reasonOf({ id, labels, record, row, blocker, savedAs = id }: BackupPlan): string | undefined {
  if (row?.copy?.isAbsent) return undefined;
  if (savedAs !== id) return `its label ${backupReplicas.name} says that ${savedAs} has the same data`;
  if (labels[backupSchedule.name] === "off") return `its label ${backupSchedule.name} is off`;
  if (record.last !== undefined) return undefined;
  return blocker && blocker.kind !== "brief" ? blocker.text : record.failure && "every backup has failed so far";
}
