// Hides secrets in lines of output. The time is linear in the size of both, and only the output is held in memory.

/** A shorter line of a secret would match ordinary words. */
const lengthMin = 4;
/** A longer line is searched for in pieces, which bounds the number of different lengths. */
const pieceLength = 32;

/** Replaces each line of a secret, and the value in a line like `KEY=value`. Lines are cut after `searchedMax` characters. */
export function maskSecrets(
  lines: readonly string[],
  secrets: Iterable<string>,
  searchedMax: number,
): readonly string[] {
  if (lines.length === 0) return lines;
  const partsOf = (line: string, length: number): readonly string[] =>
    Array.from({ length: Math.min(searchedMax, line.length - length + 1) }, (_, at) => line.slice(at, at + length));
  // First find the pieces of secrets that occur at all, by looking each up among the output's substrings of its length.
  const partsByLength = new Map<number, ReadonlySet<string>>();
  const found = new Set<string>();
  for (const piece of piecesOf(secrets)) {
    const { length } = piece;
    const parts = partsByLength.getOrInsertComputed(
      length,
      () => new Set(lines.flatMap((line) => partsOf(line, length))),
    );
    if (parts.has(piece)) found.add(piece);
  }
  const lengths = [...new Set([...found].map(({ length }) => length))];
  return lines.map((line) => {
    let shown = "";
    let hiddenUntil = -1;
    for (let at = 0; at < Math.min(line.length, searchedMax); at++) {
      const longest = Math.max(0, ...lengths.filter((length) => found.has(line.slice(at, at + length))));
      // Pieces that overlap or touch share one mask.
      if (longest > 0 && at > hiddenUntil) shown += "***";
      if (longest > 0) hiddenUntil = Math.max(hiddenUntil, at + longest);
      if (at >= hiddenUntil) shown += line[at];
    }
    return line.length > searchedMax ? `${shown}…` : shown;
  });
}

function* piecesOf(secrets: Iterable<string>): Generator<string> {
  for (const secret of secrets)
    for (const line of secret.split("\n"))
      for (const text of [line.trim(), valueIn(line)]) {
        if (text.length < lengthMin) continue;
        for (let at = 0; at + pieceLength < text.length; at += pieceLength) yield text.slice(at, at + pieceLength);
        yield text.slice(-pieceLength);
      }
}

/** The text after the first `=` or `:`, without quotes or a trailing comma: `"key": "abc",` gives `abc`. */
function valueIn(line: string): string {
  return line
    .slice(line.search(/[=:]/) + 1)
    .trim()
    .replace(/^["']|["']?,?$/g, "");
}
