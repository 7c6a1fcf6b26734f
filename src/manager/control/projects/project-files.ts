// Checks the project files that a spec names, and tells a deploy which nodes have a path of its project.

import { rpcError, truncate } from "../../../base/index.ts";
import type { Node } from "../../../gen/skep/v1/objects.ts";
import { MountType, NodeAvailability, type ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import {
  type Constraint,
  holdsSentFiles,
  isBlankDirectory,
  isDirectoryPath,
  isWithin,
  mountsSentFiles,
  type NodeCopies,
  satisfiesAll,
  sentFilesOf,
  stackOf,
  writtenDataOf,
} from "../../../model/index.ts";
import { imageIdsOf, specOf, type View } from "../../../store/index.ts";

/** Refuses files that no node could fetch. `current`: the spec that this spec replaces. */
export function checkSentFiles(view: View, spec: ServiceSpec, current: ServiceSpec | undefined): void {
  for (const mount of spec.task?.container?.mounts.filter((each) => each.files || mountsSentFiles(each)) ?? []) {
    const refusal = (kind: "InvalidArgument" | "NotFound" | "FailedPrecondition", fault: string) =>
      rpcError(kind, `mount ${truncate(mount.target, 300)}: ${fault}`);
    const bindsPlainPath =
      mount.type === MountType.BIND && isDirectoryPath(mount.source) && !mount.source.includes("{{");
    if (mount.files && !bindsPlainPath) throw refusal("InvalidArgument", "Files needs a bind mount of a plain path");
    // The managers store uploaded project files in the form of an image.
    const id = sentFilesOf(mount);
    const image = id === undefined ? undefined : view.table("image").get(id);
    const isOtherImage = image !== undefined && !holdsSentFiles(image);
    if (id === undefined || isOtherImage) throw refusal("InvalidArgument", "a stored image cannot be mounted");
    if (mount.image?.subpath)
      throw refusal("InvalidArgument", "project files cannot be mounted with a subpath: remove the subpath");
    const remedy = "deploy the stack from the project directory";
    if (image === undefined) throw refusal("NotFound", `the managers do not have its files: ${remedy}`);
    const isReplicated = image.isReady && image.holders.length > 0;
    const isNew = !imageIdsOf(current).includes(id);
    if (isNew && !isReplicated)
      throw refusal("FailedPrecondition", `its files are not on a majority of the managers: ${remedy}`);
  }
}

export interface PathCounts {
  /** Nodes that have files of their own at the path, rather than only those that a deploy has synced there. */
  readonly having: number;
  readonly lacking: number;
  /** Nodes that did not respond. */
  readonly unknown: number;
  /** A deploy has synced project files into the path. */
  readonly isSynced: boolean;
  /** A service mounts the path, a parent or a child as writable. */
  readonly isWritten: boolean;
  /** Identifiers that tell each node's directory from another at the same path. */
  readonly marks: readonly string[];
  readonly entries: readonly string[];
  readonly stacks: readonly string[];
}

/** `answers`: undefined if the caller may not learn what the nodes have. Pure. */
export function countPath(
  view: View,
  { path, constraints }: { readonly path: string; readonly constraints: readonly Constraint[] },
  answers: readonly NodeCopies[] | undefined,
): PathCounts {
  const eligible = eligibleNodes(view, constraints);
  const undrained = eligible.filter(({ spec }) => spec?.availability !== NodeAvailability.DRAIN);
  const active = undrained.length > 0 ? undrained : eligible;
  const copiesOn = ({ id }: Node) =>
    (answers ? answers.find(({ node }) => node.id === id)?.copies : [])?.filter(({ name }) => name === path);
  const stateOf = (node: Node): "having" | "lacking" | "unknown" => {
    const copies = copiesOn(node);
    if (copies === undefined) return "unknown";
    // `laid.isUnchanged`: the directory has only the files that a deploy has synced there.
    return copies.some((copy) => !isBlankDirectory(copy) && !copy.laid?.isUnchanged) ? "having" : "lacking";
  };
  const count = (nodes: readonly Node[], state: ReturnType<typeof stateOf>): number =>
    nodes.filter((node) => stateOf(node) === state).length;
  const having = count(eligible, "having");
  const written = having > 0 && isWritten(view, path);
  return {
    having,
    // A service that reads written data is placed on the writer's node, so other nodes need not have the path.
    lacking: written ? 0 : count(active, "lacking"),
    unknown: count(eligible, "unknown"),
    isWritten: written,
    marks: eligible.flatMap((node) => copiesOn(node)?.[0]?.mark ?? []),
    entries: [...new Set(eligible.flatMap((node) => copiesOn(node)?.[0]?.listing?.names ?? []))],
    isSynced: eligible.some((node) => copiesOn(node)?.[0]?.laid),
    stacks: answers ? stacksMounting(view, path, true) : [],
  };
}

/** If no node satisfies the constraints yet, a later node will resemble the others. */
function eligibleNodes(view: View, constraints: readonly Constraint[]): readonly Node[] {
  const all = [...view.table("node").all()].filter(({ description }) => description?.engine);
  const eligible = all.filter((node) => satisfiesAll(node, constraints));
  return eligible.length > 0 ? eligible : all;
}

export function stacksMounting(view: View, path: string, onlySynced = false): readonly string[] {
  const specs = [...view.table("service").all()].map((service) => specOf(view, service));
  const bindsOf = ({ task }: ServiceSpec) =>
    task?.container?.mounts.filter(({ type, source }) => type === MountType.BIND && source === path) ?? [];
  const mounting = specs.filter((spec) => bindsOf(spec).some(({ files }) => !onlySynced || files));
  return [...new Set(mounting.flatMap((spec) => stackOf(spec) ?? []))];
}

function isWritten(view: View, path: string): boolean {
  return [...view.table("service").all()].some((service) =>
    writtenDataOf(specOf(view, service), service.id).some(({ id }) => isWithin(id, path) || isWithin(path, id)),
  );
}
