// Lists the read-only bind mounts that no backup contains, and the parts of a mounted path that a backup has left out.
// Pure.

import type { UnsavedPath } from "../../../docker/index.ts";
import { backupSchedule, backupUnsaved, isWithin, savesCheckouts, withPlainSlashes } from "../../../model/index.ts";
import {
  type BackupPlan,
  type CheckoutPath,
  checkoutPathsMax,
  checkoutsOf,
  declinesBackup,
  type View,
} from "../../../store/index.ts";
import { compareNatural } from "../names.ts";

export function unsavedPaths(view: View, plans: readonly BackupPlan[]): readonly UnsavedPath[] {
  const isOn = savesCheckouts(view.cluster);
  // A *checkout* is a project's directory on a node. `others` are the mounts that its backup is not meant to hold.
  const others = checkoutsOf(view).flatMap(({ others, surplus }) =>
    others.map((each) => [each, reasonOf(each, isOn, surplus.includes(each))] as const),
  );
  // These paths are meant to be in a backup. Each gets a reason if the backup left it out, or none has succeeded.
  const left = plans.flatMap(({ checkout, record, blocker }) =>
    (checkout?.paths ?? []).map((each) => {
      const why = record.last ? undefined : (blocker?.text ?? (record.failure && "every backup has failed so far"));
      return [each, record.last?.paths?.left[each.path] ?? why] as const;
    }),
  );
  // A path that tasks write is reported as unsaved data instead.
  const whole = [...others, ...left].flatMap(([{ path, writers, services, isInProject, isDeclined }, Reason]) =>
    writers.length > 0 || !Reason
      ? []
      : {
          Name: path,
          Services: services.map(({ name }) => name).sort(compareNatural),
          Reason,
          ...(!isOn && isInProject && !isDeclined && { NeedsCheckouts: true }),
        },
  );
  return [...whole, ...plans.flatMap(unsavedParts)].sort((a, b) => compareNatural(a.Name, b.Name));
}

/** What the last backup has left out inside its paths, unless the labels of all services that see it accept that. */
function unsavedParts({ id, checkout, record }: BackupPlan): readonly UnsavedPath[] {
  const mounted = [...(checkout?.paths ?? []), ...(checkout?.others ?? [])];
  return Object.entries(record.last?.paths?.left ?? {}).flatMap(([Name, Reason]) => {
    if (mounted.some(({ path }) => path === Name)) return [];
    const uses = (checkout?.paths ?? []).flatMap(({ path, uses }) => (isWithin(Name, path) ? uses : []));
    const names = uses.flatMap(({ service, spec, mount: { source, target } }) =>
      declinesBackup(spec, target + Name.slice(withPlainSlashes(source).length), false) ? [] : service.name,
    );
    return names.length > 0 ? { Name, Services: [...new Set(names)].sort(compareNatural), Reason, PartOf: id } : [];
  });
}

function reasonOf({ role, isInProject, isDeclined }: CheckoutPath, isOn: boolean, isSurplus: boolean): string {
  if (isSurplus) return `the backup of a project's files holds at most ${checkoutPathsMax} mounted paths`;
  if (!isInProject) return role === "data" ? "it is data without a home node" : "it is a host path";
  if (isDeclined) return `the label ${backupSchedule.name} or ${backupUnsaved.name} excludes it`;
  return isOn
    ? "the project's files are backed up on another node"
    : "it is in a checkout on the node: run 'skep backup update --checkouts on'";
}
