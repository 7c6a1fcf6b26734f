// Finds the names that are most similar to a mistyped word. The rule is commander's, which reads the daemon's flags.
// Commander itself would make the command line a third larger at each start.

const editsMax = 3;
const similarityMin = 0.4;

/** The names with the fewest differences; empty if none is similar. */
export function nearest(word: string, known: readonly string[]): readonly string[] {
  const scored = known
    .map((name) => ({ name, edits: editDistance(word, name), length: Math.max(word.length, name.length) }))
    .filter(({ edits, length }) => edits <= editsMax && 1 - edits / length > similarityMin);
  const fewest = Math.min(...scored.map(({ edits }) => edits));
  return scored.filter(({ edits }) => edits === fewest).map(({ name }) => name);
}

/**
 * Counts letters that were added, left out, replaced, or swapped with the next one: the optimal string alignment
 * distance.
 */
function editDistance(a: string, b: string): number {
  let before: readonly number[] = [];
  let row: readonly number[] = Array.from({ length: b.length + 1 }, (_, at) => at);
  for (let i = 1; i <= a.length; i++) {
    const next = [i];
    for (let j = 1; j <= b.length; j++) {
      const isSwap = i > 1 && j > 1 && a[i - 1] === b[j - 2] && a[i - 2] === b[j - 1];
      next[j] = Math.min(
        (row[j] ?? 0) + 1,
        (next[j - 1] ?? 0) + 1,
        (row[j - 1] ?? 0) + (a[i - 1] === b[j - 1] ? 0 : 1),
        isSwap ? (before[j - 2] ?? 0) + 1 : Number.POSITIVE_INFINITY,
      );
    }
    [before, row] = [row, next];
  }
  return row[b.length] ?? 0;
}
