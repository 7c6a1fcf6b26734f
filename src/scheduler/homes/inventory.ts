// Asks nodes to list all their volumes, so that the leader can track old copies with writes of their own. It cannot
// derive them: a node chooses the name of a copy that it sets aside, and a host that joins again has a new node ID.

import { wallTime } from "../../base/index.ts";
import type { VolumeCopy } from "../../gen/skep/v1/copies.ts";
import type { Node } from "../../gen/skep/v1/objects.ts";
import type { Volume } from "../../gen/skep/v1/volume.ts";
import {
  type Copy,
  copiesOf,
  copyTransitions,
  hasOnlyWarning,
  isBindDirectory,
  isBlankDirectory,
  isLocalVolume,
  isResponsive,
  parseCopyName,
} from "../../model/index.ts";
import { protectedVolumesOf, type Transaction, type View } from "../../store/index.ts";
import type { LocatorModules } from "./locator.ts";
import { type DataWarning, putRow, type RowUpdate } from "./record.ts";
import { isNewerNamesake } from "./rejoin.ts";
import { lossWarning } from "./verify.ts";

interface Listing {
  readonly node: Node;
  /** The rows when the request was sent. A transfer may have set a copy of a later row aside since. */
  readonly rows: ReadonlySet<Volume>;
  readonly copies: readonly VolumeCopy[];
}

export class Inventory {
  readonly #modules: LocatorModules;
  /** The IDs of the nodes that are still to be asked, are being asked, and have failed to answer. */
  readonly #due = new Set<string>();
  readonly #open = new Set<string>();
  readonly #failed = new Set<string>();
  readonly #listings: Listing[] = [];
  #isStopped = false;

  constructor(modules: LocatorModules) {
    this.#modules = modules;
  }

  get hasWork(): boolean {
    return this.#due.size > 0 || this.#listings.length > 0;
  }

  /** A host may have joined again under an earlier leader. */
  rebuild(): void {
    const { store } = this.#modules;
    if (followedRows(store).some((row) => hasAbsentCopy(store, row)))
      for (const { id } of store.table("node").all()) this.#due.add(id);
  }

  /** Repeats the failed requests, and notices the set-aside copies that a user has removed at the engine. */
  audit(): void {
    const { store } = this.#modules;
    const setAside = followedRows(store).flatMap((row) => {
      if (isBindDirectory(row.id)) return [];
      // A *set-aside* copy is kept under another name than the volume's own.
      const copies = hasOnlyWarning(row) ? copiesOf(row) : divergedCopiesOf(row).filter(({ name }) => name !== row.id);
      return copies.map(({ nodeId }) => nodeId);
    });
    for (const nodeId of [...setAside, ...this.#failed]) this.#due.add(nodeId);
    this.#failed.clear();
  }

  /** Asks each node that has an old copy of the volume under a name that the row does not know yet. */
  noteRow(row: Volume): void {
    if (isBindDirectory(row.id)) return;
    for (const { nodeId, name } of divergedCopiesOf(row)) if (name === undefined) this.#due.add(nodeId);
  }

  /** The node has joined, or has returned. */
  noteNode(nodeId: string): void {
    if (followedRows(this.#modules.store).length > 0) this.#due.add(nodeId);
  }

  /** Sends the requests that are due, and writes one response. */
  async step(): Promise<void> {
    const { store, writer, warn } = this.#modules;
    const nodes = [...this.#due].flatMap((id) => store.table("node").get(id) ?? []);
    this.#due.clear();
    for (const node of nodes) if (isResponsive(node) && !this.#open.has(node.id)) void this.#list(node);
    const listing = this.#listings.shift();
    if (listing === undefined) return;
    this.#open.delete(listing.node.id);
    for (const warning of await writer.update((tx) => this.#write(tx, listing))) warn(warning);
  }

  stop(): void {
    this.#isStopped = true;
  }

  async #list(node: Node): Promise<void> {
    const { store, volumes, onUpdate } = this.#modules;
    const rows = new Set(followedRows(store));
    this.#open.add(node.id);
    // A node lists a directory only by its path.
    const paths = [...rows].flatMap(({ id }) => (isBindDirectory(id) ? id : []));
    const queries = paths.length > 0 ? [{}, { names: paths, isBrief: true }] : [{}];
    const answers = await Promise.all(queries.map((query) => volumes.list({ ...query, nodeIds: [node.id] })));
    if (this.#isStopped) return;
    const copies = answers.flatMap(([answer]) => answer?.copies ?? []);
    if (answers.some(([answer]) => answer?.copies === undefined)) {
      this.#open.delete(node.id);
      this.#failed.add(node.id);
      return;
    }
    this.#listings.push({ node, rows, copies });
    onUpdate("");
  }

  #write(tx: Transaction, listing: Listing): readonly DataWarning[] {
    const now = wallTime(this.#modules.clock.now());
    return followedRows(tx).flatMap((row) => {
      // A row that has changed since the request is skipped, and the node is asked again.
      if (listing.rows.has(row)) return putRow(tx, withListing(tx, row, listing), now);
      this.#due.add(listing.node.id);
      return [];
    });
  }
}

function withListing(view: View, row: Volume, { node, copies }: Listing): RowUpdate {
  const nodes = view.table("node");
  // The copies of this volume that the node has *set aside*, which means kept under another name.
  const names = copies.flatMap(({ name }) => {
    const parsed = parseCopyName(name);
    return parsed?.kind === "aside" && parsed.volume === row.id ? name : [];
  });
  const examination = { of: "names", nodeId: node.id, names } as const;
  const listed = isBindDirectory(row.id) ? row : copyTransitions.copyExamined(row, nodes, examination);
  const hasCopy = copies.some((copy) => copy.name === row.id && isOnOwnDisk(copy));
  // A copy under the volume's own name is *foreign* if it may be that of an absent host, back under a new ID. But if
  // the node may be the volume's own host, or the swarm was restored (`isUnverified`), the locator decides instead.
  const isForeign = hasCopy && hasAbsentCopy(view, row) && !row.isUnverified && !isNewerNamesake(view, row, node);
  const next = isForeign ? copyTransitions.copyFound(listed, nodes, [node.id], { state: "foreign" }) : listed;
  // Counts the set-aside copies with writes that the tasks do not see. A new one causes a warning.
  const countOf = (each: Volume): number =>
    copiesOf(each).filter(({ name = each.id, causes }) => name !== each.id && causes.includes("loss")).length;
  return {
    row: next,
    warning: countOf(next) > countOf(row) && !hasOnlyWarning(row) ? lossWarning(view, next, false) : undefined,
  };
}

function isOnOwnDisk(copy: VolumeCopy): boolean {
  return isBindDirectory(copy.name)
    ? !copy.isShared && !isBlankDirectory(copy)
    : isLocalVolume(copy.driver, copy.options);
}

/**
 * The rows for which nodes are asked. Skep deletes no directory, so it only searches for one whose host may join again.
 * `hasOnlyWarning`: a row from an earlier version, in which only a warning hints at set-aside copies.
 */
function followedRows(view: View): readonly Volume[] {
  return protectedVolumesOf(view).filter((row) =>
    isBindDirectory(row.id) ? hasAbsentCopy(view, row) : divergedCopiesOf(row).length > 0 || hasOnlyWarning(row),
  );
}

/** The old copies that have, or may have, writes of their own. */
function divergedCopiesOf(row: Volume): readonly Copy[] {
  return copiesOf(row).filter(({ causes }) => causes.some((cause) => cause !== "warning"));
}

function hasAbsentCopy(view: View, row: Volume): boolean {
  return divergedCopiesOf(row).some(({ nodeId }) => !isResponsive(view.table("node").get(nodeId)));
}
