// Splits a command line into words, as a shell does. It expands nothing.

export function splitCommand(text: string): string[] {
  const words: string[] = [];
  let word: string | undefined;
  for (let at = 0; at < text.length; at++) {
    const character = text.charAt(at);
    if (/\s/.test(character)) {
      if (word !== undefined) words.push(word);
      word = undefined;
    } else if (character === "#" && word === undefined) {
      const end = text.indexOf("\n", at);
      at = end < 0 ? text.length : end;
    } else if (character === "'" || character === '"') {
      const { quoted, end } = quotedPart(text, at);
      word = (word ?? "") + quoted;
      at = end;
    } else if (character === "\\") {
      at++;
      if (at >= text.length) throw new Error("EOF found after escape character");
      word = (word ?? "") + text.charAt(at);
    } else word = (word ?? "") + character;
  }
  if (word !== undefined) words.push(word);
  return words;
}

function quotedPart(text: string, open: number): { readonly quoted: string; readonly end: number } {
  const quote = text.charAt(open);
  let quoted = "";
  for (let at = open + 1; at < text.length; at++) {
    if (text[at] === quote) return { quoted, end: at };
    if (text[at] === "\\" && quote === '"') at++;
    quoted += text.charAt(at);
  }
  throw new Error("EOF found when expecting closing quote");
}
