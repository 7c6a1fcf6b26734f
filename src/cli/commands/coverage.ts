// What the commands that report a period of the history share: their table, and their end.
import type { Coverage } from "../../docker/index.ts";
import { CliError } from "../errors.ts";
import type { Listing } from "../format.ts";
import type { Io } from "../io.ts";

/** For rows whose fields are their columns. A header is its field's name in capitals, unless `headers` has another. */
export function listingOf(typeName: string, fields: readonly string[], shown: readonly string[], headers: object) {
  const inCapitals = (field: string) => field.replace(/([a-z])([A-Z])/g, "$1 $2").toUpperCase();
  return {
    typeName,
    headers: { ...Object.fromEntries(fields.map((field) => [field, inCapitals(field)])), ...headers },
    table: shown.map((field) => `{{.${field}}}`).join("\t"),
    quiet: "",
    columns: (row) => Object.fromEntries(Object.entries(row).map(([field, value]) => [field, () => value ?? null])),
  } satisfies Listing<object>;
}

/** Fails if the answer lacks a part of the period. */
export function reportCoverage({ Incomplete, SwarmCreatedAt }: Coverage, io: Io): void {
  if (SwarmCreatedAt) io.stderr.write(`The history begins at ${SwarmCreatedAt}, when the swarm was created.\n`);
  if (Incomplete.length > 0) throw new CliError(Incomplete.map((gap) => `WARNING: ${gap}`).join("\n"));
}
