// Finds the data that a change would take from its service. It compares a stack as a whole, so a service with a new
// name is still that service. `./data` has another path in each checkout, and a deploy keeps the path with the data. Pure.
//
// For each volume or directory that a service writes before the change:
//
// 1. Its *successors* are the service of the same name, or else all new services.
// 2. If a successor still mounts it, the only possible finding is a warning about a new target path.
// 3. Otherwise a *swap* is sought: other data that takes its place. The kind of swap says how likely that is a mistake.
// 4. `validate` decides. The same path in another checkout keeps the old directory, unless the new one has files.
//    Written data is protected by a refusal in a stack's rollback, and in the swaps of `refusalOf`. Other cases get a
//    warning, or nothing if no files are at stake.
//
// For example, `db` mounts `./data`, and was deployed from /srv/a. Now it is deployed from /srv/b:
//
// - /srv/b/data is missing or empty: the deploy goes on mounting /srv/a/data, and says so.
// - /srv/b/data has files, and tasks have written /srv/a/data: the deploy is refused, because either could be meant.
// - /srv/b/data has files, and nothing was written: the deploy switches silently, as for a directory of settings.

import { shellQuote } from "../../base/index.ts";
import type { ServiceSpec } from "../../gen/skep/v1/specs.ts";
import { stackOf } from "../access/confinement/stacks.ts";
import type { ChangeFinding } from "../findings.ts";
import { isJob } from "../services/policy.ts";
import { dataName, isBindDirectory } from "./data.ts";
import { bringsSettings, isWithin, lastNameOf, withPlainSlashes } from "./directories.ts";
import { type DataUse, dataUsesOf, writtenDataOf } from "./uses.ts";

export interface DataChange {
  /** `return` is the rollback of one service, and `rollback` that of a stack. */
  readonly cause: "deploy" | "update" | "return" | "rollback";
  /** The services that the change replaces or removes. */
  readonly before: readonly ServiceSpec[];
  readonly after: readonly ServiceSpec[];
  /** The stack's other services. A deploy without `--prune` has its orphans here and in `before`. */
  readonly staying: readonly ServiceSpec[];
  /** The release to which a rollback returns. */
  readonly release?: number;
  /** In a deploy: the services that stay although the file no longer has them. */
  readonly orphans?: {
    readonly names: readonly string[];
    /** The flag that would remove them. Undefined: some belong to the project's other files, and should stay. */
    readonly pruneFlag: string | undefined;
    /** The service of `after` that only gets a one-off task. */
    readonly oneOff: string;
  };
  /** In a deploy: each path that depends on the checkout, with the end that it has in every checkout. */
  readonly ends?: ReadonlyMap<string, string>;
}

/** What the nodes and the rows say about a volume or a directory. */
export interface DataFacts {
  /**
   * `blank`: a directory is empty, or has only files such as `.gitkeep`. `unknown`: a node that may have it is silent.
   */
  contentOf(id: string): "files" | "blank" | "missing" | "unknown";
  realPathOf(id: string): string;
  /** False: it has no files, or none has changed since a task got it. */
  isWritten(id: string): boolean;
  hasHome(id: string): boolean;
  /** The directory from which `volume convert` made this volume. */
  formerDirectoryOf(id: string): string | undefined;
}

/** Data that a service writes, or wrote until it was removed. */
export interface HeldData {
  readonly service: string;
  readonly id: string;
  /** Empty: it is not known any more. */
  readonly target: string;
  /** Absent: the service was removed. */
  readonly writer?: { readonly spec: ServiceSpec; readonly use: DataUse };
}

export interface DataFinding extends ChangeFinding {
  /** The deploy mounts the directory `from` in place of `to`, which the file names. */
  readonly keeps?: { readonly from: string; readonly to: string };
  /** The finding advises a volume in place of this new directory. */
  readonly newDirectory?: string;
  /** In a rollback: the data at risk, and the service that writes it now. */
  readonly data?: string;
  readonly formerService?: string;
}

/** `removed`: the data of the stack's removed services. */
export function validateLeftData(
  change: DataChange,
  removed: readonly HeldData[],
  facts: DataFacts,
): readonly DataFinding[] {
  // A directory with project files stays mounted under `:ro` if a task has written there.
  const held = change.before.flatMap((spec) =>
    [...writtenDataOf(spec), ...dataUsesOf(spec).filter(({ kind, mount }) => kind !== "data" && mount.files)]
      .filter(({ scope }) => scope !== "task")
      .map((use): HeldData => ({ service: nameOf(spec), id: use.id, target: use.mount.target, writer: { spec, use } })),
  );
  // A pre_start step has the mounts of its service.
  const ofServices = new Set(held.flatMap(({ id, writer }) => (writer && !isJob(writer.spec) ? id : [])));
  const isStep = ({ id, writer }: HeldData) => writer && isJob(writer.spec) && ofServices.has(id);
  const successorsOf = successorsIn(change);
  const known = new Set([...held, ...removed].map(({ service, id }) => `${service} ${id}`));
  const had = (service: string, id: string) => known.has(`${service} ${id}`);
  return [...held.filter((data) => !isStep(data)), ...removed].flatMap((data) => {
    const successors = successorsOf(data);
    const mounts = (spec: ServiceSpec) => dataUsesOf(spec).some(({ id }) => id === data.id);
    if (successors.some(mounts)) return validateTarget(data, successors, facts) ?? [];
    // A service that returns to its own data does not succeed another removed service.
    const isNew = (successor: ServiceSpec, { id }: DataUse) =>
      !had(data.service, id) && (data.writer !== undefined || !had(nameOf(successor), id));
    // A service that the command does not name goes on with its data. A new one can only mistake the path of that data.
    const goesOn =
      change.orphans?.names.includes(data.service) === false &&
      change.staying.some((spec) => nameOf(spec) === data.service);
    // `other` swaps, and those into a subdirectory, are then unrelated to that service.
    const isRelevant = ({ kind, to }: Swap) => !goesOn || (kind !== "other" && !isWithin(to, data.id));
    const swaps = successors
      .flatMap((successor) =>
        writtenDataOf(successor).flatMap((use) =>
          isNew(successor, use) ? (swapOf(change, data, successor, use, facts) ?? []) : [],
        ),
      )
      .filter(isRelevant);
    const swap =
      swaps.findLast(({ kind }) => kind === "checkout") ??
      swaps.at(-1) ??
      readerSwapOf(change, data, successors, facts);
    const covers = (spec: ServiceSpec) => dataUsesOf(spec).some(({ id }) => isWithin(data.id, id));
    const isSuccessor = successors.some((successor) => nameOf(successor) === data.service);
    // In a rollback it does not help a service that another one still mounts its data.
    const viewers = change.cause === "rollback" && isSuccessor ? successors : [...change.after, ...change.staying];
    const isStillSeen = viewers.some(covers);
    // Without a swap, there is no finding if a service still mounts the data or a parent, or if its writer is gone.
    if (swap === undefined && (isStillSeen || !data.writer)) return [];
    // Another service of the file goes on with the data, so the user has not lost sight of it.
    const isNamed = change.after.some((spec) => writtenDataOf(spec).some(({ id }) => id === data.id));
    return validate(change, data, swap && isNamed ? { ...swap, kind: "other" } : swap, facts) ?? [];
  });
}

/** A program that gets its files at another path may not find them. */
function validateTarget(
  { id, target, service, writer }: HeldData,
  successors: readonly ServiceSpec[],
  facts: DataFacts,
): DataFinding | undefined {
  const uses = successors
    .filter((successor) => nameOf(successor) === service)
    .flatMap((successor) => dataUsesOf(successor));
  const targets = uses.filter((use) => use.id === id).map(({ mount }) => withPlainSlashes(mount.target));
  if (!writer || targets.length === 0 || targets.includes(withPlainSlashes(target)) || !facts.isWritten(id))
    return undefined;
  const text = `${service} will mount the ${dataName(id)} at ${targets[0]} instead of ${target}. If the application does not look there, it starts empty`;
  return { service, text };
}

/** Finds the service of the same name, or else the new services. */
function successorsIn({ before, after }: DataChange): (data: HeldData) => readonly ServiceSpec[] {
  const earlier = new Set(before.map(nameOf));
  const added = after.filter((spec) => !earlier.has(nameOf(spec)));
  const byName = Map.groupBy(after, nameOf);
  return ({ service, writer }) => {
    const [same] = byName.get(service) ?? [];
    // Data without a writer is a removed service's. It does not concern a service of that name that already runs.
    return same === undefined ? added : writer || !earlier.has(service) ? [same] : [];
  };
}

interface Swap {
  /**
   * `checkout`: the file has the same path, in another directory. `moved`: the same, as far as absolute paths can tell.
   * `deeper`: the new directory is inside the old one, or beside it with the stack's name at its end.
   * `volume`: a volume replaces a directory. `converted`: a directory replaces the volume that was made from one.
   */
  readonly kind: "checkout" | "moved" | "deeper" | "volume" | "converted" | "other";
  readonly successor: string;
  readonly to: string;
}

/** Undefined: the successor's data does not take the place of the held data. */
function swapOf(
  change: DataChange,
  data: HeldData,
  spec: ServiceSpec,
  use: DataUse,
  facts: DataFacts,
): Swap | undefined {
  const from = data.id;
  const to = use.id;
  const successor = nameOf(spec);
  const swap = (kind: Swap["kind"]): Swap => ({ kind, successor, to });
  const relation = change.ends && pathRelation(change.ends, stackOf(spec) ?? "", from, to);
  const isSameTarget = data.target === use.mount.target;
  if (relation === "checkout" || (relation && (isSameTarget || !data.target))) return swap(relation);
  const isSameService = successor === data.service;
  if (!data.writer && !isSameService) return undefined;
  // A major release of a database may keep its files one directory higher.
  const isNear = data.writer && (isWithin(data.target, use.mount.target) || isWithin(use.mount.target, data.target));
  if (!isSameTarget) return isNear ? swap("other") : undefined;
  if (change.cause === "deploy" && data.writer && isSameService && isBindDirectory(from) !== isBindDirectory(to)) {
    if (isBindDirectory(from) && use.place === "local" && !use.mount.volume?.driver?.options["device"])
      return swap("volume");
    // The validator refuses the very directory that was converted in any case.
    if (isBindDirectory(to) && (facts.formerDirectoryOf(from) ?? to) !== to) return swap("converted");
  }
  const isMoved = [from, to].every(isBindDirectory) && lastNameOf(from) === lastNameOf(to) && !isWithin(to, from);
  return swap(isMoved && isSameService && [data.writer, { spec, use }].every(writesAlone) ? "moved" : "other");
}

/** A service that now only reads its data from another checkout would find an empty directory there. */
function readerSwapOf(
  change: DataChange,
  data: HeldData,
  successors: readonly ServiceSpec[],
  facts: DataFacts,
): Swap | undefined {
  return successors
    .filter((spec) => nameOf(spec) === data.service)
    .flatMap((spec) =>
      dataUsesOf(spec).flatMap((use) => (use.kind === "input" && swapOf(change, data, spec, use, facts)) || []),
    )
    .find(({ kind, to }) => kind === "checkout" && facts.contentOf(to) !== "files" && facts.isWritten(data.id));
}

/**
 * Whether the data is the only copy of one slot in a stack. A removed service is assumed to have been such a writer.
 */
function writesAlone(writer: HeldData["writer"]): boolean {
  return (
    !writer ||
    (stackOf(writer.spec) !== undefined &&
      !isJob(writer.spec) &&
      writer.use.scope === "slot" &&
      writer.use.writers !== "many")
  );
}

/**
 * How two paths relate, given the part of each path that is the same in every checkout:
 *
 * - `checkout`: /srv/a/data and /srv/b/data, which both stand for `./data`.
 * - `deeper`: `./data` has become `./data/db`, or `./data-shop` in the stack `shop`.
 */
function pathRelation(ends: ReadonlyMap<string, string>, stack: string, from: string, to: string) {
  if (!isBindDirectory(from) || isWithin(from, to)) return undefined;
  const end = ends.get(to);
  // The earlier path of ./db/data also ends with /data.
  const [longest] = [...ends.values()].filter((each) => from.endsWith(each)).sort((a, b) => b.length - a.length);
  if (end !== undefined && end === longest) return "checkout";
  // Guess the earlier path. In the stack `shop`, `./data-shop` may have been `./data` or `./data/shop`. Any path may
  // have been its own parent.
  const stem = to.endsWith(`-${stack}`) ? (end ?? to).slice(0, -stack.length - 1) : undefined;
  const earlier = [stem, stem && `${stem}/${stack}`, end?.replace(/\/[^/]*$/, "")];
  const isBelow = longest === undefined && earlier.some((each) => each && from.endsWith(each));
  return isBelow || isWithin(to, from) ? "deeper" : undefined;
}

/** The finding for data that its service no longer mounts. Without a swap, nothing takes its place. */
function validate(
  change: DataChange,
  data: HeldData,
  swap: Swap | undefined,
  facts: DataFacts,
): DataFinding | undefined {
  const { id: from, writer } = data;
  const { successor: service = data.service, to, kind } = swap ?? {};
  // The nodes cannot be asked for each name that a template gives.
  const isTemplate = writer?.use.mount.source.includes("{{") ?? false;
  const old = isTemplate ? "unknown" : facts.contentOf(from);
  const next = to === undefined ? "missing" : facts.contentOf(to);
  const mayHaveFiles = old === "files" || old === "unknown";
  // A directory that has vanished is kept too, so that the task waits for its data.
  if (to && kind === "checkout" && next !== "files" && (writer || mayHaveFiles)) {
    const text = `${service} keeps its data in ${from} instead of switching to ${to}. Do not delete that directory. ${convertCommand(from)} makes the data independent of any checkout`;
    return { service, text, keeps: { from, to } };
  }
  if (!mayHaveFiles || (to && facts.realPathOf(from) === facts.realPathOf(to))) return undefined;
  const isWritten = isTemplate || facts.isWritten(from);
  // Files that no task has written matter only if a directory gives way to something that may be empty.
  const mayLoseFiles = !!to && next !== "files" && isBindDirectory(from);
  if (!isWritten && !mayLoseFiles) return undefined;
  const stays = change.after.some((spec) => nameOf(spec) === service);
  if (change.cause === "rollback" && isWritten && stays) {
    const instead = `${service === data.service ? "" : `${service} of `}release ${change.release} uses ${to ?? "the container's own files"}`;
    const except = [...new Set([data.service, service])].map((name) => `--except ${name}`).join(" ");
    const text = `${data.service} has its data in ${from}, and ${instead} instead`;
    return {
      service,
      formerService: data.service,
      data: from,
      text,
      remedies: [`leave it unchanged with ${except}`],
      risk: "data",
    };
  }
  const isKnown = old === "files" || facts.hasHome(from);
  // A user's own edit looks like a task's write. So a name that suggests settings turns a refusal into a warning.
  const mayRefuse = isWritten && change.cause !== "return" && !bringsSettings(data.target);
  const refusal = swap && mayRefuse ? refusalOf(data, swap, next, isKnown) : undefined;
  if (refusal) return { service, ...refusal };
  if (!to)
    return {
      service,
      text: `${service} ${stays ? "no longer mounts" : "leaves"} the ${dataName(from)}. Its files stay on their node`,
    };
  const risk = next === "files" ? "" : ", and may start empty";
  return {
    service,
    text: `${service} will mount the ${dataName(to)} in place of the ${dataName(from)}${risk}. The old data is kept, and a rollback mounts it again`,
  };
}

/** Refuses the swaps that are almost surely mistakes. `next`: what the new path has. `isKnown`: the old data exists. */
function refusalOf(
  { id: from, writer }: HeldData,
  { kind, successor, to }: Swap,
  next: ReturnType<DataFacts["contentOf"]>,
  isKnown: boolean,
) {
  const refuse = (text: string, ...remedies: readonly string[]) => ({ text, remedies });
  const startsEmpty = `${successor} would start empty, because its data is in ${from} and not in ${to}`;
  const stay = `to keep the data, deploy from its checkout, or specify ${from} in the Compose file`;
  const convert = writer ? [`keep the data in a named volume: ${convertCommand(from)}`] : [];
  const isNew = next === "missing" || next === "unknown";
  const remove = `run 'skep service rm ${successor}' first`;
  if (kind === "checkout")
    return refuse(
      `${successor} has its data in ${from}, but ${to} also contains files`,
      stay,
      `to switch to the other files, stop ${successor}, and rename ${from}`,
      "if the files come with the project, mount them read-only",
    );
  if (kind === "moved" && next !== "files" && isKnown)
    return refuse(startsEmpty, stay, ...convert, `to start empty, rename ${from} on its node while no task is running`);
  if (kind === "deeper" && isNew)
    return refuse(
      startsEmpty,
      `stop ${successor}, and move its files into ${to}`,
      ...convert,
      `to start empty, create the directory ${to} on its node`,
    );
  if (kind === "volume" && isNew)
    return refuse(startsEmpty, `keep the data: ${convertCommand(from, to)}`, `to start empty, ${remove}`);
  if (kind !== "converted") return undefined;
  return refuse(
    `the data of ${successor} is now in the volume ${from}, and not in ${to}`,
    "mount that volume in the Compose file",
    `to abandon the data, ${remove}`,
  );
}

export function convertCommand(...names: readonly string[]): string {
  return `'skep volume convert ${names.map(shellQuote).join(" ")}'`;
}

function nameOf({ annotations }: ServiceSpec): string {
  return annotations?.name ?? "";
}
