// The format of the entries that the store replicates.

import { SwarmError } from "../base/index.ts";
import { Entry, Transaction as TransactionMessage } from "../gen/skep/v1/store.ts";
import { type Change, decodeChange, encodeChange } from "./change.ts";
import { checkFormat } from "./format.ts";

/** An entry holds at most this many changes and bytes; a transaction never spans entries. */
export const entryChangesMax = 2_000;
/** @limit Services: size of one stored change, such as a service spec */
export const entryBytesMax = 1 << 20;

/** A transaction that is too large for any entry. Trying again does not help. */
export class ChangeTooLarge extends SwarmError {
  constructor(rows: number, bytes: number) {
    super(
      "ResourceExhausted",
      `the change is too large: ${bytes} bytes in ${rows} rows; the limit is ${entryBytesMax} bytes (1 MiB) in ${entryChangesMax} rows`,
      { rpc: true },
    );
  }
}
/**
 * An entry with this many changes takes no further transaction. Otherwise deciding and applying it would block the
 * loop.
 */
export const entrySharedMax = 500;

/** The protobuf tag of `Entry.transactions`: field 3, length-delimited. It lets encoded transactions be appended. */
const transactionsTag = (3 << 3) | 2;

/** The wire form of one transaction. */
export function encodeTransaction(changes: readonly Change[], level: number): Uint8Array {
  return TransactionMessage.encode({ changes: changes.map((change) => encodeChange(change, level)) }).finish();
}

/** Makes an entry of encoded transactions. `format`: the swarm's level once the entry is applied. */
export function encodeEntry(format: number, baseRevision: number, transactions: readonly Uint8Array[]): Uint8Array {
  const writer = Entry.encode({ format, baseRevision, transactions: [] });
  for (const transaction of transactions) writer.uint32(transactionsTag).bytes(transaction);
  return writer.finish();
}

/** Decodes an entry, and refuses a newer format. */
export function decodeEntry(data: Uint8Array): {
  readonly baseRevision: number;
  readonly transactions: readonly (readonly Change[])[];
} {
  const entry = Entry.decode(data);
  checkFormat("log entry", entry.format);
  return {
    baseRevision: entry.baseRevision,
    transactions: entry.transactions.map((each) => each.changes.map(decodeChange)),
  };
}
