// Keeps the rows of volumes true when a user gives data up, or removes copies.

import { SwarmError } from "../../../base/index.js";
import { NodeState } from "../../../gen/skep/v1/objects.js";
import { HomeCopyState, type Volume } from "../../../gen/skep/v1/volume.js";
import { abandonData, type Conversion, isCopyLost, newerCopyWarningOf } from "../../../model/index.js";
import { nameKey, type Transaction, type View } from "../../../store/index.js";
import type { Writes } from "../write.js";
import { type Converted, finishConversion } from "./conversion.js";
import { nodesWriting, volumeUsers } from "./users.js";

/** Far fewer rows than an entry holds. */
const rowsPerWrite = 500;

/** A copy that its node no longer has. */
export interface RemovedCopy {
  readonly name: string;
  readonly nodeId: string;
}

export interface ForgetOptions {
  /** Also while the home is Ready. */
  readonly force: boolean;
  /** The id of the home that the user saw. Empty: any. */
  readonly home: string;
}

export class VolumeRecords {
  readonly #writes: Writes;

  constructor(modules: { readonly writes: Writes }) {
    this.#writes = modules.writes;
  }

  /** Lets the next task start empty. The old home's copy stays, as a stale copy. */
  async forget(requestId: string, name: string, options: ForgetOptions): Promise<void> {
    await this.#writes.once(requestId, (tx) => {
      const row = requireForgettable(tx, name, options);
      if (row.home === "") return name;
      const stale = [...new Set([...row.stale, row.home])].filter((id) => tx.table("node").get(id) !== undefined);
      const suspects = abandonData(row, tx.table("node"), { home: "", restoredMs: 0 });
      tx.put("volume", { ...withoutHome(row), stale, ...suspects });
      return name;
    });
  }

  /**
   * Accepts that a task started without the data, a copy that replaced the home's, and the failure of a move that a
   * user asked for. Another failure stays, because it lets the tasks run on a home that they must leave.
   * It also forgets the anonymous volumes of removed services, and the split copies that no replica writes any more.
   * A converted folder gets its home back.
   */
  async dismiss(requestId: string, name: string): Promise<void> {
    await this.#writes.once(requestId, (tx) => {
      const row = tx.table("volume").get(name);
      if (row === undefined) throw new SwarmError("NotFound", `volume ${name} has no home`);
      if (row.convertedTo !== undefined) {
        const [home = "", ...stale] = row.stale;
        tx.put("volume", { ...row, home, stale, convertedTo: undefined });
        return name;
      }
      const failure = row.failure?.isRequested ? undefined : row.failure;
      const isReplaced = row.copy?.state === HomeCopyState.REPLACED;
      const copy = isReplaced ? { state: HomeCopyState.PRESENT, mark: "" } : row.copy;
      const anonymous = row.anonymous.filter(
        ({ service }) => [...tx.table("service").by("name", nameKey(service))].length > 0,
      );
      const split = row.split.filter((nodeId) => isWrittenOn(tx, name, nodeId));
      if (
        row.warning ||
        row.newer.length > 0 ||
        isReplaced ||
        split.length < row.split.length ||
        failure !== row.failure ||
        anonymous.length < row.anonymous.length
      )
        tx.put("volume", { ...row, failure, copy, anonymous, split, warning: undefined, newer: [] });
      else if (isCopyLost(row))
        throw new SwarmError("FailedPrecondition", `volume ${name} is missing: restore it, or forget it`);
      else if (failure) {
        const text = `volume ${name} still has to move off its node: fix the cause of the failure, or undo the drain or constraint`;
        throw new SwarmError("FailedPrecondition", text);
      }
      return name;
    });
  }

  convert(requestId: string, conversion: Conversion): Promise<Converted> {
    return this.#writes.step((tx) => finishConversion(tx, conversion), requestId);
  }

  /** Takes copies out of their rows. */
  async dropCopies(copies: readonly RemovedCopy[]): Promise<void> {
    // A row goes with its last copy. It stays while a stale copy remains, so that no task takes that for the data.
    for (let at = 0; at < copies.length; at += rowsPerWrite) {
      await this.#writes.step((tx) => {
        const users = volumeUsers(tx);
        for (const copy of copies.slice(at, at + rowsPerWrite)) dropCopy(tx, copy, users.has(copy.name));
      });
    }
  }
}

/** The volume's row, unless its data may not be forgotten now. */
export function requireForgettable(view: View, name: string, { force, home }: ForgetOptions): Volume {
  const row = view.table("volume").get(name);
  if (row === undefined) throw new SwarmError("NotFound", `volume ${name} has no home, so there is nothing to forget`);
  if (row.home === "") return row;
  const refuse = (text: string) => new SwarmError("FailedPrecondition", `volume ${name} ${text}`);
  if (row.move) throw refuse("is moving: wait for the move to finish");
  if (home !== "" && home !== row.home)
    throw refuse("has moved to another node in the meantime: inspect it and try again");
  const node = view.table("node").get(row.home);
  if (node?.status?.state !== NodeState.READY || isCopyLost(row) || force) return row;
  throw refuse(
    `is on ${node.description?.hostname || node.id}, which is Ready: use 'skep volume move' to move the data to another node, or --force to abandon it`,
  );
}

function isWrittenOn(view: View, name: string, nodeId: string): boolean {
  return (volumeUsers(view).get(name) ?? []).some(({ service }) =>
    nodesWriting(view, service.id, name).includes(nodeId),
  );
}

function withoutHome(row: Volume): Volume {
  const settled = {
    failure: undefined,
    warning: newerCopyWarningOf(row),
    isUnverified: false,
    unasked: [],
    successor: "",
    copy: undefined,
  };
  return { ...row, ...settled, home: "", hostname: "" };
}

function dropCopy(tx: Transaction, { name, nodeId }: RemovedCopy, isNamed: boolean): void {
  const row = tx.table("volume").get(name);
  if (row === undefined) return;
  // A service that came meanwhile may have made the volume again.
  const home = row.home === nodeId && !isNamed && !row.move ? "" : row.home;
  const stale = row.stale.filter((id) => id !== nodeId && tx.table("node").get(id) !== undefined);
  if (home === "" && stale.length === 0 && !isNamed) tx.delete("volume", name);
  else if (home !== row.home) tx.put("volume", { ...withoutHome(row), stale });
  else if (stale.length !== row.stale.length)
    tx.put("volume", { ...row, stale, split: row.split.filter((id) => stale.includes(id)) });
}
