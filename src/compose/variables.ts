// Lists the variables that a project uses, and those that it can use.
import type { Project } from "./load.ts";
import { resolvePath } from "./paths.ts";
import { readDotenvFiles } from "./read/documents.ts";
import { closingBrace } from "./read/interpolate.ts";
import { mapTexts, withKeys } from "./tree.ts";

interface Variable {
  readonly Name: string;
  /** The `x` of `${NAME:-x}`, which applies if the variable is unset or empty. */
  readonly DefaultValue: string;
  /** The `x` of `${NAME:+x}`, which applies if the variable is set. */
  readonly PresenceValue: string;
  /** Whether it appears as `${NAME:?message}`. */
  readonly Required: boolean;
}

/** The project must be loaded without interpolation. */
export function variablesOf({ merged, allServices, reading }: Project): readonly Variable[] {
  const found = new Map<string, Variable>();
  mapTexts(withKeys(merged, { services: allServices }), (text, place) => {
    // Matches `$NAME`, `${NAME` with an optional operator such as `:-`, and the escape `$$`, which has no name.
    for (const match of text.matchAll(/\$(?:\$|([A-Za-z_]\w*)|\{([A-Za-z_]\w*)(?::?([-+?]))?)/g)) {
      const [whole, bare, Name = bare, operator] = match;
      if (Name === undefined) continue;
      const from = match.index + whole.length;
      const operand = operator ? text.slice(from, closingBrace(text, from, reading)) : "";
      // Limits the total work, because nested defaults copy the same text many times.
      reading.budget.spend(place, operand.length);
      const { DefaultValue = "", PresenceValue = "", Required = false } = found.get(Name) ?? {};
      found.set(Name, {
        Name,
        DefaultValue: operator === "-" ? operand : DefaultValue,
        PresenceValue: operator === "+" ? operand : PresenceValue,
        Required: operator === "?" || Required,
      });
    }
    return text;
  });
  return [...found.values()].sort((a, b) => (a.Name < b.Name ? -1 : 1));
}

/** `NAME=VALUE` for the variables of the shell, and of `.env` or, if given, the `--env-file` files (`chosenValues`). */
export async function environmentOf({ reading }: Project, shell: readonly string[]): Promise<readonly string[]> {
  const { chosenValues, directory, files, lookup } = reading;
  const path = resolvePath(directory, ".env");
  const values = chosenValues?.size
    ? chosenValues
    : await readDotenvFiles((await files.exists(path)) ? [{ path }] : [], reading);
  const names = new Set([...shell, ...values.keys(), "COMPOSE_PROJECT_NAME"]);
  return [...names].sort().flatMap((name) => (lookup(name) === undefined ? [] : `${name}=${lookup(name)}`));
}
