// Reads and writes the fields that a row's message no longer has. Pure.
//
// The row's type lacks a retired field, so no loop can read one. Its bytes arrive among the row's unknown fields, and a
// message of proto/skep/v1/migrations.proto decodes them.

interface Message {
  readonly _unknownFields?: { [tag: number]: Uint8Array[] } | undefined;
}

interface Codec<T> {
  encode(message: T): { finish(): Uint8Array };
  decode(bytes: Uint8Array): T;
  create(): T;
}

/** Separates a row from its retired fields. Other unknown fields stay in the row. Undefined: it has no retired field. */
export function takeRetired<Row extends Message, Retired extends Message>(
  rows: Codec<Row>,
  fields: Codec<Retired>,
  stored: Row,
): { readonly row: Row; readonly retired: Retired } | undefined {
  if (stored._unknownFields === undefined) return undefined;
  const bytes = rows.encode(stored).finish();
  // To the message of the retired fields, all other fields are unknown. So its unknown fields are the row without them.
  const retired = fields.decode(bytes);
  const rest = fields.encode({ ...fields.create(), _unknownFields: retired._unknownFields }).finish();
  return rest.length === bytes.length ? undefined : { row: rows.decode(rest), retired };
}

/** The row whose encoding includes these retired fields. */
export function withRetired<Row, Retired>(rows: Codec<Row>, fields: Codec<Retired>, row: Row, retired: Retired): Row {
  return rows.decode(Buffer.concat([rows.encode(row).finish(), fields.encode(retired).finish()]));
}
