// Parses the JSON that a program prints. Some builds of `ip` put words between the fields, or warnings before them.

/** A string, a number, or a word outside of strings. */
const token = /"(?:[^"\\]|\\.)*"|-?\d[\d.eE+-]*|([A-Za-z_][^\s"{}[\],:]*)/g;

/** Undefined: the text is empty. @throws when even the text without stray words is no JSON. */
export function parseOutput(program: string, text: string): unknown {
  if (text.trim() === "") return undefined;
  try {
    return JSON.parse(text);
  } catch {
    // Only a damaged text pays for the second pass.
  }
  const body = text.slice(Math.max(0, text.search(/^[[{]/m)));
  try {
    return JSON.parse(body.replace(token, (all, word) => (word && !/^(true|false|null)$/.test(word) ? "" : all)));
  } catch {
    throw new Error(`${program} printed invalid JSON`);
  }
}
