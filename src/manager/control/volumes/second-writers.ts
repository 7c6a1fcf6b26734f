// Refuses a deploy in which a renamed service would write the same data as its old self, which is still running as an
// *orphan*: a service that is no longer in the Compose file. Pure.

import { isStoredImage, parseImage } from "../../../base/index.ts";
import type { ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import {
  bringsSettings,
  type ChangeFinding,
  type DataChange,
  type DataUse,
  dataName,
  dataWriters,
  deepEqual,
  isJob,
  isLive,
  isStopped,
  replicasOf,
  singleWriterUsesOf,
  writtenDataOf,
} from "../../../model/index.ts";
import { nameKey, type View } from "../../../store/index.ts";
import type { NodeFacts } from "./facts.ts";

export function secondWriters(view: View, change: DataChange, facts: NodeFacts): readonly ChangeFinding[] {
  const { before, after, staying, orphans } = change;
  // These are the orphans. Where the change does not name them, they are the specs in both `before` and `staying`.
  const writers = staying
    .filter((spec) => orphans?.names.includes(nameOf(spec)) ?? before.includes(spec))
    .filter((spec) => !isJob(spec) && runs(view, spec));
  if (writers.length === 0) return [];
  return after
    .filter((spec) => !isJob(spec) && replicasOf(spec) !== 0 && nameOf(spec) !== orphans?.oneOff)
    .flatMap((spec) => {
      const earlier = before.find((old) => nameOf(old) === nameOf(spec) && runs(view, old));
      const known = earlier ? writtenDataOf(earlier).map(({ id }) => id) : [];
      const added = writtenDataOf(spec).filter(({ id, writers }) => !known.includes(id) && writers !== "many");
      return writers.flatMap((orphan) =>
        added.flatMap((use) => conflictOf(orphan, spec, use, change, facts) ?? []).slice(0, 1),
      );
    });
}

function conflictOf(
  orphan: ServiceSpec,
  spec: ServiceSpec,
  { id, mount }: DataUse,
  { orphans }: DataChange,
  facts: NodeFacts,
): ChangeFinding | undefined {
  const theirs = singleWriterUsesOf(orphan).find((use) => use.id === id);
  if (theirs === undefined || facts.isOnlyRead(id, nameOf(orphan))) return undefined;
  const service = nameOf(spec);
  const text = `${nameOf(orphan)} is no longer in the Compose file, but keeps writing to the ${dataName(id)} alongside ${service}, which can corrupt a database`;
  // A different program may share data that no task has written yet. A source with a template, whose `id` differs from
  // it, cannot be checked, so it counts as written.
  if (!takesOver(orphan, spec, mount.target) && id === mount.source && !facts.isWritten(id)) return undefined;
  const remove = `remove ${nameOf(orphan)} with ${orphans?.pruneFlag ?? `'skep service rm ${nameOf(orphan)}'`}`;
  const share = `to share the files, mount them read-only, or set the label ${dataWriters.name}=many`;
  return { service, text, remedies: [remove, share] };
}

/**
 * Whether `spec` looks like `former` under a new name: it has the same command and image. Another program, such as a
 * queue worker or a backup tool, shares the data on purpose, unless both have `skep.data.writers=one`. So does one
 * whose `target` in the container looks like configuration.
 */
export function takesOver(former: ServiceSpec, spec: ServiceSpec, target: string, ignoresImage = false): boolean {
  if ([former, spec].every(({ annotations }) => annotations?.labels[dataWriters.name] === "one")) return true;
  if (bringsSettings(target) || !deepEqual(commandOf(former), commandOf(spec))) return false;
  return ignoresImage || imageKeyOf(former) === imageKeyOf(spec);
}

/** False for a service that is stopped, has finished, or has no replicas. */
function runs(view: View, spec: ServiceSpec): boolean {
  const [service] = view.table("service").by("name", nameKey(nameOf(spec)));
  return service !== undefined && !isStopped(service) && [...view.table("task").by("service", service.id)].some(isLive);
}

/** Identifies the program in an image: its repository without the tag, or the digest of an image that Skep stores. */
export function imageKeyOf({ task }: ServiceSpec): string | undefined {
  const image = task?.container?.image ?? "";
  // The repository of a build is named after its service, so a rename changes it.
  return isStoredImage(image) ? image.split("@")[1] : (parseImage(image)?.path ?? image);
}

const commandOf = ({ task }: ServiceSpec): unknown => [task?.container?.command, task?.container?.args];
const nameOf = ({ annotations }: ServiceSpec): string => annotations?.name ?? "";
