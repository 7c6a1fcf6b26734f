// Reads `?filters=`, which has two JSON encodings. One of a key's values must match, but all labels and all keys must
// hold.

import { isRecord, type SwarmError, tryParseJson } from "../base/index.ts";
import { printable } from "./decode/body.ts";
import { invalid } from "./texts.ts";

/** The maximum number of values of one key: no person sends more. */
const valuesMax = 10_000;

export class Filters {
  readonly #values: ReadonlyMap<string, readonly string[]>;

  private constructor(values: ReadonlyMap<string, readonly string[]>) {
    this.#values = values;
  }

  /** `known`: the keys that this list supports. Any other key is refused. */
  static parse(text: string, known: readonly string[]): Filters {
    if (text === "" || text === "null") return Filters.empty;
    const values = new Map(Object.entries(readFilters(text)));
    for (const key of values.keys()) {
      if (!known.includes(key)) throw invalid(`invalid filter '${printable(key)}'`);
    }
    return new Filters(values);
  }

  /** Undefined when the key is not given. */
  get(key: string): readonly string[] | undefined {
    const values = this.#values.get(key);
    return values === undefined || values.length === 0 ? undefined : values;
  }

  /** Whether `test` holds for one of the values, or the key is not given. */
  some(key: string, test: (value: string) => boolean): boolean {
    return this.get(key)?.some(test) ?? true;
  }

  /** Whether every value of a label filter holds: `key` or `key=value`; `key=` means `key`. */
  labels(key: string, labels: Readonly<Record<string, string>> | undefined): boolean {
    return this.get(key)?.every((value) => hasLabel(labels ?? {}, value)) ?? true;
  }

  /** The value that a filter requires for this label. Undefined: it requires none. */
  labelValue(key: string, label: string): string | undefined {
    const prefix = `${label}=`;
    return this.get(key)
      ?.find((value) => value.startsWith(prefix) && value !== prefix)
      ?.slice(prefix.length);
  }

  static readonly empty = new Filters(new Map());
}

/** The values of each key, whatever the keys are. */
export function readFilters(text: string): Readonly<Record<string, readonly string[]>> {
  return Object.fromEntries(Object.entries(parseObject(text)).map(([key, value]) => [key, parseFilterValues(value)]));
}

function hasLabel(labels: Readonly<Record<string, string>>, wanted: string): boolean {
  const at = wanted.indexOf("=");
  const name = at < 0 ? wanted : wanted.slice(0, at);
  const value = at < 0 ? "" : wanted.slice(at + 1);
  return Object.hasOwn(labels, name) && (value === "" || labels[name] === value);
}

function parseObject(text: string): Readonly<Record<string, unknown>> {
  const parsed = tryParseJson(text);
  if (!isRecord(parsed)) throw invalidFilter();
  return parsed;
}

/** `["v"]` or `{"v": true}`. In the second form every key counts, whatever its boolean. */
function parseFilterValues(value: unknown): readonly string[] {
  if (value === null) return [];
  const values = Array.isArray(value) ? (value as readonly unknown[]) : objectKeys(value);
  if (values.length > valuesMax) throw invalidFilter();
  return values.map((each) => {
    if (typeof each !== "string") throw invalidFilter();
    return each;
  });
}

function objectKeys(value: unknown): readonly string[] {
  if (typeof value !== "object" || value === null) throw invalidFilter();
  if (Object.values(value).some((each) => typeof each !== "boolean")) throw invalidFilter();
  return Object.keys(value);
}

function invalidFilter(): SwarmError {
  return invalid("invalid filter");
}
