// The page of warnings and errors, from the calls that log them and the `// @log What it means` above each.

import { code, compareText, page, table, withLinks } from "./markdown.ts";
import { findTags, isDaemon, type Source } from "./source.ts";

const logged =
  /(?:(?:\.(?:warn|error)|#overloadLog|rateLimitLog|#warnOnce|"warn" : "debug"\])\(|(?<!level: "info",\s*)failureMessage:)\s*"([^"]+)"/g;

/** Lines with the same explanation share a row. */
export function logLinesPage(sources: readonly Source[]): string {
  const lines = [...explainLogLines(sources.filter(isDaemon))].sort(([a], [b]) => compareText(a, b));
  const rows = [...Map.groupBy(lines, ([, meaning]) => meaning)].map(([meaning, same]) => [
    same.map(([line]) => code(line)).join(", "),
    withLinks(meaning),
  ]);
  return page(
    "Log lines",
    "These are all the warnings and errors that the daemon logs. A line's fields identify the node, task or address, and " +
      "`error` or `reason` gives the cause. A persistent problem is logged when it starts, and at level `info` when it is resolved.",
    'Please report each line marked "Bug", with the lines before it. The [API reference](api.md) has the lines that record ' +
      "changes by users.",
    table(["line", "meaning and action"], rows),
  );
}

/** A line that is logged in several places needs its tag in one of them. */
export function explainLogLines(sources: readonly Source[]): ReadonlyMap<string, string> {
  const meanings = new Map(sources.flatMap(findMeanings));
  const unexplained = sources.flatMap(({ path, text }) =>
    findLines(text).flatMap((line) => (meanings.has(line) ? [] : [`${path}: "${line}"`])),
  );
  if (unexplained.length > 0) throw new Error(`write '// @log What it means' above\n${unexplained.join("\n")}`);
  return meanings;
}

function findMeanings({ path, text: source }: Source): (readonly [string, string])[] {
  return findTags("log", source).map(({ text, code }) => {
    const [line] = findLines(code.split("\n", 4).join("\n"));
    if (line === undefined) throw new Error(`${path}: no warning or error follows '@log ${text}'`);
    return [line, text];
  });
}

function findLines(source: string): readonly string[] {
  return [...source.matchAll(logged)].map(([, line = ""]) => line);
}
