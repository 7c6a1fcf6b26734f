// Reads and writes whole directory trees, in place of rsync, tar and restic.

import * as fs from "node:fs";
import { dirname } from "node:path";

/** By the name below the root, which is "". Other names start with a slash. A directory has no text. */
export type Tree = Record<string, { readonly mode: number; readonly uid: number; readonly text?: string }>;

export function readTree(root: string, skips = (_path: string): boolean => false, name = ""): Tree {
  const path = root + name;
  const stats = fs.lstatSync(path, { throwIfNoEntry: false });
  if (stats === undefined || skips(path)) return {};
  const entry = { mode: stats.mode & 0o777, uid: stats.uid };
  if (!stats.isDirectory())
    return {
      [name]: { ...entry, text: stats.isSymbolicLink() ? fs.readlinkSync(path) : fs.readFileSync(path, "utf8") },
    };
  const children = fs.readdirSync(path).sort();
  return Object.assign({ [name]: entry }, ...children.map((child) => readTree(root, skips, `${name}/${child}`)));
}

/** Leaves existing files as they are. */
export function addTree(root: string, tree: Tree): void {
  for (const [name, { mode, uid, text }] of Object.entries(tree)) {
    const path = root + name;
    if (text !== undefined && fs.existsSync(path)) continue;
    fs.mkdirSync(text === undefined ? path : dirname(path), { recursive: true });
    if (text !== undefined) fs.writeFileSync(path, text);
    fs.chmodSync(path, mode);
    if (process.getuid?.() === 0) fs.chownSync(path, uid, uid);
  }
}

export function replaceTree(root: string, tree: Tree): void {
  fs.rmSync(root, { recursive: true, force: true });
  addTree(root, tree);
}

export const encode = (value: unknown): Uint8Array => Buffer.from(JSON.stringify(value));
export const decode = <T = Tree>(bytes: Uint8Array): T => JSON.parse(Buffer.from(bytes).toString()) as T;
