// Writes the whole store as a stream of chunks, and reads it back. Rows are collected at once and encoded on demand.

import { invariant } from "../base/index.ts";
import { Row, SnapshotChunk, type SnapshotHeader, SnapshotRows } from "../gen/skep/v1/store.ts";
import { decodeRow, encodeRow } from "./change.ts";
import type { Tables } from "./draft.ts";
import { checkFormat, clusterLevel } from "./format.ts";
import { type AnyRow, type TableName, tableNames } from "./schema.ts";

/**
 * A chunk ends with the row that reaches this size. Encoding one takes half a millisecond, or ten when its rows were
 * never encoded. A row can be larger: as large as an entry of the log allows.
 */
const chunkBytes = 64 * 1024;

// The protobuf tags of a row in `SnapshotRows` and of the rows in `SnapshotChunk`: fields 1 and 2, length-delimited.
const rowTag = (1 << 3) | 2;
const rowsTag = (2 << 3) | 2;

/** A consistent snapshot: what is written to the tables afterwards is not in it. */
export function writeSnapshot(tables: Tables, version: number): Iterable<Uint8Array> {
  // Only references are copied here. That is quick, and rows never change.
  const rows = tableNames.map((table) => ({ table, rows: [...tables[table].all()] as readonly AnyRow[] }));
  return encodeChunks(rows, { format: clusterLevel(tables.cluster.oldest()), revision: version });
}

function* encodeChunks(
  tables: readonly { readonly table: TableName; readonly rows: readonly AnyRow[] }[],
  header: SnapshotHeader,
): Generator<Uint8Array> {
  yield SnapshotChunk.encode({ chunk: { $case: "header", value: header } }).finish();
  for (const { table, rows } of tables) {
    for (let at = 0; at < rows.length;) {
      const writer = SnapshotRows.encode({ rows: [] });
      for (; at < rows.length && writer.len < chunkBytes; at++) {
        const row = rows[at];
        if (row) Row.encode(encodeRow(table, row, header.format), writer.uint32(rowTag).fork()).ldelim();
      }
      yield SnapshotChunk.encode({}).uint32(rowsTag).bytes(writer.finish()).finish();
    }
  }
}

/**
 * Reads a snapshot into empty tables, one chunk at a time, and returns its version. `keep` decides how each row is
 * stored.
 */
export async function readSnapshot(
  chunks: AsyncIterable<Uint8Array>,
  tables: Tables,
  keep: (row: AnyRow) => AnyRow,
): Promise<number> {
  let version: number | undefined;
  for await (const bytes of chunks) {
    const { chunk } = SnapshotChunk.decode(bytes);
    invariant(chunk !== undefined, "a snapshot chunk has content");
    if (chunk.$case === "header") {
      checkFormat("snapshot", chunk.value.format);
      version = chunk.value.revision;
      continue;
    }
    invariant(version !== undefined, "a snapshot begins with its header");
    for (const message of chunk.value.rows) {
      const { table, row } = decodeRow(message);
      (tables[table] as { set(row: AnyRow): void }).set(keep(row));
    }
  }
  invariant(version !== undefined, "a snapshot has a header");
  return version;
}
