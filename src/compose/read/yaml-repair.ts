// Rewrites what Docker's parser takes although YAML forbids it. Every line keeps its number.
import { CST, Lexer } from "yaml";

const addedCharactersMax = 16 * 1024 * 1024;

export const repairYaml = (text: string): string => withQuotedDashes(withIndentedFlow(text));

/** Quotes a lone dash within brackets, as in `[wget, -O, -, URL]`, which YAML takes for the start of a list item. */
function withQuotedDashes(text: string): string {
  let result = "";
  let from = 0;
  let depth = 0;
  for (const { type, start, end } of tokensOf(text, 0)) {
    depth = type === "flow-error-end" ? 0 : Math.max(0, depth + depthChange(type));
    if (depth === 0 || type !== "seq-item-ind" || !/[,\]]/.test(text.charAt(end))) continue;
    result += `${text.slice(from, start)}"-"`;
    from = end;
  }
  return result + text.slice(from);
}

/**
 * Indents the further lines of a value in quotes or brackets, which YAML requires to be deeper than their key. The text
 * is read about twice, however many lines need it.
 */
function withIndentedFlow(text: string): string {
  let result = "";
  let from = 0;
  for (let broken = nextBroken(text, from); broken !== undefined; broken = nextBroken(text, from)) {
    const { start, end } = broken;
    const padding = " ".repeat(start - text.lastIndexOf("\n", start));
    const [first = "", ...rest] = text.slice(start, end).split("\n");
    if (result.length + padding.length * rest.length > text.length + addedCharactersMax) break;
    result += text.slice(from, start) + [first, ...rest.map((line) => padding + line)].join("\n");
    from = end;
  }
  return result + text.slice(from);
}

interface Span {
  readonly start: number;
  readonly end: number;
}

/** The next value in brackets or quotes that the lexer breaks off before its end. */
function nextBroken(text: string, from: number): Span | undefined {
  let depth = 0;
  let opening = from;
  for (const { type, start, end } of tokensOf(text, from)) {
    if (depth === 0 && type !== "flow-error-end") opening = start;
    depth = Math.max(0, depth + depthChange(type));
    // At a line that is not indented enough, the lexer ends brackets with `flow-error-end`. It ends a quoted value
    // without any sign, so each one that ends at a line break is checked.
    const mayBeCut = depth === 0 && isQuoted(type) && text[end] === "\n";
    if (type !== "flow-error-end" && !mayBeCut) continue;
    const whole = endOfValue(text, opening);
    if (whole === undefined) return undefined;
    if (whole > end) return { start: opening, end: whole };
    depth = 0;
  }
  return undefined;
}

/**
 * Finds the true end of the value at `start` by lexing from there, because the lexer demands no indentation at the
 * start of a text. Undefined: the value is never closed.
 */
function endOfValue(text: string, start: number): number | undefined {
  let depth = 0;
  for (const { type, end } of tokensOf(text, start)) {
    if (type === "flow-error-end") return undefined;
    depth += depthChange(type);
    if (depth === 0 && end > start) return end;
  }
  return undefined;
}

type Type = ReturnType<typeof CST.tokenType>;

const isQuoted = (type: Type): boolean => type === "single-quoted-scalar" || type === "double-quoted-scalar";

function depthChange(type: Type): number {
  if (type === "flow-seq-start" || type === "flow-map-start") return 1;
  return type === "flow-seq-end" || type === "flow-map-end" ? -1 : 0;
}

function* tokensOf(text: string, from: number): Generator<Span & { readonly type: Type }> {
  let start = from;
  let isPlain = false;
  for (const token of new Lexer().lex(text.slice(from))) {
    // The lexer adds three marks that are not in the text. One of them announces a scalar without quotes.
    const type: Type = isPlain ? null : CST.tokenType(token);
    isPlain = type === "scalar";
    const end = isPlain || type === "doc-mode" || type === "flow-error-end" ? start : start + token.length;
    yield { type, start, end };
    start = end;
  }
}
