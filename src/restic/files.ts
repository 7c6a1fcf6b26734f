// Reads the output of `restic ls --json` and `restic cat tree`. A node wrote the snapshot, so each field may be anything.

import { bytesOfPath, exactByte, type SavedFile, type SavedName } from "../model/index.ts";
import { countOf, fieldOf, textOf } from "./tags.ts";

/** The top directory of each snapshot of a volume. */
export const treeName = "tree";
/** The file beside it, in a snapshot with an attachment. */
export const attachmentName = "attachment";

const types = new Map<unknown, SavedFile["type"]>([
  ["file", "file"],
  ["dir", "directory"],
  ["symlink", "symlink"],
]);

/** The path in the snapshot of a path in the volume. */
export function snapshotPathOf(path: string): string {
  return path === "" ? `/${treeName}` : `/${treeName}/${path}`;
}

/** Undefined: the message is not about `top` or something in it. */
export function parseSavedFile(message: unknown, top: string): SavedFile | undefined {
  const path = fieldOf(message, "path");
  const time = fieldOf(message, "mtime");
  if (typeof path !== "string" || !`${path}/`.startsWith(`${snapshotPathOf(top.toWellFormed())}/`)) return undefined;
  return {
    path: path.slice(snapshotPathOf("").length + 1),
    type: types.get(fieldOf(message, "type")) ?? "other",
    bytes: countOf(message, "size"),
    mode: countOf(message, "mode") & 0o777,
    uid: countOf(message, "uid"),
    gid: countOf(message, "gid"),
    modifiedMs: (typeof time === "string" && Date.parse(time)) || 0,
  };
}

export function parseSavedNames(tree: unknown): readonly SavedName[] {
  const nodes = fieldOf(tree, "nodes");
  return (Array.isArray(nodes) ? nodes : []).map((node) => ({
    name: unquoted(textOf(node, "name")),
    type: types.get(fieldOf(node, "type")) ?? "other",
    target: textOf(node, "linktarget"),
  }));
}

const escapes: Readonly<Record<string, string>> = { a: "\x07", b: "\b", f: "\f", n: "\n", r: "\r", t: "\t", v: "\v" };

/** A tree has its names as Go's strconv.Quote writes them, without the quotes. */
function unquoted(name: string): string {
  return name.replace(/\\(x[\da-f]{2}|u[\da-f]{4}|U00(?:0[\da-f]|10)[\da-f]{4}|.)/gs, (_, code: string) => {
    if (code.length === 1) return escapes[code] ?? code;
    const number = Number.parseInt(code.slice(1), 16);
    return code.startsWith("x") ? exactByte(number) : String.fromCodePoint(number);
  });
}

/** The value of `--include` that selects this path and no other. */
export function patternOf(path: Uint8Array): Uint8Array {
  return Buffer.from(snapshotPathOf(Buffer.from(path).toString("latin1")).replace(/[\\*?[]/g, "\\$&"), "latin1");
}

/** Arguments for restic. Node passes only UTF-8 to a program, so a shell adds any others to its command line. */
export function withPaths(
  args: readonly string[],
  paths: readonly (string | Uint8Array)[],
): { readonly args: readonly string[]; readonly wrapper?: readonly string[] } {
  const all = paths.map((path) => Buffer.from(typeof path === "string" ? bytesOfPath(path) : path));
  if (all.every((bytes) => bytes.equals(Buffer.from(bytes.toString())))) return { args: [...args, ...all.map(String)] };
  // printf builds each path from octal escapes. `$(…)` would strip a final newline, so a full stop is appended, and
  // removed again with `%.`.
  const octal = (bytes: Buffer): string => [...bytes].map((byte) => `\\${byte.toString(8)}`).join("");
  const variables = all.map((bytes, at) => `path${at}=$(printf '${octal(bytes)}.')`);
  const command = ['exec "$@"', ...all.map((_, at) => `"\${path${at}%.}"`)].join(" ");
  return { args, wrapper: ["sh", "-c", [...variables, command].join("\n"), "sh"] };
}
