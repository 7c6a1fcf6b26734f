// Parses the file with a target's keys. Unlike Compose's reader, it expands nothing, because a password may have a `$`.
// An error never quotes a line.

import { CliError } from "../../errors.ts";

/** The start of an entry: `NAME=` or `export NAME=`. */
const entry = /(?:export[ \t]+)?([A-Za-z_]\w*)[ \t]*=[ \t]*/y;
/** The forms of a value, by its first character. Only a `# comment` may follow a closing quote. */
const values = {
  '"': /"((?:[^"\\]|\\.)*)"[ \t]*(?:#[^\n]*)?(?=\n|$)/sy,
  "'": /'([^']*)'[ \t]*(?:#[^\n]*)?(?=\n|$)/y,
  bare: /([^\n]*)/y,
};
const blanks = /(?:\s|#[^\n]*)*/y;

/** A later line wins. A quoted value may have several lines. */
export function parseEnvFile(content: string, file: string): Record<string, string> {
  const text = content.replace(/\r\n?/g, "\n");
  const found = new Map<string, string>();
  let at = 0;
  const take = (pattern: RegExp, fault = ""): string => {
    pattern.lastIndex = at;
    const match = pattern.exec(text);
    if (match === null) throw new CliError(`${file}: line ${text.slice(0, at).split("\n").length} ${fault}`);
    at = pattern.lastIndex;
    return match[1] ?? "";
  };
  for (take(blanks); at < text.length; take(blanks)) {
    const name = take(entry, "must be NAME=value");
    const first = text.charAt(at);
    const quote = first === '"' || first === "'" ? first : "bare";
    const value = take(values[quote], "needs a closing quote at the end of its value");
    // In a bare value, a `#` after a blank starts a comment. Within double quotes, a backslash escapes only itself, a
    // double quote, a dollar sign or a backtick.
    if (quote === "bare") found.set(name, value.replace(/[ \t]#.*/s, "").trim());
    else found.set(name, quote === '"' ? value.replace(/\\(["\\$`])/g, "$1") : value);
  }
  return Object.fromEntries(found);
}
