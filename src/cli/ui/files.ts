// Reads the built files of the pages. No path from a request reaches the file system.

import { readdir, readFile } from "node:fs/promises";
import { extname, join } from "node:path";

export type Files = ReadonlyMap<string, { readonly type: string; readonly bytes: Uint8Array }>;

const types: Readonly<Record<string, string>> = {
  ".css": "text/css",
  ".html": "text/html; charset=utf-8",
  ".js": "text/javascript",
  ".svg": "image/svg+xml",
};

export async function readFiles(): Promise<Files> {
  // This code runs from dist/cli.js.
  const directory = join(__dirname, "ui");
  const read = async (name: string) =>
    [name, { type: types[extname(name)] ?? "text/plain", bytes: await readFile(join(directory, name)) }] as const;
  return new Map(await Promise.all((await readdir(directory)).map(read)));
}
