// Splits a script into words and commands, with quotes and operators. It supports only what tests use in `sh -c`.

export interface Command {
  readonly words: readonly string[];
  /** The operator before the command. `&&` and `||` depend on how the previous command ended. */
  readonly after: ";" | "&&" | "||";
  readonly background: boolean;
}

/** Matches an operator (`&&`, `||`, `;`, a newline or `&`), or else a word with its quotes, escapes and any `>&2`. */
const token = /[^\S\n]*(?:(&&|\|\||;|\n|&(?!\d))|((?:'[^']*'|"[^"]*"|>&\d|\\.|[^\s;&|'"\\])+))/y;

/** The commands of a script, in order; undefined when it uses unsupported syntax. */
export function parseShellCommands(script: string): readonly Command[] | undefined {
  const commands: Command[] = [];
  let words: string[] = [];
  let after: Command["after"] = ";";
  const close = (background: boolean): void => {
    if (words.length > 0) commands.push({ words, after, background });
    words = [];
  };
  token.lastIndex = 0;
  const text = script.trim();
  while (token.lastIndex < text.length) {
    const match = token.exec(text);
    if (!match) return undefined;
    const operator = match[1];
    if (operator === undefined) {
      words.push(unquoted(match[2] ?? ""));
    } else {
      close(operator === "&");
      after = operator === "&&" || operator === "||" ? operator : ";";
    }
  }
  close(false);
  return commands;
}

function unquoted(word: string): string {
  return word.replace(/'([^']*)'|"([^"]*)"|\\(.)/g, (_, single, double, escaped) => single ?? double ?? escaped ?? "");
}
