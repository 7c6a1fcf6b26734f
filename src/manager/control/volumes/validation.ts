// The one validator of what a change does to data. Deploys, updates, rollbacks, runs, removals and plans ask it.
//
// A finding with `remedies` refuses the change, and one without is a warning. `validateDataChange` runs these checks:
//
// - Data that a service would lose sight of: `validateLeftData`, `readOnlyLeft`, `unnamedLeft` and `hiddenFiles`.
// - Data that would get a second writer, or be split across nodes: `validateMountedData`, `secondWriters`,
//   `emptyCopies` and `splitTrees`.
// - Data that may not be what the user expects: `firstUses`, `takeoverConflicts`, `olderImages` and `newDirectories`.
//
// No check does I/O. `facts` notes each question that it cannot answer yet, and the caller asks the nodes and validates
// again, in several rounds if an answer raises new questions. Each round costs a wait for the nodes, so a check should
// ask all that it can at once, instead of stopping at its first open question.

import { shellQuote } from "../../../base/index.ts";
import { type Service, UpdateState } from "../../../gen/skep/v1/objects.ts";
import type { ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import {
  bringsSettings,
  type ChangeFinding,
  convertCommand,
  type DataChange,
  type DataFacts,
  type DataFinding,
  dataName,
  dataUsesOf,
  deepEqual,
  isBindDirectory,
  isJob,
  isKeptMount,
  isServing,
  isUpdating,
  isWanted,
  localDataOf,
  type OneOffCommand,
  replacesAllTasks,
  singleWriterUsesOf,
  stackOf,
  validateLeftData,
  withKeptMounts,
  withReplicas,
  writtenDataOf,
} from "../../../model/index.ts";
import {
  atOnce,
  conflictRemedies,
  directoriesToResolve,
  mapInSteps,
  nameKey,
  newWriteConflictsOf,
  releasesOf,
  specsOfStack,
  type View,
  withKeptVolumes,
} from "../../../store/index.ts";
import type { NodeFacts } from "./facts.ts";
import { hiddenFiles, takeoverConflicts } from "./hidden-files.ts";
import { leftDirectoriesOf, mountedSinceMs } from "./mounted-directories.ts";
import { composeLinesFor } from "./mounts.ts";
import { poolFindings } from "./pools.ts";
import { emptyCopies } from "./replicas.ts";
import { secondWriters, takesOver } from "./second-writers.ts";
import { splitTrees } from "./trees.ts";
import { unnamedLosses } from "./unnamed.ts";
import { volumeUsers } from "./users.ts";

/** What the validator has found before the write of one service. */
export interface DataValidation {
  readonly findings: readonly ChangeFinding[];
  /** Whether new tasks may start beside the old ones, because those only read their directories. */
  readonly mayOverlap: boolean;
  /** The directories that the nodes have searched for changes. True: the tasks only read the directory. */
  readonly searched: ReadonlyMap<string, boolean>;
}

export function validateDataChange(view: View, change: DataChange, facts: NodeFacts): readonly DataFinding[] {
  return atOnce(validateDataInSteps(view, change, facts));
}

/** The same with one service a step, for a change of many services. The view must not change between two steps. */
export function* validateDataInSteps(
  view: View,
  change: DataChange,
  facts: NodeFacts,
): Generator<void, readonly DataFinding[]> {
  const { cause, before, after } = change;
  const earlier = Map.groupBy(before, nameOf);
  const earlierOf = (spec: ServiceSpec) => earlier.get(nameOf(spec))?.[0];
  const added = after.filter((spec) => !earlierOf(spec) && dataUsesOf(spec).length > 0);
  const stack = cause === "deploy" ? stackOf(added[0]) : undefined;
  const removed = added.length > 0 && cause !== "rollback" ? leftDirectoriesOf(view, stack, added.map(nameOf)) : [];
  // `kept` is the change with the anonymous volumes that Skep retains added to each spec, as if they were named.
  const withKept = (spec: ServiceSpec) => withKeptVolumes(view, spec);
  const kept = { ...change, before: before.map(withKept), after: after.map(withKept) };
  const earlierKept = Map.groupBy(kept.before, nameOf);
  const earlierKeptOf = (spec: ServiceSpec) => earlierKept.get(nameOf(spec))?.[0];
  yield;
  // Anonymous volumes are left out here, because `unnamedLeft` reports them.
  const left = validateLeftData({ ...kept, before: before.map((spec) => withKeptMounts(spec, [])) }, removed, facts);
  return [
    ...left,
    ...readOnlyLeft(view, change, facts),
    ...(yield* mapInSteps(after, (spec) => validateMountedData(view, spec, earlierOf(spec), facts))).flat(),
    ...(yield* mapInSteps(after, (spec) => firstUses(view, spec, earlierOf(spec), facts))).flat(),
    ...yieldingToFailure(view, change, [
      ...unnamedLeft(view, kept),
      ...(yield* mapInSteps(after, (spec) => takeoverConflicts(view, spec, facts))).flat(),
      ...emptyCopies(view, change),
    ]),
    ...(yield* mapInSteps(kept.after, (spec) => hiddenFiles(earlierKeptOf(spec), spec, facts))).flat(),
    ...secondWriters(view, change, facts),
    ...splitTrees(view, change, facts),
    ...poolFindings(view, change, facts),
    ...(cause === "rollback" || cause === "return" ? olderImages(kept, facts) : []),
    ...(cause === "deploy" ? newDirectories(view, change, facts) : []),
  ];
}

/**
 * Softens these refusals for the rollback of a stack (`rollback`) or of one service (`return`). After a failed deploy
 * or update they become warnings. Otherwise a user can override them, but only in the rollback of a stack.
 */
function yieldingToFailure(
  view: View,
  { cause, before }: DataChange,
  findings: readonly ChangeFinding[],
): readonly ChangeFinding[] {
  if (findings.length === 0 || (cause !== "rollback" && cause !== "return")) return findings;
  const [release] = cause === "rollback" ? releasesOf(view, stackOf(before[0]) ?? "") : [];
  const services = before.flatMap((spec) => [...view.table("service").by("name", nameKey(nameOf(spec)))]);
  if ((release && release.result !== "converged") || services.some((service) => isFailing(view, service)))
    return findings.map((each) => ({ ...each, remedies: undefined }));
  return cause === "rollback" ? findings.map((each) => ({ ...each, risk: "data" })) : findings;
}

/** Whether the service's last update has not finished, or not all of its tasks run. */
function isFailing(view: View, service: Service): boolean {
  if (isUpdating(service) || service.updateStatus?.state === UpdateState.PAUSED) return true;
  return [...view.table("task").by("service", service.id)].some((task) => isWanted(task) && !isServing(task));
}

/** The change of one service, beside the other services of its stack. */
export function changeOfService(
  view: View,
  spec: ServiceSpec,
  before: ServiceSpec | undefined,
  isRollback = false,
): DataChange {
  const stack = before && dataUsesOf(before).length > 0 ? stackOf(spec) : undefined;
  const staying = specsOfStack(view, stack).filter((each) => nameOf(each) !== nameOf(spec));
  return { cause: isRollback ? "return" : "update", before: before ? [before] : [], after: [spec], staying };
}

/** Validates the data that a spec gets. Without `facts` only the rows count, so that the write itself can ask again. */
export function validateMountedData(
  view: View,
  spec: ServiceSpec,
  before?: ServiceSpec,
  facts?: NodeFacts,
): readonly ChangeFinding[] {
  const service = nameOf(spec);
  const links = facts?.linksOn(directoriesToResolve(view, spec, before)) ?? [];
  // Paths are compared as they are written, and then as each node resolves its symlinks.
  const conflicts = [undefined, ...links].flatMap((realPathOf) => newWriteConflictsOf(view, spec, before, realPathOf));
  const shared = conflicts.flatMap((conflict): ChangeFinding | readonly [] => {
    const { service: other, id, ids, target, hasHome, isSameService } = conflict;
    // Only a second instance of the same program is refused, because different programs may share files on purpose. A
    // target that looks like configuration is not refused either: a user's own edit looks like a task's write.
    const wouldRefuse = isSameService && !bringsSettings(target);
    // `ids[1]` is the other service's path. If nothing has changed there yet, that service may only be reading it,
    // which its first task will show.
    const reader = hasHome ? undefined : facts?.possibleReaderOf(ids[1], other);
    if (reader && wouldRefuse) facts?.undecided.set(reader, id);
    if (!hasHome && (facts?.isOnlyRead(ids[1], other) ?? true)) return [];
    const writes = `${other} ${reader && !wouldRefuse ? "may write" : "already writes"} the ${dataName(id)}`;
    const remedies = conflictRemedies(conflict);
    if (wouldRefuse) return { service, text: `${writes}, and ${service} would change or destroy its data`, remedies };
    return {
      service,
      text: `${writes}, and ${service} will mount it too. Two servers on the same files can corrupt a database. If you intend ${remedies.at(-1)}`,
    };
  });
  const converted = dataUsesOf(spec).flatMap(({ id }): ChangeFinding | readonly [] => {
    const volume = view.table("volume").get(id)?.convertedTo;
    if (volume === undefined) return [];
    const remedies = [
      ["mount that volume instead", ...composeLinesFor([spec], id, volume)].join("\n"),
      `'skep volume dismiss ${shellQuote(id)}' allows mounting the old directory again`,
    ];
    return {
      service,
      text: `the directory ${id} was converted to the volume ${volume}, and does not contain any later writes`,
      remedies,
    };
  });
  return [...shared, ...converted];
}

/**
 * Refuses a one-off task that runs the service's default command, such as a second database server, on the service's
 * data. That holds even while the service has no task, because it may get one at any time.
 */
export function validateRunData(
  spec: ServiceSpec,
  { argv, entrypoint, sharesData }: OneOffCommand,
  facts: NodeFacts,
): readonly ChangeFinding[] {
  if (entrypoint.length > 0 || (argv.length > 0 && !deepEqual(argv, spec.task?.container?.args))) return [];
  // A run never writes the retained volume of a running service, unless it is asked to.
  const uses = singleWriterUsesOf(withReplicas(spec, 1)).filter(({ mount }) => sharesData || !isKeptMount(mount));
  return uses.flatMap(({ id }) => {
    const text = `the default command of ${nameOf(spec)} would be a second writer of the ${dataName(id)}`;
    return facts.isOnlyRead(id)
      ? []
      : { service: nameOf(spec), text, remedies: ["specify a different command, such as sh"] };
  });
}

/** Refuses to remove the volumes of a stack while a service or a move needs one. */
export function validateDataRemoval(view: View, stack: string, volumes: readonly string[]): readonly ChangeFinding[] {
  const users = volumeUsers(view);
  return volumes.flatMap((id) => {
    const service = users.get(id)?.[0]?.service.name ?? "";
    if (service === "" && !view.table("volume").get(id)?.move) return [];
    const [why, remedy] = service
      ? [`is in use by service ${service}`, "remove that service first"]
      : ["is moving", "try again later"];
    return { service, text: `cannot remove the volumes of stack ${stack}: ${id} ${why}`, remedies: [remedy] };
  });
}

/** Whether the new tasks may start beside the old tasks, because those only read all that they could write. */
export function onlyReads(view: View, before: ServiceSpec, after: ServiceSpec, facts: NodeFacts): boolean {
  const [old = [], next = []] = [before, after].map((spec) => writtenDataOf(spec));
  const isDirectory = [...old, ...next].every(
    ({ id, mount }) => isBindDirectory(id) && id === mount.source && !facts.hasHome(id),
  );
  if (old.length === 0 || !isDirectory || !replacesAllTasks(before, after)) return false;
  // Each directory is asked for at once, so that the nodes search them together.
  return !next
    .concat(old)
    .map(({ id }) => mountedSinceMs(view, id) === undefined || facts.isOnlyRead(id))
    .includes(false);
}

/** Warns when a service stops mounting data that it wrote earlier, although its last mount of it was read-only. */
function readOnlyLeft(view: View, { before, after, staying }: DataChange, facts: NodeFacts): readonly ChangeFinding[] {
  const isSeen = (id: string) => [...after, ...staying].some((spec) => dataUsesOf(spec).some((use) => use.id === id));
  return before.flatMap((spec) =>
    dataUsesOf(spec).flatMap(({ id, kind, mount }) => {
      const service = nameOf(spec);
      const row = view.table("volume").get(id);
      if (kind === "data" || mount.files || !row?.home || row.service !== service || isSeen(id)) return [];
      const text = `${service} no longer mounts the ${dataName(id)}. Its files stay on their node`;
      return facts.isWritten(id) ? { service, text } : [];
    }),
  );
}

/** Warns of data that is new to a service, if only a backup has it, or if its volume binds a local directory. */
function firstUses(view: View, spec: ServiceSpec, before: ServiceSpec | undefined, facts: NodeFacts) {
  const service = nameOf(spec);
  const known = before ? dataUsesOf(before, "").map(({ id }) => id) : [];
  return localDataOf(spec, "", 1).flatMap(({ id, directory = id, isOnlyCopy }): ChangeFinding | readonly [] => {
    if (!isOnlyCopy || known.includes(id)) return [];
    if (directory !== id && !facts.isShared(directory)) {
      const text = `The volume ${id} binds ${directory}, which is not on a network file system. It stays on the node of its first task: Skep cannot move it, and the task waits while that node is down`;
      return { service, text };
    }
    const text = `The ${dataName(id)} was removed, so ${service} may start empty. 'skep backup restore ${shellQuote(id)}' restores its data`;
    return !before && view.table("backup").get(id)?.last && !view.table("volume").get(id) ? { service, text } : [];
  });
}

/**
 * Finds the files in anonymous volumes that a removal, a rename or a rollback would lose. An update is checked in its
 * own transaction instead, because only the stored spec tells whether tasks are replaced.
 */
function unnamedLeft(view: View, { cause, before, after, staying }: DataChange): readonly ChangeFinding[] {
  const remaining = Map.groupBy([...after, ...staying], nameOf);
  const namesBefore = new Set(before.map(nameOf));
  const added = after.filter((each) => !isJob(each) && !namesBefore.has(nameOf(each)));
  return before.flatMap((spec) => {
    const [next] = remaining.get(nameOf(spec)) ?? [];
    if (next) return cause === "rollback" || cause === "return" ? unnamedLosses(view, spec, next) : [];
    const successor = added.find((each) => takesOver(spec, each, ""));
    return unnamedLosses(view, spec, undefined, successor);
  });
}

/** Warns when a rollback would start an earlier image on data that the newer image has written. */
function olderImages({ before, after }: DataChange, facts: NodeFacts): readonly DataFinding[] {
  const byName = Map.groupBy(before, nameOf);
  const namesAfter = new Set(after.map(nameOf));
  const removed = before.filter((each) => !namesAfter.has(nameOf(each)));
  return after.flatMap((spec) =>
    // A service that the rollback brings back may follow one that it removes, as after a rename.
    (byName.get(nameOf(spec)) ?? removed).flatMap((newer) => {
      const isOlder = newer.task?.container?.image !== spec.task?.container?.image;
      const data = isOlder ? sharedSingleWriterData(newer, spec, facts) : undefined;
      if (data === undefined) return [];
      const text = `${nameOf(spec)} reverts to its earlier image, which must be able to read what the newer image wrote to ${data}`;
      return { service: nameOf(spec), formerService: nameOf(newer), data, text };
    }),
  );
}

function sharedSingleWriterData(writer: ServiceSpec, other: ServiceSpec, facts: DataFacts): string | undefined {
  const ids = writtenDataOf(other).map(({ id }) => id);
  return ids.length === 0 ? undefined : singleWriterData(writer, facts).find((id) => ids.includes(id));
}

/** The data that one task at a time may write, and that a task has written. A template stands for unknown data. */
export function singleWriterData(spec: ServiceSpec, facts: DataFacts): readonly string[] {
  return singleWriterUsesOf(spec).flatMap(({ id, mount }) => (id !== mount.source || facts.isWritten(id) ? id : []));
}

/** Names each directory of the project that the stack begins to write. */
function newDirectories(view: View, { before, after, ends }: DataChange, facts: NodeFacts): readonly DataFinding[] {
  const old = before.flatMap((spec) => writtenDataOf(spec)).map(({ id }) => id);
  return after.flatMap((spec) =>
    writtenDataOf(spec).flatMap(({ id, mount }) => {
      // `end` is the part of the path that is the same in every checkout, such as `/data` for `./data`.
      const end = ends?.get(id);
      if (end === undefined || old.some((path) => path.endsWith(end)) || view.table("volume").get(id)?.convertedTo)
        return [];
      if (
        bringsSettings(mount.target) ||
        facts.isFile(id) ||
        (mountedSinceMs(view, id) !== undefined && facts.isOnlyRead(id))
      )
        return [];
      const text = `the directory ${id} stays on the node that first mounts it, and a drain moves it only with --move-directories. ${convertCommand(id)} turns it into a named volume`;
      return { service: nameOf(spec), text, newDirectory: id };
    }),
  );
}

function nameOf({ annotations }: ServiceSpec): string {
  return annotations?.name ?? "";
}
