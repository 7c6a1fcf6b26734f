// Finds the services of other stacks that may write the same files, as when one Compose file is deployed under two
// names. Two database servers destroy the directory that they share. Pure.

import { isStoredImage, shellQuote } from "../../base/index.ts";
import type { RivalFolder } from "../../gen/skep/v1/dispatcher.ts";
import type { ServiceSpec } from "../../gen/skep/v1/specs.ts";
import {
  boundDirectoryOf,
  bringsSettings,
  cleanPath,
  dataWriters,
  deepEqual,
  hasOneSlot,
  isBindDirectory,
  isDataSource,
  isJob,
  lastNameOf,
  pathsOverlap,
  placementConstraints,
  satisfiesAll,
  stackOf,
  withParents,
  withPlainSlashes,
  writtenDataOf,
} from "../../model/index.ts";
import { derived } from "../derived.ts";
import { keyOf, overlapKeys, programOf, twinKeys } from "../index-keys.ts";
import { servicesBy, specOf } from "../joins.ts";
import { nameKey } from "../schema.ts";
import type { View } from "../view.ts";
import { hasFirmHome } from "./homes.ts";
import { directoriesInTree } from "./trees.ts";

/** Directories of other stacks that a node compares with those of a task. */
const conflictingDirectoriesMax = 200;

export interface WriteConflict {
  /** The name of the other service. */
  readonly service: string;
  /** The directory or the volume that both write. Of two nested directories, the outer one. */
  readonly id: string;
  /** The name under which the spec writes it, and the name under which the other service does. */
  readonly ids: readonly [own: string, other: string];
  /** The path in the spec's container. */
  readonly target: string;
  readonly hasHome: boolean;
  /** Both seem to run the same program. Different programs may share a directory on purpose. */
  readonly isSameService: boolean;
}

/** Gives the path of a directory without links, as one node sees it. */
export type RealPathOf = (id: string) => string;

/** The conflicts that `spec` adds. Those that the previous spec `before` already had are only reported as a problem. */
export function newWriteConflictsOf(
  view: View,
  spec: ServiceSpec,
  before?: ServiceSpec,
  realPathOf?: RealPathOf,
): readonly WriteConflict[] {
  const known = before ? writeConflictsOf(view, before, realPathOf) : [];
  return writeConflictsOf(view, spec, realPathOf).filter(
    ({ service, id }) => !known.some((each) => each.service === service && each.id === id),
  );
}

/**
 * Whether the conflict is a lasting problem. It is if the data has a *home*, a node that is on record as having it. It
 * also is if the same service writes it from both stacks, unless it looks like configuration or is only ever read.
 */
function isContested(view: View, { ids, target, hasHome, isSameService }: WriteConflict): boolean {
  return hasHome || (isSameService && !bringsSettings(target) && !ids.some((id) => isOnlyRead(view, id)));
}

export function conflictRemedies({ id }: WriteConflict): readonly [string, ...string[]] {
  const share = `to share the files, mount them read-only, or set the label ${dataWriters.name}=many`;
  if (!isBindDirectory(id)) return [`remove the volume's "name" or "external", so that each stack gets its own`, share];
  const directory = `./${lastNameOf(id)}`;
  return [
    `give each stack a named volume: 'skep volume convert ${shellQuote(id)}' preserves the current data`,
    `give each stack its own directory, such as ${directory}-\${COMPOSE_PROJECT_NAME} (${directory}/\${COMPOSE_PROJECT_NAME} only if no stack writes ${directory})`,
    share,
  ];
}

/**
 * The directories that links could make the same: those of a spec with a new directory, and those of its possible
 * conflicting writers.
 */
export function directoriesToResolve(view: View, spec: ServiceSpec, before?: ServiceSpec): readonly string[] {
  const own = directoriesOf(spec);
  if (own.every((id) => before && writtenBy(before).has(id))) return [];
  const others = twinsOf(view, spec).flatMap(({ spec: other }) => directoriesOf(other));
  return others.length === 0 ? [] : [...own, ...others];
}

/** Pairs the separate directories that would give the spec a conflicting writer if a link made them the same. */
export function conflictingDirectoriesOf(view: View, spec: ServiceSpec): readonly RivalFolder[] {
  if (![...writtenBy(spec).keys()].some(isBindDirectory)) return [];
  const rivals: RivalFolder[] = [];
  // Pretend that all directories are one, to find the pairs that would then conflict.
  const realPathOf: RealPathOf = (id) => (isBindDirectory(id) ? "/same" : id);
  for (const conflict of conflictsWith(view, spec, twinsOf(view, spec), realPathOf)) {
    if (rivals.length === conflictingDirectoriesMax) break;
    const [own, other] = conflict.ids;
    const isRival = conflict.isSameService && !bringsSettings(conflict.target) && isContested(view, conflict);
    if (isRival && !pathsOverlap(own, other)) rivals.push({ own, other, service: conflict.service });
  }
  return rivals;
}

/**
 * Lists the services of other stacks that write the same path, a path inside a directory with a home, or, if they seem
 * to be this same service, any path above or below.
 */
function writeConflictsOf(view: View, spec: ServiceSpec, realPathOf?: RealPathOf): readonly WriteConflict[] {
  const ids = [...writtenBy(spec).keys()];
  const others = writersOf(view, spec, realPathOf ? [...ids, ...ids.map(realPathOf)] : ids);
  // A *twin*, the same service in another stack, may reach these files through a symlink that the nodes have resolved.
  const twins = realPathOf ? twinsOf(view, spec) : [];
  return [...conflictsWith(view, spec, distinct([...others, ...twins]), realPathOf)];
}

/**
 * The conflict that is a lasting problem, preferably one with the same service. It looks only where one can be, because
 * every stack may write one directory, such as that of the logs.
 */
export function contestedConflictOf(view: View, spec: ServiceSpec): WriteConflict | undefined {
  const written = [...writtenBy(spec)];
  const rowsAround = (id: string) => (isBindDirectory(id) ? directoriesInTree(view, id) : [{ id }]);
  const homed = written.flatMap(([id]) => (rowsAround(id).some((row) => hasFirmHome(view, row.id)) ? id : []));
  const changed = written.flatMap(([id, target]) => (bringsSettings(target) || isOnlyRead(view, id) ? [] : id));
  const contested = (others: readonly Writer[]) =>
    conflictsWith(view, spec, others).filter((each) => isContested(view, each));
  const twins = twinsWriting(view, spec, [...homed, ...changed]);
  return (
    contested(twins).find(({ isSameService }) => isSameService) ?? contested(writersOf(view, spec, homed)).next().value
  );
}

/** The spec's data without a home that the same service of another stack may write too. */
export function dataSharedWithTwins(view: View, spec: ServiceSpec): readonly string[] {
  return [...writtenBy(spec).keys()].flatMap(
    (id) =>
      conflictsWith(view, spec, twinsWriting(view, spec, [id])).find(
        ({ ids, hasHome, isSameService }) => ids[0] === id && isSameService && !hasHome,
      )?.ids ?? [],
  );
}

interface Writer {
  readonly name: string;
  readonly spec: ServiceSpec;
  readonly keys: readonly string[];
}

/** The writing services with this key in the `data` index. For `=NAME`, also the one whose retained volume that is. */
const writersWith = derived((view, key): readonly Writer[] => {
  const keeper = key.startsWith("=") && view.table("volume").get(key.slice(1))?.keptAt?.service;
  const keepers = keeper ? view.table("service").by("name", nameKey(keeper)) : [];
  return [...servicesBy(view, "data", key), ...keepers].flatMap((service) => {
    const spec = specOf(view, service);
    return writtenBy(spec).size === 0 ? [] : { name: service.name, spec, keys: twinKeys(spec) };
  });
});

/** The services of other stacks that may write at, above or below these paths. */
function writersOf(view: View, spec: ServiceSpec, ids: readonly string[]): readonly Writer[] {
  return ofOtherStacks(view, spec, ids.flatMap(overlapKeys));
}

/** The spec's *twins*: services of other stacks that have directories, and seem to be this same service. */
function twinsOf(view: View, spec: ServiceSpec): readonly Writer[] {
  return ofOtherStacks(view, spec, twinKeys(spec));
}

function twinsWriting(view: View, spec: ServiceSpec, ids: readonly string[]): readonly Writer[] {
  const own = twinKeys(spec);
  return writersOf(view, spec, ids).filter(({ keys }) => keys.some((key) => own.includes(key)));
}

function ofOtherStacks(view: View, spec: ServiceSpec, keys: readonly string[]): readonly Writer[] {
  const all = [...new Set(keys)].flatMap((key) => writersWith(view, key));
  return distinct(all.filter((each) => stackOf(each.spec) !== stackOf(spec) && each.name !== spec.annotations?.name));
}

const distinct = (all: readonly Writer[]) => [...new Map(all.map((each) => [each.name, each])).values()];
const directoriesOf = (spec: ServiceSpec) => [...writtenBy(spec).keys()].filter(isBindDirectory);
const isOnlyRead = (view: View, id: string) => view.table("mountedFolder").get(id)?.isOnlyRead === true;

function conflictsWith(
  view: View,
  spec: ServiceSpec,
  others: readonly Writer[],
  realPathOf: RealPathOf = (id) => id,
): IteratorObject<WriteConflict, undefined> {
  // With a final slash, a path is a prefix of exactly the paths within it.
  const resolved = (each: ServiceSpec) =>
    Array.from(writtenBy(each), ([id, target]) => ({ id, target, real: `${withPlainSlashes(realPathOf(id))}/` }));
  const own = resolved(spec);
  // Two services with many directories must not compare each pair of them.
  const ownPaths = new Set(own.map(({ real }) => real.slice(0, -1)));
  const ownAndAbove = new Set([...ownPaths].flatMap(withParents));
  const mayOverlap = (path: string) => ownAndAbove.has(path) || withParents(path).some((each) => ownPaths.has(each));
  const isHomed = (id: string): boolean => hasFirmHome(view, id);
  return others.values().flatMap(({ name, spec: other }) => {
    const pairs = resolved(other)
      .filter(({ real }) => mayOverlap(real.slice(0, -1)))
      .flatMap((theirs) =>
        own
          .filter(({ real }) => real.startsWith(theirs.real) || theirs.real.startsWith(real))
          .map((mine) => [mine, theirs] as const),
      );
    if (pairs.length === 0 || !mayMeet(view, spec, other)) return [];
    // A key is the service's name in its Compose file, such as `db` for `shop_db`.
    const hasSameKey = keyOf(other) === keyOf(spec);
    const isSameIf = { sameUse: isSameService(spec, other, true), otherUse: isSameService(spec, other, false) };
    return pairs.flatMap(([mine, theirs]): WriteConflict | readonly [] => {
      const ids = [mine.id, theirs.id] as const;
      const { id } = mine.real.startsWith(theirs.real) ? theirs : mine;
      const { target } = mine;
      const hasHome = ids.some(isHomed);
      // Services with different keys name one volume only on purpose.
      const isSame =
        (isBindDirectory(id) || hasSameKey) && isSameIf[hasHome && target === theirs.target ? "sameUse" : "otherUse"];
      // Different programs conflict only on the very same path, or if the outer directory has a home.
      return isSame || mine.real === theirs.real || isHomed(id)
        ? { service: name, id, ids, target, hasHome, isSameService: isSame }
        : [];
    });
  });
}

/**
 * Whether two stacks run the same service. Two of three signs must agree: the key in the file, the program, and the use
 * of data that has a home. The name of a built image does not tell its program.
 */
function isSameService(a: ServiceSpec, b: ServiceSpec, isSameUse: boolean): boolean {
  const images = [a, b].map(({ task }) => task?.container?.image ?? "");
  const [first, second] = [a, b].map(programOf);
  if (keyOf(a) === keyOf(b)) return first === second || images.some(isStoredImage) || isSameUse;
  return first === second && isSameUse && deepEqual(commandOf(a), commandOf(b));
}

function commandOf({ task }: ServiceSpec): unknown {
  return [task?.container?.command, task?.container?.args];
}

/** Constraints may give each stack its own nodes. Constraints that no node meets yet say nothing. */
function mayMeet(view: View, a: ServiceSpec, b: ServiceSpec): boolean {
  if ([a, b].some((spec) => placementConstraints(spec).length === 0)) return true;
  const [first = [], second = []] = [a, b].map((spec) => {
    const constraints = placementConstraints(spec);
    return [...view.table("node").all()].filter((node) => satisfiesAll(node, constraints));
  });
  return first.length === 0 || second.length === 0 || first.some((node) => second.includes(node));
}

const writtenBySpec = new WeakMap<ServiceSpec, ReadonlyMap<string, string>>();

/**
 * The path in the container, by directory or volume. Replicas that share a volume can also share it with another stack.
 */
export function writtenBy(spec: ServiceSpec): ReadonlyMap<string, string> {
  return writtenBySpec.getOrInsertComputed(spec, () => {
    if (stackOf(spec) === undefined || isJob(spec) || dataWriters.of(spec) === "many") return new Map();
    const written = writtenDataOf(spec, spec.annotations?.name).flatMap(({ id: name, mount, place, scope }) => {
      const { target, volume } = mount;
      const id = boundDirectoryOf(volume?.driver?.options ?? {}) ?? name;
      if (place !== "local" || scope === "task" || !isDataSource(id) || volume?.subpath) return [];
      if (isBindDirectory(id)) return [[cleanPath(id), target] as const];
      return hasOneSlot(spec) ? [[id, target] as const] : [];
    });
    return new Map(written);
  });
}
