// Finds the same service in another stack that writes the same files, as when one Compose file is deployed under two
// names. Two database servers destroy the folder that they share. Different programs may share a folder. Pure.

import { getOrInsert, isStoredImage, parseImage, SwarmError, shellQuote } from "../../base/index.js";
import type { RivalFolder } from "../../gen/skep/v1/dispatcher.js";
import type { ServiceSpec } from "../../gen/skep/v1/specs.js";
import {
  boundFolderOf,
  bringsSettings,
  cleanPath,
  dataName,
  dataWriters,
  deepEqual,
  hasOneSlot,
  holdsData,
  isBindFolder,
  isJob,
  isWithin,
  lastNameOf,
  placementConstraints,
  satisfiesAll,
  stackOf,
  writtenDataOf,
} from "../../model/index.js";
import { specOf } from "../joins.js";
import type { View } from "../view.js";

/** @limit Volumes: folders of other stacks that a node compares with those of a task */
const rivalFoldersMax = 200;

interface Rival {
  /** The name of the other service. */
  readonly service: string;
  /** The folder or the volume that both write. Of two nested folders, the outer one. */
  readonly id: string;
  /** The name under which the spec writes it, and the name under which the other service does. */
  readonly ids: readonly [own: string, other: string];
}

/** Gives the path of a folder without links, as one node sees it. */
export type RealPathOf = (id: string) => string;

/** Refuses a spec that gets a rival. `before`: the spec that it replaces, whose rivals are only a problem. */
export function requireNoRival(view: View, spec: ServiceSpec, before?: ServiceSpec, realPathOf?: RealPathOf): void {
  const known = before ? [...rivalsOf(view, before, realPathOf)] : [];
  const rival = [...rivalsOf(view, spec, realPathOf)].find(
    ({ service, id }) => !known.some((each) => each.service === service && each.id === id),
  );
  if (rival === undefined) return;
  const text = `${rival.service} already writes the ${dataName(rival.id)}, and ${spec.annotations?.name} would change or destroy its data. Choose one:`;
  throw new SwarmError("FailedPrecondition", [text, ...rivalRemedies(rival)].join("\n  - "));
}

export function rivalOf(view: View, spec: ServiceSpec): Rival | undefined {
  const [first] = rivalsOf(view, spec);
  return first;
}

export function rivalRemedies({ id }: Rival): readonly [string, ...string[]] {
  const share = `to share the files, mount them read-only, or set the label ${dataWriters.name}=many`;
  if (!isBindFolder(id)) return [`remove the volume's "name" or "external", so that each stack gets its own`, share];
  const folder = `./${lastNameOf(id)}`;
  return [
    `give each stack a named volume: 'skep volume convert ${shellQuote(id)}' keeps the present data`,
    `give each stack a folder, such as ${folder}-\${COMPOSE_PROJECT_NAME} (${folder}/\${COMPOSE_PROJECT_NAME} only if no stack writes ${folder})`,
    share,
  ];
}

/** The folders that links could make the same: those of a spec with a new folder, and those of its possible rivals. */
export function foldersToResolve(view: View, spec: ServiceSpec, before?: ServiceSpec): readonly string[] {
  const foldersOf = (each: ServiceSpec) => [...writtenBy(each).keys()].filter(isBindFolder);
  const own = foldersOf(spec);
  if (own.every((id) => before && writtenBy(before).has(id))) return [];
  const others = [...view.table("service").all()]
    .map((service) => specOf(view, service))
    .filter((other) => stackOf(other) !== stackOf(spec) && isSameService(spec, other, true))
    .flatMap(foldersOf);
  return others.length === 0 ? [] : [...own, ...others];
}

/** Pairs the separate folders that would give the spec a rival if a link made them the same. */
export function rivalFoldersOf(view: View, spec: ServiceSpec): readonly RivalFolder[] {
  if (![...writtenBy(spec).keys()].some(isBindFolder)) return [];
  return [...rivalsOf(view, spec, (id) => (isBindFolder(id) ? "/same" : id))]
    .flatMap(({ service, ids: [own, other] }) =>
      isWithin(own, other) || isWithin(other, own) ? [] : { own, other, service },
    )
    .slice(0, rivalFoldersMax);
}

function* rivalsOf(view: View, spec: ServiceSpec, realPathOf: RealPathOf = (id) => id): Iterable<Rival> {
  const own = writtenBy(spec);
  if (own.size === 0) return;
  for (const service of view.table("service").all()) {
    const other = specOf(view, service);
    if (stackOf(other) === stackOf(spec) || service.name === spec.annotations?.name) continue;
    for (const { id, ids, isSameTarget } of overlapsOf(own, writtenBy(other), realPathOf)) {
      // Services with different keys name one volume only on purpose.
      if (!isBindFolder(id) && keyOf(other) !== keyOf(spec)) continue;
      const isSameUse = isSameTarget && ids.some((each) => view.table("volume").get(each)?.home);
      if (isSameService(spec, other, isSameUse) && mayMeet(view, spec, other)) yield { service: service.name, id, ids };
    }
  }
}

/** Pairs the volumes and folders that are the same, or lie inside each other. `id`: the outer one. */
function* overlapsOf(
  a: ReadonlyMap<string, string>,
  b: ReadonlyMap<string, string>,
  realPathOf: RealPathOf,
): Iterable<Omit<Rival, "service"> & { readonly isSameTarget: boolean }> {
  for (const [first, target] of a) {
    for (const [second, otherTarget] of b) {
      const [id, inner] = realPathOf(first).length < realPathOf(second).length ? [first, second] : [second, first];
      if (isWithin(realPathOf(inner), realPathOf(id)))
        yield { id, ids: [first, second], isSameTarget: target === otherTarget };
    }
  }
}

/**
 * Whether two stacks run the same service. Two of three signs must agree: the key in the file, the program, and the use
 * of data that has a home. The name of a built image does not tell its program.
 */
function isSameService(a: ServiceSpec, b: ServiceSpec, isSameUse: boolean): boolean {
  const images = [a, b].map(({ task }) => task?.container?.image ?? "");
  const [first, second] = images.map((image) => lastNameOf(parseImage(image)?.path ?? image));
  if (keyOf(a) === keyOf(b)) return first === second || images.some(isStoredImage) || isSameUse;
  return first === second && isSameUse && deepEqual(commandOf(a), commandOf(b));
}

function commandOf({ task }: ServiceSpec): unknown {
  return [task?.container?.command, task?.container?.args];
}

/** The key of a service or a volume in the Compose file of the spec's stack. */
export function keyOf(spec: ServiceSpec, name = spec.annotations?.name ?? ""): string {
  const prefix = `${stackOf(spec)}_`;
  return name.startsWith(prefix) ? name.slice(prefix.length) : name;
}

/** Constraints may give each stack its own nodes. Constraints that no node meets yet say nothing. */
function mayMeet(view: View, a: ServiceSpec, b: ServiceSpec): boolean {
  const [first = [], second = []] = [a, b].map((spec) => {
    const constraints = placementConstraints(spec);
    return [...view.table("node").all()].filter((node) => satisfiesAll(node, constraints));
  });
  return first.length === 0 || second.length === 0 || first.some((node) => second.includes(node));
}

const writtenBySpec = new WeakMap<ServiceSpec, ReadonlyMap<string, string>>();

/** The path in the container, by folder or volume. Replicas that share a volume can also share it with another stack. */
export function writtenBy(spec: ServiceSpec): ReadonlyMap<string, string> {
  return getOrInsert(writtenBySpec, spec, () => {
    if (stackOf(spec) === undefined || isJob(spec) || dataWriters.of(spec) === "many") return new Map();
    const written = writtenDataOf(spec, spec.annotations?.name).flatMap(({ id: name, mount, place, scope }) => {
      const { target, volume } = mount;
      const id = boundFolderOf(volume?.driver?.options ?? {}) ?? name;
      if (place !== "local" || scope === "task" || !holdsData(id) || bringsSettings(target) || volume?.subpath)
        return [];
      if (isBindFolder(id)) return [[cleanPath(id), target] as const];
      return hasOneSlot(spec) ? [[id, target] as const] : [];
    });
    return new Map(written);
  });
}
