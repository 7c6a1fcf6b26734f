// Warns of new mounts that hide files of an anonymous volume. Only the nodes know whether there are any. Pure.

import type { ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import {
  acceptsEmptyVolumes,
  allMountsOf,
  type ChangeFinding,
  cleanPath,
  dataLabel,
  isJob,
  isWithin,
  keptMountsOf,
  targetPath,
} from "../../../model/index.ts";
import { nameKey, rowsForChange, startedTasksOf, unnamedVolumesOf, type View } from "../../../store/index.ts";
import type { NodeFacts } from "./facts.ts";

/** Finds new mounts, configs and secrets that cover part of an anonymous volume which Skep retains across tasks. */
export function hiddenFiles(
  before: ServiceSpec | undefined,
  after: ServiceSpec,
  facts: NodeFacts,
): readonly ChangeFinding[] {
  if (before === undefined || isJob(before)) return [];
  const service = before.annotations?.name ?? "";
  const oldTargets = targetsOf(before);
  return keptMountsOf(before).flatMap(({ source, target: root }) => {
    const isInside = (path: string): boolean => path !== root && isWithin(path, root);
    const wasVisible = (path: string): boolean => !oldTargets.some((old) => isInside(old) && isWithin(path, old));
    return targetsOf(after)
      .filter((path) => isInside(path) && wasVisible(path) && facts.hasFilesAt(source, path.slice(root.length)))
      .map((path) => ({
        service,
        text: `${service} will no longer see the files that it wrote at ${path}, because a new mount covers that part of the volume ${source}. The files are not deleted. To carry them over, mount it at another path first and copy them with 'skep service exec'`,
      }));
  });
}

/** Finds named volumes that replace an anonymous volume, but may be unable to take over its files. */
export function takeoverConflicts(view: View, after: ServiceSpec, facts: NodeFacts): readonly ChangeFinding[] {
  const service = after.annotations?.name ?? "";
  const named = after.task?.container?.mounts.map(({ source }) => source) ?? [];
  const [{ id: serviceId = "" } = {}] = view.table("service").by("name", nameKey(service));
  const written = startedTasksOf(view, serviceId)
    .flatMap(unnamedVolumesOf)
    .filter((each) => each.isWritten);
  const isWritten = (ids: readonly string[]) =>
    ids.some((id) => view.table("volume").get(id) ?? written.some(({ name }) => name === id));
  // `keptAt.from` lists the anonymous volumes whose files the next task is to move into the named volume `id`.
  return (named.length === 0 ? [] : rowsForChange(view, serviceId, after)).flatMap(({ id, keptAt }) => {
    if (!keptAt?.from.length || !named.includes(id) || facts.contentOf(id) !== "files" || !facts.isWritten(id))
      return [];
    const text = `the volume ${id} is not empty. If it has files with the same names, ${service} would start without the files that it wrote at ${keptAt.path}`;
    // Nothing is at stake if the label accepts an empty start, or if no task has written to the anonymous volumes.
    if (acceptsEmptyVolumes(after.annotations?.labels) || !isWritten(keptAt.from)) return [];
    const remedies = ["to keep them, mount a new volume there", `to accept that, set the label ${dataLabel}=prefer`];
    return { service, text, remedies };
  });
}

function targetsOf(spec: ServiceSpec): readonly string[] {
  const { configs = [], secrets = [] } = spec.task?.container ?? {};
  return [
    ...allMountsOf(spec).map(({ target }) => cleanPath(target)),
    ...configs.flatMap(({ file }) => (file ? targetPath("config", file) : [])),
    ...secrets.flatMap(({ file }) => (file ? targetPath("secret", file) : [])),
  ];
}
