// Decides which of a stack's volumes and paths its export holds, and on which node each is read. Pure.
//
// A source is left out if it may hold another project's data, or if no single copy of it exists. For example, `shop`
// writes `shop_db`, which a backup stack also reads, and mounts the external volume `media`, which `blog` writes. The
// export holds `shop_db`, and not `media`.

import { append, SwarmError } from "../../../base/index.ts";
import type { VolumeCopy } from "../../../gen/skep/v1/copies.ts";
import type { Service } from "../../../gen/skep/v1/objects.ts";
import type { Project } from "../../../gen/skep/v1/projects.ts";
import {
  type DataUse,
  dataUsesOf,
  isBindDirectory,
  isCopyLost,
  isDataSource,
  isDirectoryPath,
  isJob,
  isUserHome,
  isWithin,
  type NodeCopies,
  namesVolume,
  nodeName,
  pathsOverlap,
  stackLabel,
  stackOf,
  withPlainSlashes,
} from "../../../model/index.ts";
import {
  anonymousVolumesOf,
  isExternalVolume,
  isProjectPath,
  projectOf,
  specOf,
  type View,
} from "../../../store/index.ts";
import type { Stack } from "../releases/stack.ts";

export interface ExportedSource {
  /** A volume's name, or a path. */
  readonly id: string;
  /**
   * `data`: tasks write it. `files`: project files on a node. `inside`: the archive of `parent` has it. `empty`: no node
   * has it yet. `omitted`: see `reason`.
   */
  readonly content: "data" | "files" | "inside" | "empty" | "omitted";
  readonly nodeId?: string;
  /** The outermost exported directory around it. */
  readonly parent?: string;
  /** Why the source is omitted, as a clause that follows "because". */
  readonly reason?: string;
}

const hostPath = "it is a path of the host";

type Use = DataUse & { readonly service: Service };
type Found = ExportedSource & { readonly realPath?: string };

/** The uses of each source, in all slots. Sockets and devices are no sources. */
export function sourceUsesOf(view: View, services: Iterable<Service>): ReadonlyMap<string, readonly Use[]> {
  const uses = new Map<string, Use[]>();
  for (const service of services) {
    const spec = specOf(view, service);
    const hasTemplate = dataUsesOf(spec).some(({ mount }) => mount.source.includes("{{"));
    const slots = hasTemplate && spec.mode?.$case === "replicated" ? Math.max(1, spec.mode.value.replicas) : 1;
    for (let slot = 1; slot <= slots; slot++)
      for (const use of dataUsesOf(spec, service.id, slot))
        if (isDataSource(use.id)) append(uses, use.id, { ...use, service });
  }
  return uses;
}

/** `answers`: the nodes' copies of the sources. @throws SwarmError if data exists and cannot be read */
export function exportedSourcesOf(stack: Stack, answers: readonly NodeCopies[]): readonly ExportedSource[] {
  const { view } = stack;
  const others = [...view.table("service").all()].filter((each) => stackOf(specOf(view, each)) !== stack.name);
  const foreign = [...sourceUsesOf(view, others).values()].flat();
  const found = [...sourceUsesOf(view, stack.services.values())].map(([id, uses]): Found => {
    const byName = omissionOf(stack, id, uses) ?? sharingOf(stack, id, id, foreign);
    const located = byName === undefined ? locate(stack, id, uses, answers) : undefined;
    // A link may lead into another project's directory.
    const reason = byName ?? sharingOf(stack, id, located?.realPath ?? id, foreign);
    return located && reason === undefined ? located : { id, content: "omitted", reason: reason ?? "" };
  });
  // Parents come first. A path inside an exported directory needs no archive of its own if it only has project files,
  // or if the parent is exported as data.
  const placed: Found[] = [];
  for (const source of found.toSorted((a, b) => a.id.length - b.id.length)) {
    const parents = placed.filter((outer) => outer.content !== "inside" && contains(outer, source));
    const isCovered = source.content === "files" || parents.some(({ content }) => content === "data");
    placed.push(parents[0] ? { ...source, parent: parents[0].id, ...(isCovered && { content: "inside" }) } : source);
  }
  return [...placed, ...[...stack.services.values()].flatMap((service) => unretainedVolumesOf(view, service))];
}

/** Such a volume has no name, so it goes by its service and its path. A job's ends with its task. */
function unretainedVolumesOf(view: View, service: Service): readonly ExportedSource[] {
  const paths = isJob(specOf(view, service)) ? [] : anonymousVolumesOf(view, service).others;
  const reason = "it is an anonymous volume that ends with its task";
  return paths.map((path) => ({ id: `${service.name}:${path}`, content: "omitted", reason }));
}

function omissionOf(stack: Stack, id: string, uses: readonly Use[]): string | undefined {
  const isPath = isBindDirectory(id);
  // A path is exported only if it is in the project or a task writes it. That leaves out `/etc/localtime`, for example.
  const isKept = isOwn(stack, id) || uses.some(({ kind }) => kind === "data");
  const hasOptions = uses.some(({ mount }) => Object.keys(mount.volume?.driver?.options ?? {}).length > 0);
  // A home directory has SSH keys and credentials.
  if (isPath && (!isKept || !isDirectoryPath(id) || isUserHome(id))) return hostPath;
  if (hasOptions || uses.some(({ place }) => place === "shared")) return "it has a driver or driver options";
  if (uses.some(({ scope }) => scope === "node" || scope === "task")) return "each node or task has its own";
  return undefined;
}

/**
 * Gives a reason to omit a source that another project shares. `place`: the source, or where its symlink leads. Another
 * project that only reads the stack's own source does not count.
 */
function sharingOf(stack: Stack, id: string, place: string, foreign: readonly Use[]): string | undefined {
  const isShared = (other: Use): boolean => {
    // The other project writes it. Below, it only reads: either this very source, or a path inside it.
    if (other.kind === "data") return pathsOverlap(other.id, place);
    const isSame = withPlainSlashes(other.id) === withPlainSlashes(place);
    return isSame ? !isOwn(stack, id) : isWithin(other.id, place);
  };
  const declares = ({ id: project, declared }: Project): boolean =>
    project !== stack.name && (declared?.volumes ?? []).some((each) => !each.isExternal && namesVolume(each.name, id));
  const isDeclaredElsewhere = !isOwn(stack, id) && [...stack.view.table("project").all()].some(declares);
  return foreign.some(isShared) || isDeclaredElsewhere ? "it is shared with another project" : undefined;
}

/** False for an external volume, and for a path outside the project. */
function isOwn({ view, name }: Stack, id: string): boolean {
  return isBindDirectory(id) ? isProjectPath(view, name, id) : !isExternalVolume(projectOf(view, name), id);
}

/**
 * Finds the node to read a source on: its home, or else a node that has it, preferably one with a task of the stack.
 */
function locate({ view, name }: Stack, id: string, uses: readonly Use[], answers: readonly NodeCopies[]): Found {
  const row = view.table("volume").get(id);
  const tasks = uses.flatMap(({ service }) => [...view.table("task").by("service", service.id)]);
  const used = new Set(row?.home ? [row.home] : tasks.map(({ nodeId }) => nodeId));
  const asked = answers.filter(({ node }) => !row?.home || used.has(node.id));
  const silent = asked.find(({ node, unanswered }) => unanswered && used.has(node.id));
  const held = asked.flatMap(({ node, copies = [] }) =>
    copies.flatMap((copy) => (copy.name === id ? { copy, nodeId: node.id } : [])),
  );
  // A mark is the identifier that the home has reported for its copy, so it proves that the copy once existed.
  const isLost = row?.home && (isCopyLost(row) || (held.length === 0 && row.copy?.mark));
  if (silent && held.length === 0)
    throw new SwarmError("Unavailable", `${id} is on node ${nodeName(silent.node)}, which does not respond`);
  if (isLost)
    throw new SwarmError("FailedPrecondition", `the data of ${id} is no longer on its home: restore it first`);
  if (row?.move) throw new SwarmError("FailedPrecondition", `volume ${id} is being moved, backed up or restored`);
  const [first] = held.toSorted((a, b) => Number(used.has(b.nodeId)) - Number(used.has(a.nodeId)));
  if (first === undefined) return { id, content: "empty" };
  const isWritten = uses.some(({ kind }) => kind === "data");
  const isData = !isBindDirectory(id) || (isWritten && !first.copy.isFile);
  const reason = copyOmissionOf(first.copy, isData ? held.length : 1, name);
  if (reason !== undefined) return { id, content: "omitted", reason };
  const realPath = first.copy.realPath ?? withPlainSlashes(id);
  return { id, content: isData ? "data" : "files", nodeId: first.nodeId, realPath };
}

function copyOmissionOf({ driver, options, labels, hasNodeState }: VolumeCopy, count: number, stack: string) {
  if (hasNodeState) return hostPath;
  if (!["", "local"].includes(driver) || Object.keys(options).length > 0) return "it has a driver or driver options";
  if ((labels[stackLabel] ?? stack) !== stack) return "another project has created it";
  return count > 1 ? "several nodes have their own copy" : undefined;
}

/** A link on the way may lead out of the outer directory, as it does to a pool. */
function contains(outer: Found, inner: Found): boolean {
  if (!isBindDirectory(outer.id) || outer.nodeId === undefined || outer.nodeId !== inner.nodeId) return false;
  const rest = withPlainSlashes(inner.id).slice(withPlainSlashes(outer.id).length);
  return isWithin(inner.id, outer.id) && inner.realPath === `${outer.realPath}${rest}`;
}
