// `command` and `entrypoint`: a list of words, or a line that is split as Docker Compose splits it.
import { splitCommand } from "../../base/index.ts";
import { refuse } from "../messages.ts";
import type { Place } from "../tree.ts";
import { type Context, orText } from "./shape.ts";
import { words } from "./values.ts";

export const command = orText(words, (line, place, context) => {
  try {
    // A *quirk* asks for the Docker CLI's reading of a key, in place of Skep's own.
    return context.quirks?.has("command") ? splitCommand(line) : splitWords(line, place, context);
  } catch {
    return refuse(place, "a quote or a backslash is not closed. Close it, or write the command as a list.");
  }
});

/**
 * Splits a command into words. Compose has no comments, and drops all from `;`, `&`, `|`, `<` or `>` on. `docker stack`
 * keeps these characters, and drops all from `#` on. Here nothing is lost, except text that looks like a comment. Both
 * cases get a warning.
 */
function splitWords(line: string, place: Place, { warnings }: Context): readonly string[] {
  const found: string[] = [];
  let word: string | undefined;
  let isLineStart = false;
  for (let at = 0; at < line.length;) {
    const character = line.charAt(at);
    if (" \t\r\n".includes(character)) {
      if (word !== undefined) found.push(word);
      word = undefined;
      isLineStart ||= character === "\n";
      at++;
    } else if (character === "#" && word === undefined && isComment(line, at, isLineStart)) {
      warnings.add(
        place,
        "the text from # to the end of its line is ignored as a comment. Put a # in quotes to keep it",
      );
      at = line.includes("\n", at) ? line.indexOf("\n", at) : line.length;
    } else {
      if (";&|<>".includes(character))
        warnings.add(
          place,
          "the command is not run in a shell, so ; & | < and > are passed literally. To use a shell, write sh -c '…'",
        );
      const { text, end } = partAt(line, at);
      word = (word ?? "") + text;
      at = end;
      isLineStart = false;
    }
  }
  return word === undefined ? found : [...found, word];
}

/** `#ff0000` is a word. `# note`, and a line of a longer command that starts with `#`, are comments. */
function isComment(line: string, at: number, isLineStart: boolean): boolean {
  const isFollowedByText = /^#+\s+\S/.test(line.slice(at));
  const opensFirstLine = at === 0 && line.trimEnd().includes("\n");
  return isLineStart || opensFirstLine || isFollowedByText;
}

const escapes: Readonly<Record<string, string>> = { n: "\n", t: "\t" };
/** A command substitution, in backticks or as `$(date +%F)`. It stays in one word, even if it contains spaces. */
const substitution = /`[^`"'\\]*`|\$\([^()\\]*\)/y;

/** One character, or a part that spaces do not split. */
function partAt(line: string, start: number): { readonly text: string; readonly end: number } {
  const first = line.charAt(start);
  if (first === "\\") return { text: escaped(line, start), end: start + 2 };
  if (first !== '"' && first !== "'") {
    substitution.lastIndex = start;
    const text = substitution.exec(line)?.[0] ?? first;
    return { text, end: start + text.length };
  }
  let text = "";
  for (let at = start + 1; at < line.length; at++) {
    if (line[at] === first) return { text, end: at + 1 };
    const isEscape = first === '"' && line[at] === "\\";
    text += isEscape ? escaped(line, at++) : line.charAt(at);
  }
  throw new Error("the quote is not closed");
}

function escaped(line: string, backslash: number): string {
  const next = line[backslash + 1];
  if (next === undefined) throw new Error("nothing follows the backslash");
  return escapes[next] ?? next;
}
