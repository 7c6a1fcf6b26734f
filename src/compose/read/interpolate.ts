// Replaces `$NAME` and `${NAME}` with its operators `:-`, `-`, `:+`, `+`, `:?` and `?`. `$$` is a dollar sign.
import { type Budget, checkDepth } from "../budget.ts";
import { refuse, type Warnings } from "../messages.ts";
import type { Quirk } from "../quirks.ts";
import type { Place } from "../tree.ts";

export type Lookup = (name: string) => string | undefined;

export interface Variables {
  readonly lookup: Lookup;
  readonly warnings: Warnings;
  readonly budget: Budget;
  readonly quirks?: ReadonlySet<Quirk> | undefined;
}

const invalid = "invalid interpolation format: write ${NAME} or ${NAME:-default}, or $$ for a dollar sign";

export function interpolate(text: string, place: Place, variables: Variables, depth = 0): string {
  if (!text.includes("$")) return text;
  checkDepth(place, depth);
  const start = /\$(\$|\{|[A-Za-z_]\w*)/g;
  let result = "";
  let from = 0;
  for (let match = start.exec(text); match !== null; match = start.exec(text)) {
    // What follows the dollar sign: another one, a brace, or a name.
    const head = match[1] ?? "";
    let expression = head;
    if (head === "{") {
      const end = closingBrace(text, start.lastIndex, variables) ?? refuse(place, invalid);
      expression = text.slice(start.lastIndex, end);
      start.lastIndex = end + 1;
    }
    // Inside a default (`depth > 0`), an unset `$NAME` stays as text. The Docker CLI expands nothing there, so real
    // files have password hashes as defaults, such as `$2y$05$abc`.
    const isText = depth > 0 && /^\w/.test(head) && variables.lookup(expression) === undefined;
    if (isText)
      variables.warnings.add(
        place,
        "a $NAME in the default value is not set, so it is kept as literal text. Write $$ for a dollar sign",
      );
    const expand = () => (head === "$" ? "$" : evaluate(expression, place, variables, depth));
    const value = isText ? match[0] : expand();
    variables.budget.spend(place, value.length);
    result += text.slice(from, match.index) + value;
    from = start.lastIndex;
  }
  return result + text.slice(from);
}

export function closingBrace(text: string, from: number, { quirks }: Variables): number | undefined {
  // The quirk `plainDefault` imitates the Docker CLI, which does not nest variables, as in `${A:-${B}}`.
  const nests = !quirks?.has("plainDefault");
  for (let at = from, open = 1; at < text.length; at++) {
    if (text[at] === "{" && nests) open++;
    else if (text[at] === "}" && --open === 0) return at;
  }
  return undefined;
}

function evaluate(expression: string, place: Place, variables: Variables, depth: number): string {
  const [, name, colon, operator, rest = ""] = /^([A-Za-z_]\w*)(?:(:?)([-+?])(.*))?$/s.exec(expression) ?? [];
  if (name === undefined) refuse(place, invalid);
  const value = variables.lookup(name);
  // With a colon, as in `${NAME:-default}`, an empty value counts as unset.
  const countsAsUnset = colon === ":" && value === "";
  const isSet = value !== undefined && !countsAsUnset;
  const operand = (): string =>
    variables.quirks?.has("plainDefault") ? rest : interpolate(rest, place, variables, depth + 1);
  if (operator === "+") return isSet ? operand() : "";
  if (isSet) return value;
  if (operator === "-") return operand();
  if (operator === "?") refuse(place, `required variable ${name} is missing a value${rest && `: ${operand()}`}`);
  variables.warnings.add(place, `the variable ${name} is not set, so it defaults to an empty string`, {
    kind: "unset variable",
    subject: name,
  });
  return "";
}
