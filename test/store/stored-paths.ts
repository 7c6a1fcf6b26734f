// Lists everything that is stored, from proto/: a path for each field of each row, and a name for each value of an
// enum.

import { join } from "node:path";
import { fileURLToPath } from "node:url";
import protobuf from "protobufjs";

const protoDirectory = fileURLToPath(new URL("../../proto", import.meta.url));

export interface StoredPath {
  /** For example `task.status.err` or `enum TaskState.RUNNING`. */
  readonly path: string;
  /** Whether the field can be missing. A version that does not know the field then leaves it out. */
  readonly canBeAbsent: boolean;
}

export function storedPaths(): readonly StoredPath[] {
  const root = new protobuf.Root();
  root.resolvePath = (_origin, target) =>
    target.startsWith("google/") ? target : join(protoDirectory, target.replace(`${protoDirectory}/`, ""));
  root.loadSync("skep/v1/store.proto").resolveAll();
  const found = new Map<string, StoredPath>();
  const note = (path: string, canBeAbsent: boolean): unknown => found.set(path, { path, canBeAbsent });
  for (const name of ["Entry", "Transaction", "Change", "RowKey", "SnapshotChunk", "SnapshotHeader", "SnapshotRows"]) {
    for (const field of root.lookupType(`skep.v1.${name}`).fieldsArray) note(`${name} ${field.name}`, false);
  }
  const walk = (type: protobuf.Type, before: string): void => {
    for (const field of type.fieldsArray) {
      const oneof = field.partOf && !field.partOf.isProto3Optional ? field.partOf.name : undefined;
      const path = [before, oneof, field.name].filter(Boolean).join(".");
      const { resolvedType } = field;
      note(path, resolvedType instanceof protobuf.Type || field.repeated || field.partOf !== null);
      if (resolvedType instanceof protobuf.Enum) noteValues(resolvedType, note);
      if (resolvedType instanceof protobuf.Type && !resolvedType.fullName.startsWith(".google."))
        walk(resolvedType, path);
    }
  };
  for (const table of root.lookupType("skep.v1.Row").fieldsArray) {
    note(table.name, false);
    if (table.resolvedType instanceof protobuf.Type) walk(table.resolvedType, table.name);
  }
  return [...found.values()];
}

function noteValues({ name, values }: protobuf.Enum, note: (path: string, canBeAbsent: boolean) => unknown): void {
  for (const value of Object.keys(values)) note(`enum ${name}.${value}`, false);
}
