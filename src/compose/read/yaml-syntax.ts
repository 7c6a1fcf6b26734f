// Runs the YAML parser. It accepts the same files as Docker's parser, and explains the usual mistakes.
import { type Document, LineCounter, parseAllDocuments, visit, type YAMLError } from "yaml";
import { refuse } from "../messages.js";

export interface Parsed {
  readonly documents: readonly Document.Parsed[];
  readonly lineAt: (offset: number) => number;
  readonly error: YAMLError | undefined;
}

/** Each repair parses the file again. */
const repairsMax = 100;
const repairedCharactersMax = 2 * 1024 * 1024;

export function parseSyntax(text: string, file: string): Parsed {
  const parsed = parse(text, file);
  const { error } = parsed;
  if (error === undefined) return parsed;
  const line = parsed.lineAt(startOf(error, parsed));
  const reason = pastingFault(text.split("\n")[line - 1] ?? "") ?? explain(error);
  return repaired(text, file, parsed) ?? refuse({ file, line, key: "" }, `invalid YAML: ${reason}`);
}

/** The parser misses a closing quote far below the opening quote. */
function startOf({ message, pos: [end] }: YAMLError, { documents }: Parsed): number {
  let start = end;
  for (const document of message.startsWith("Missing closing") ? documents : []) {
    visit(document, {
      Scalar: (_, { range }) => {
        if (range?.[1] === end) start = Math.min(start, range[0]);
      },
    });
  }
  return start;
}

function parse(text: string, file: string): Parsed {
  const lineCounter = new LineCounter();
  try {
    const documents = parseAllDocuments(text, {
      schema: "failsafe",
      uniqueKeys: false,
      prettyErrors: false,
      lineCounter,
    });
    const error = documents.flatMap(({ errors }) => errors).find(({ message }) => !message.startsWith("Comments must"));
    return { documents, error, lineAt: (offset) => Math.max(1, lineCounter.linePos(offset).line) };
  } catch (error) {
    if (!(error instanceof RangeError)) throw error;
    return refuse({ file, line: lineCounter.lineStarts.length, key: "" }, "invalid YAML: nested too deeply");
  }
}

/** Indents lines within quotes and brackets. YAML demands that, but Docker's parser does not. */
function repaired(text: string, file: string, first: Parsed): Parsed | undefined {
  const lines = text.split("\n");
  const tries = Math.min(repairsMax, repairedCharactersMax / text.length);
  let parsed = first;
  for (let count = 0, last = -1; count < tries; count++) {
    const at = shallowLine(parsed, lines);
    if (at <= last || at >= lines.length) return undefined;
    last = at;
    lines[at] = `${" ".repeat(32)}${lines[at]}`;
    parsed = parse(lines.join("\n"), file);
    if (parsed.error === undefined) return parsed;
  }
  return undefined;
}

/** The index of the line at which quotes or brackets broke off; -1 for other errors. */
function shallowLine({ error, lineAt }: Parsed, lines: readonly string[]): number {
  if (error === undefined) return -1;
  const line = lineAt(error.pos[0]);
  if (error.message.includes("sufficiently indented")) return line - 1;
  if (!error.message.startsWith("Missing closing")) return -1;
  return lines.findIndex((text, at) => at >= line && text.trim() !== "");
}

const indentation = "Check the indentation: keys of one level start in the same column.";

const hints: Partial<Record<YAMLError["code"], string>> = {
  TAB_AS_INDENT: "Indent with spaces.",
  BAD_INDENT: indentation,
  BLOCK_AS_IMPLICIT_KEY: `Put a value with ": " in quotes. ${indentation}`,
  MULTILINE_IMPLICIT_KEY: `A key ends with a colon and a space. ${indentation}`,
  BAD_DQ_ESCAPE: "Use single quotes, or double the backslash.",
  BAD_SCALAR_START: "Put the value in quotes.",
};

/** Cuts off the text that the parser quotes, because it may be secret. */
function explain({ code, message }: YAMLError): string {
  return `${message.replace(/: .*/s, "")}. ${hints[code] ?? ""}`.trim();
}

function pastingFault(line: string): string | undefined {
  if (line.startsWith("```")) return "``` belongs to Markdown. Delete the line.";
  return /^ *\u00a0|[:-]\u00a0/.test(line)
    ? "the line has a no-break space. Type it again with plain spaces."
    : undefined;
}
