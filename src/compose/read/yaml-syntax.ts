// Runs the YAML parser. It accepts the same files as Docker's parser, and explains the usual mistakes.
import { type Document, LineCounter, parseAllDocuments, visit, type YAMLError } from "yaml";
import { refuseDepth } from "../budget.ts";
import { refuse } from "../messages.ts";
import { repairYaml } from "./yaml-repair.ts";

export interface Parsed {
  readonly documents: readonly Document.Parsed[];
  readonly lineAt: (offset: number) => number;
  readonly error: YAMLError | undefined;
}

export function parseSyntax(text: string, file: string): Parsed {
  const first = parse(text, file);
  const repairedText = first.error && repairYaml(text);
  const second = repairedText === undefined || repairedText === text ? first : parse(repairedText, file);
  if (second.error === undefined) return second;
  // After an unclosed quote, the repair swallows the next lines and only moves the error.
  const parsed = first.error?.code === "MISSING_CHAR" ? first : second;
  const error = parsed.error ?? second.error;
  const line = parsed.lineAt(startOf(error, parsed));
  const reason = pasteErrorHint(text.split("\n")[line - 1] ?? "") ?? explain(error);
  return refuse({ file, line, key: "" }, `invalid YAML: ${reason}`);
}

/**
 * The offset to report. The parser notices a missing closing quote far too late, so that of the opening quote is used.
 */
function startOf({ code, pos: [end] }: YAMLError, { documents }: Parsed): number {
  let start = end;
  for (const document of code === "MISSING_CHAR" ? documents : []) {
    visit(document, {
      Scalar: (_, { type, range }) => {
        if ((type === "QUOTE_DOUBLE" || type === "QUOTE_SINGLE") && range?.[1] === end)
          start = Math.min(start, range[0]);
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
    // Docker's parser needs no space before a comment.
    const isTightComment = ({ code, pos }: YAMLError): boolean => code === "MISSING_CHAR" && text[pos[0]] === "#";
    const errors = documents.flatMap((each) => each.errors);
    const lineAt = (offset: number): number => Math.max(1, lineCounter.linePos(offset).line);
    // The parser either reports that its stack has overflowed, or throws.
    const overflow = errors.find(({ code }) => code === "RESOURCE_EXHAUSTION");
    if (overflow) refuseDepth({ file, line: lineAt(overflow.pos[0]), key: "" });
    return { documents, error: errors.find((each) => !isTightComment(each)), lineAt };
  } catch (error) {
    if (!(error instanceof RangeError)) throw error;
    return refuseDepth({ file, line: lineCounter.lineStarts.length, key: "" });
  }
}

const indentation = "Check the indentation: keys at the same level must start in the same column.";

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

function pasteErrorHint(line: string): string | undefined {
  if (line.startsWith("```")) return "``` is a Markdown code fence. Delete the line.";
  if (/^\s*\/\//.test(line)) return "// does not start a comment. Use #, or delete the line.";
  return /^ *\u00a0|[:-]\u00a0/.test(line)
    ? "the line has a non-breaking space. Retype it with plain spaces."
    : undefined;
}
