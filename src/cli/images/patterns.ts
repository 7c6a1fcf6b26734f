// Matches paths against the patterns of COPY and .dockerignore. Pure.

import { posix } from "node:path";

/** Whether .dockerignore excludes the path. The last matching line decides. */
export function isIgnored(dockerignore: string, path: string): boolean {
  const lines = dockerignore.split("\n").flatMap((line) => (line.startsWith("#") ? [] : line.trim() || []));
  return lines.findLast((line) => covers(line.replace(/^!\s*/, ""), path))?.startsWith("!") === false;
}

/** Whether the pattern matches the path or one of its parent directories. */
export function covers(pattern: string, path: string): boolean {
  return matchesSequence([...segmentsOf(pattern), "**"], segmentsOf(path), "**", (glob, name) =>
    matchesSequence(glob.match(/\\.|\[[^\]]+\]|./gsu) ?? [], Array.from(name), "*", matchesCharacter),
  );
}

/** Docker lets `**.png` match at any depth. */
function segmentsOf(path: string): readonly string[] {
  const segments = posix.normalize(`/${path}`).split("/").filter(Boolean);
  return segments.flatMap((each) => (/^\*\*./.test(each) ? ["**", each] : each));
}

/** `star` matches any number of items. Unlike a regular expression, this never takes exponential time. */
function matchesSequence(
  tokens: readonly string[],
  items: readonly string[],
  star: string,
  matches: (token: string, item: string) => boolean,
): boolean {
  // Whether the tokens so far can match the first 0, 1, 2… items.
  let reached = [true, ...items.map(() => false)];
  for (const token of tokens) {
    const before = reached;
    const first = before.indexOf(true);
    if (first < 0) return false;
    reached = before.map((_, at) =>
      token === star ? at >= first : before[at - 1] === true && matches(token, items[at - 1] ?? ""),
    );
  }
  return reached.at(-1) === true;
}

function matchesCharacter(token: string, character: string): boolean {
  const [, negation, set] = /^\[(\^?)(.+)\]$/su.exec(token) ?? [];
  if (set === undefined) return token === "?" || token.replace(/^\\/, "") === character;
  const isInSet = [...set.matchAll(/(.)(?:-(.))?/gsu)].some(
    ([, low = "", high = low]) => low <= character && character <= high,
  );
  return isInSet !== (negation === "^");
}
