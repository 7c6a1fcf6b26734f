// Helpers for reading JSON of unknown shape.

/** Undefined if the text is no JSON. */
export function tryParseJson(text: string): unknown {
  try {
    return JSON.parse(text) as unknown;
  } catch {
    return undefined;
  }
}

export function isRecord(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** The fields of a JSON object, with names in lower case, because Go ignores their case. Undefined for other text. */
export function parseGoFields(text: string): Readonly<Record<string, unknown>> | undefined {
  const value = tryParseJson(text);
  if (typeof value !== "object" || value === null) return undefined;
  return Object.fromEntries(Object.entries(value).map(([key, item]) => [key.toLowerCase(), item]));
}

/** The text of Docker's `{"message": …}`; undefined for any other answer. */
export function errorMessageIn(text: string): string | undefined {
  const answer = tryParseJson(text);
  return isRecord(answer) && typeof answer["message"] === "string" ? answer["message"] : undefined;
}

export type Defined<T> = { [K in keyof T]?: Exclude<T[K], undefined> };

/** Leaves out the fields that are undefined. */
export function definedFields<const T extends object>(fields: T): Defined<T> {
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined)) as Defined<T>;
}
