// Lays sent files over a folder that tasks write, as `git pull` would. It replaces or removes a file only if that file
// still has the content that it laid there itself.

import { createReadStream, type Stats } from "node:fs";
import { lstat, readdir, readlink } from "node:fs/promises";
import { dirname, join } from "node:path";
import { sentRootName } from "../../../model/index.js";
import type { Owner } from "../project-files.js";
import { type Found, fileContent, folderContent, linkContent, Tree } from "./tree.js";

export interface LaidEntry {
  /** `folder`, `link:TARGET` or `file:HASH` */
  readonly content: string;
  readonly mode: number;
  /** Of a file or link: its `stampOf` when it was last known to have that content. */
  readonly stamp?: string | undefined;
}

/** By names such as `files/rules/up.yml`. A folder comes before its entries. */
export type LaidEntries = ReadonlyMap<string, LaidEntry>;

export interface Laying {
  /** The node's copy of the sent files. */
  readonly source: string;
  /** Has no link in its own place. */
  readonly path: string;
  readonly owner: Owner;
  /** What was laid before. */
  readonly base: LaidEntries;
  /** What a laying that broke off was about to lay. */
  readonly pending: LaidEntries;
  /** Stores what was laid, and what is about to be laid. */
  save(base: LaidEntries, pending: LaidEntries): Promise<void>;
}

/** Resolves with the names that stay as they are, although the project has other content for them. */
export async function lay(laying: Laying): Promise<readonly string[]> {
  const wanted = new Map(await entriesOf(laying.source, sentRootName));
  const tree = new Tree(laying.path, laying.owner, (name) => wanted.get(name)?.mode ?? 0o755);
  const base = new Map(laying.base);
  for (const [name, entry] of laying.pending) {
    const found = await tree.find(name);
    if (found?.content === entry.content) base.set(name, { ...entry, mode: found.mode, stamp: found.stamp });
  }
  const changed = [...wanted].filter(([name, { content, mode }]) => {
    const laid = base.get(name);
    return laid?.content !== content || laid.mode !== mode;
  });
  // The record names the folder by its birth.
  if (wanted.get(sentRootName)?.content === folderContent && !(await tree.find(sentRootName)))
    await tree.makeFolder(sentRootName);
  await laying.save(base, new Map(changed));
  for (const [name, laid] of [...base].sort(([a], [b]) => b.length - a.length)) {
    const next = wanted.get(name)?.content;
    if (next !== undefined && (next === folderContent) === (laid.content === folderContent)) continue;
    if ((await tree.find(name))?.content === laid.content) await tree.remove(name);
    base.delete(name);
  }
  const kept: string[] = [];
  for (const [name, entry] of changed) {
    const source = join(dirname(laying.source), name);
    if (await put(tree, { name, entry, source, laid: base.get(name) }))
      base.set(name, { ...entry, stamp: (await tree.find(name, false))?.stamp });
    else if (!kept.some((above) => name.startsWith(`${above}/`))) kept.push(name);
  }
  await laying.save(base, new Map());
  return kept;
}

interface Put {
  readonly name: string;
  readonly entry: LaidEntry;
  readonly source: string;
  readonly laid: LaidEntry | undefined;
}

/** False: something that a task wrote is in the way. */
async function put(tree: Tree, { name, entry, source, laid }: Put): Promise<boolean> {
  const found = await tree.find(name);
  if (found?.content === entry.content) {
    if (laid && laid.mode !== entry.mode) await tree.setMode(name, entry.mode);
    return true;
  }
  if (found && !(await makesWay(tree, name, found, laid))) return false;
  return entry.content === folderContent ? tree.makeFolder(name) : tree.place(name, source, entry.mode);
}

/** An engine makes an empty folder in the place of a missing file. */
async function makesWay(tree: Tree, name: string, found: Found, laid: LaidEntry | undefined): Promise<boolean> {
  return found.content === folderContent ? tree.remove(name) : found.content === laid?.content;
}

async function entriesOf(path: string, name: string): Promise<readonly (readonly [string, LaidEntry])[]> {
  const stats = await lstat(path);
  const entries = [[name, { content: await contentOf(path, stats), mode: stats.mode & 0o777 }] as const];
  for (const last of stats.isDirectory() ? (await readdir(path)).sort() : [])
    entries.push(...(await entriesOf(join(path, last), `${name}/${last}`)));
  return entries;
}

async function contentOf(path: string, stats: Stats): Promise<string> {
  if (stats.isDirectory()) return folderContent;
  return stats.isSymbolicLink() ? linkContent(await readlink(path)) : fileContent(createReadStream(path));
}
