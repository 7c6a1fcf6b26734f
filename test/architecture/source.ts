// Reads a source tree as text: which file imports what. TypeScript 7 has no JavaScript API, so this is a scan of import
// statements; `importsSeen` and `fromsSeen` let the test prove that the scan missed none.

import { readdirSync, readFileSync } from "node:fs";
import { join, posix, sep } from "node:path";

export interface Import {
  /** A path below the root with `.ts` for the project's files. Otherwise the name of the package or `node:` module. */
  readonly target: string;
  readonly isOurs: boolean;
  readonly isTypeOnly: boolean;
  /** The names in braces, as the target exports them. */
  readonly names: readonly string[];
}

export interface SourceFile {
  /** The path below the root, with `/`. */
  readonly path: string;
  /** The text, with comments and the contents of strings replaced by spaces. */
  readonly code: string;
  readonly opensWithComment: boolean;
  readonly imports: readonly Import[];
}

/** All `.ts` and `.tsx` files below `root`. */
export function readSourcePaths(root: string): string[] {
  return readdirSync(root, { recursive: true, encoding: "utf8" })
    .map((path) => path.split(sep).join("/"))
    .filter((path) => /\.tsx?$/.test(path))
    .sort();
}

export function readSources(root: string): SourceFile[] {
  return readSourcePaths(root).map((path) => sourceFile(path, readFileSync(join(root, path), "utf8")));
}

export function sourceFile(path: string, text: string): SourceFile {
  const withoutComments = blankComments(text);
  return {
    path,
    code: blankStrings(withoutComments),
    opensWithComment: /^\s*(\/\*\*|\/\/)/.test(text),
    imports: importsOf(path, withoutComments),
  };
}

/** Counts `from "…"`, `import "…"` and `import("…")` with a simple search. `imports` must have as many. */
export function fromsSeen(text: string): number {
  const code = blankComments(text);
  return [...code.matchAll(/(?:(?<!-)\bfrom\s*|^\s*import\s*|\bimport\(\s*)["'][^"'\s]+["']/gm)].length;
}

const STATEMENT = /^[ \t]*(import|export)(\s+type)?\b([^;"'`]*?)\bfrom\s*["']([^"'\n]+)["']/gm;
const SIDE_EFFECT = /^[ \t]*import\s*["']([^"'\n]+)["']/gm;
const DYNAMIC = /\bimport\(\s*["']([^"'\n]+)["']\s*\)/g;

function importsOf(path: string, code: string): Import[] {
  return [
    ...[...code.matchAll(STATEMENT)].map(([, , type, names = "", target = ""]) =>
      importOf(path, target, type !== undefined || areAllTypes(names), namesIn(names)),
    ),
    ...[...code.matchAll(SIDE_EFFECT)].map(([, target = ""]) => importOf(path, target, false)),
    // This scan cannot tell `import("x").Y` in a type position from a call. So it counts as an import of values.
    ...[...code.matchAll(DYNAMIC)].map(([, target = ""]) => importOf(path, target, false)),
  ];
}

function namesIn(clause: string): string[] {
  return [...clause.matchAll(/[{,]\s*(?:type\s+)?(\w+)/g)].map(([, name = ""]) => name);
}

/** `{ type A, type B }` */
function areAllTypes(names: string): boolean {
  const inner = /^\s*\{([^}]*)\}\s*$/.exec(names)?.[1];
  const parts =
    inner
      ?.split(",")
      .map((name) => name.trim())
      .filter((name) => name !== "") ?? [];
  return parts.length > 0 && parts.every((name) => name.startsWith("type "));
}

function importOf(path: string, target: string, isTypeOnly: boolean, names: readonly string[] = []): Import {
  if (!target.startsWith(".")) return { target, isOurs: false, isTypeOnly, names };
  const resolved = posix.normalize(posix.join(posix.dirname(path), target));
  return { target: resolved, isOurs: true, isTypeOnly, names };
}

/** Replaces comments with spaces. Strings and templates stay, so that `"//"` in a string is not taken for a comment. */
export function blankComments(text: string): string {
  return text.replace(
    /("(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])*'|`(?:\\[\s\S]|[^`\\])*`)|\/\*[\s\S]*?\*\/|\/\/[^\n]*/g,
    (match, string: string | undefined) => string ?? match.replace(/[^\n]/g, " "),
  );
}

function blankStrings(code: string): string {
  return code.replace(/"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])*'|`(?:\\[\s\S]|[^`\\])*`/g, (match) =>
    match.replace(/[^\n]/g, " "),
  );
}
