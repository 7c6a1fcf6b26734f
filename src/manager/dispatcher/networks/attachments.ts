// Stores the standalone containers that a node reports. The allocator then gives each of them an address or a refusal.

import { SwarmError } from "../../../base/index.ts";
import type { AttachmentRefusals, AttachmentReport } from "../../../gen/skep/v1/dispatcher.ts";
import { Attachment, type AttachmentSpec } from "../../../gen/skep/v1/objects.ts";
import { attachmentId, attachmentNamesLengthMax, attachmentsMax, deepEqual } from "../../../model/index.ts";
import { type Transaction, type View, type Writer } from "../../../store/index.ts";

/** Rows written in one transaction. */
const rowsMax = 100;
/** The maximum number of characters of a network's name and two addresses. */
const requestLengthMax = 400;

export class AttachmentReports {
  readonly #writer: Writer;
  /** The newest report of each node, until it is stored. */
  readonly #newest = new Map<string, AttachmentReport>();

  constructor(writer: Writer) {
    this.#writer = writer;
  }

  /** Makes the node's rows equal to its report. Rejects a report that no correct agent sends. */
  async store(nodeId: string, report: AttachmentReport): Promise<void> {
    const entries = Object.entries(report.attachments);
    if (entries.length > attachmentsMax || !entries.every(isWellFormed)) {
      throw new SwarmError("InvalidArgument", "the report of attached containers is malformed");
    }
    this.#newest.set(nodeId, report);
    const isNewest = (): boolean => this.#newest.get(nodeId) === report;
    try {
      for (let hasMore = true; hasMore;) {
        hasMore = await this.#writer.update((tx) => isNewest() && storeBatch(tx, nodeId, entries));
      }
    } finally {
      if (isNewest()) this.#newest.delete(nodeId);
    }
  }
}

export function refusalsOf(view: View, nodeId: string): AttachmentRefusals {
  const rows = [...view.table("attachment").by("node", nodeId)];
  return { refusals: Object.fromEntries(rows.flatMap(({ id, refusal }) => (refusal ? [[id, refusal]] : []))) };
}

type Entry = readonly [key: string, spec: AttachmentSpec];

function isWellFormed([key, { network, ip, ip6, containerId, names }]: Entry): boolean {
  if (!/^[0-9a-z]{1,64}$/.test(key) || !/^([0-9a-f]{64})?$/.test(containerId) || network === "") return false;
  return (network + ip + ip6).length <= requestLengthMax && names.join().length <= attachmentNamesLengthMax;
}

/** Returns whether rows are left to write. */
function storeBatch(tx: Transaction, nodeId: string, entries: readonly Entry[]): boolean {
  if (tx.table("node").get(nodeId) === undefined) return false;
  const table = tx.table("attachment");
  const wanted = new Map(entries.map(([key, spec]) => [attachmentId(nodeId, key), spec]));
  for (const { id } of [...table.by("node", nodeId)]) if (!wanted.has(id)) tx.delete("attachment", id);
  const changed = [...wanted].filter(([id, spec]) => !deepEqual(table.get(id)?.spec, spec));
  for (const [id, spec] of changed.slice(0, rowsMax)) {
    tx.put("attachment", { ...(table.get(id) ?? Attachment.fromPartial({ id, nodeId })), spec });
  }
  return changed.length > rowsMax;
}
