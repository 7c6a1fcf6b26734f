// The kinds of fields in Docker's objects. A field with the zero value is left out, as with Go's `omitempty`, unless it
// is `shown`.

import { SwarmError } from "../base/index.ts";
import type { Duration } from "../gen/google/protobuf/duration.ts";
import type { ApiVersion } from "./api-version.ts";
import { type EnumNames, enumName, parseEnum } from "./enum-names.ts";
import { Reader } from "./json/reader.ts";
import { type Nanoseconds, nanoseconds, sortedMap } from "./json/write.ts";
import { type AnyTable, decode, type Encodable, encode, type Field, type JsonOf, type ModelOf } from "./table.ts";

export type Labels = Readonly<Record<string, string>>;
export type Texts = readonly string[];

interface Options extends Versions {
  readonly shown?: boolean;
}
type Versions = Pick<Field<string, unknown, unknown>, "since" | "isIgnoredBefore" | "isAtomic" | "isSkepOnly">;
/** For a field that Docker does not have. Its value is undefined if a client leaves it out. */
export const skepOnly = { isSkepOnly: true } as const;
/** For a field that Docker ignores when a client older than `since` sends it. */
export const ignoredBefore = (since: ApiVersion) => ({ since, isIgnoredBefore: true }) as const;

/** The JSON of a field with these options. */
type Omits<O, Json> = O extends { readonly shown: true } ? Json : Json | undefined;

/**
 * A plain value that is zero when absent. `go` is its type in Docker's source, and `at` its name in the *model*, the
 * object that Skep stores. `read` decodes it from a request, and `write` encodes it for a response.
 */
const plain =
  <Value, Json>(go: string, read: (from: Reader, name: string) => Value, write: (value: Value) => Json | undefined) =>
  <const A extends string, const O extends Options = Options>(at: A, options?: O): Field<A, Value, Omits<O, Json>> => ({
    ...options,
    at,
    go,
    read,
    write: (value) => (write(value) ?? (options?.shown ? value : undefined)) as Omits<O, Json>,
  });

export const text = plain<string, string>(
  "string",
  (from, name) => from.text(name),
  (value) => value || undefined,
);
/** A text that a client may send, and that no response shows. */
export const writeOnlyText = plain<string, string>(
  "string",
  (from, name) => from.text(name),
  () => undefined,
);

export const flag = plain<boolean, boolean>(
  "bool",
  (from, name) => from.flag(name),
  (value) => value || undefined,
);
const number = (kind: "int" | "count" | "smallInt" | "smallCount") =>
  plain<number, number>(
    "int",
    (from, name) => from[kind](name),
    (value) => value || undefined,
  );
/** 64 bits with a sign. */
export const int = number("int");
/** 64 bits without a sign. */
export const count = number("count");
/** 32 bits with a sign. */
export const smallInt = number("smallInt");
/** 32 bits without a sign: modes, ports. */
export const smallCount = number("smallCount");
export const texts = plain<Texts, Texts | null>(
  "[]string",
  (from, name) => from.texts(name),
  (value) => (value.length > 0 ? value : undefined),
);
export const map = plain<Labels, Labels | null>("map", (from, name) => from.textMap(name), sortedMap);

/** Values behind a pointer in Go: zero and a missing value differ. */
const pointer =
  <Value, Json>(go: string, read: (from: Reader, name: string) => Value, write: (value: Value) => Json) =>
  <const A extends string>(at: A, options: Options = {}): Field<A, Value, Json | undefined> => ({
    ...options,
    at,
    go,
    read,
    write,
  });

export const optionalFlag = pointer(
  "*bool",
  (from, name) => from.optionalFlag(name),
  (value) => value,
);
export const optionalInt = pointer(
  "*int",
  (from, name) => from.optionalInt(name),
  (value) => value,
);
/** The model distinguishes 0 from a missing value; the JSON shows neither. */
export const omitZeroCount = pointer(
  "int",
  (from, name) => from.optionalCount(name),
  (value) => value || undefined,
);
/** The model distinguishes "" from a missing value; the JSON shows neither. */
export const omitEmptyText = pointer(
  "string",
  (from, name) => (from.has(name) ? from.text(name) : undefined),
  (value) => value || undefined,
);
export const optionalDuration = pointer(
  "*duration",
  (from, name) => from.optionalDuration(name),
  (value): Nanoseconds | null | undefined => value && nanoseconds(value),
);

/** A duration for which zero and a missing value mean the same. */
export const duration = pointer(
  "duration",
  (from, name): Duration | undefined => from.duration(name),
  (value): Nanoseconds | undefined => (value && nanoseconds(value)) || undefined,
);

/** One of several words, which the model keeps as text. */
export const oneOf = <const A extends string>(
  at: A,
  words: Texts,
  what: string,
  options: Options = {},
): Field<A, string, string | undefined> => ({
  ...options,
  at,
  go: "string",
  read: (from, name) => {
    const word = from.text(name);
    if (words.includes(word)) return word;
    throw new SwarmError("InvalidArgument", `invalid ${what}: "${word}"`);
  },
  write: (value) => value || undefined,
});

interface EnumOptions<Value> extends Versions {
  /** The value of an empty word. If it is absent, a client must send a word. */
  readonly absent?: Value;
  /** Docker's error for an unknown word. */
  readonly errorMessage: (word: string) => string;
  readonly isAnyCase?: boolean;
}

/** One of Docker's words for the values of an enum. */
export const enumField = <
  const A extends string,
  const W extends string,
  const V extends number,
  const O extends EnumOptions<V>,
>(
  at: A,
  words: EnumNames<W, V>,
  options: O,
): Field<A, V, O extends { readonly absent: V } ? W | "" | undefined : W> => ({
  ...options,
  at,
  go: "string",
  read: (from, name) => {
    const { absent, errorMessage, isAnyCase } = options;
    const given = isAnyCase ? from.text(name).toLowerCase() : from.text(name);
    return given === "" && absent !== undefined ? absent : parseEnum<V>(words, given, errorMessage(given));
  },
  write: (value) => enumName(words, value),
});

/** A struct behind a pointer, which may be missing. With `shown` a missing one is null. */
export const object = <const A extends string, T extends AnyTable, const O extends Options = Options>(
  at: A,
  table: T,
  options?: O,
): Field<A, ModelOf<T> | undefined, Omits<O, JsonOf<T> | null>, Encodable<T> | undefined> => ({
  ...options,
  at,
  go: `*${table.go}`,
  table,
  read: (from, name) => {
    const object = from.object(name);
    return object && decode(table, object);
  },
  write: (value) => (value ? encode(table, value) : options?.shown ? null : undefined) as Omits<O, JsonOf<T> | null>,
});

/** A struct by value, which is never missing. */
export const struct = <const A extends string, T extends AnyTable>(
  at: A,
  table: T,
): Field<A, ModelOf<T>, JsonOf<T>, Encodable<T> | undefined> => {
  const read = (from: Reader): ModelOf<T> => decode(table, from);
  return {
    at,
    go: table.go,
    table,
    read: (from, name) => read(from.object(name) ?? from.none(name)),
    write: (value) => encode(table, value ?? (read(Reader.none) as never)),
  };
};

export const objects = <const A extends string, T extends AnyTable>(
  at: A,
  table: T,
  options: Options = {},
): Field<A, readonly ModelOf<T>[], readonly JsonOf<T>[] | null | undefined, readonly Encodable<T>[]> => ({
  ...options,
  at,
  go: `[]${table.go}`,
  table,
  read: (from, name) => from.objects(name).map((each) => decode(table, each)),
  write: (value) => (value.length > 0 ? value.map((each) => encode(table, each)) : undefined),
});

/** A field with its own functions. `read` gets the object around the field. */
export const custom = <const A extends string, Value, Json, const O extends SpecialOptions = SpecialOptions>(
  at: A,
  go: string,
  read: (from: Reader, name: string) => Value,
  write: (value: Value) => Json,
  options?: O,
): Field<A, Value, Json> & O => ({ ...(options as O), at, go, read, write });

interface SpecialOptions extends Versions {
  readonly table?: AnyTable;
  readonly embeds?: boolean;
}

/** A field of a response, computed from the whole row. Undefined leaves it out. */
export const computed = <Row, Json, const O extends SpecialOptions = SpecialOptions>(
  go: string,
  write: (row: Row) => Json,
  options?: O,
): Field<"*", undefined, Json, Row> & O => ({ ...(options as O), at: "*", go, read: () => undefined, write });

/** A field that clients know, but which this table does not write. */
export const unused = <Json>(go: string, table?: AnyTable): Field<"", undefined, Json | undefined> =>
  custom(
    "",
    go,
    () => undefined,
    () => undefined,
    { ...(table && { table }) },
  );

/** A field that is always present. Its JSON is added later, because many objects share it. */
export const encodedSeparately = <Json>(go: string, table: AnyTable): Field<"", undefined, Json> =>
  custom(
    "",
    go,
    () => undefined,
    () => undefined as Json,
    { table },
  );

/** A struct that is encoded from a part of the row. */
export const nested = <Row, T extends AnyTable>(table: T, part: (row: Row) => Encodable<T>) =>
  computed(table.go, (row: Row): JsonOf<T> => encode(table, part(row)), { table });
