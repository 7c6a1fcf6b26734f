// Describes files by their content, so that a sync can tell its own files from those that a task wrote.

import type { Owner } from "../ownership.ts";

export interface Entry {
  /** `folder`, `link:TARGET` or `file:HASH`. Anything else on the node is `other`. */
  readonly content: string;
  readonly mode: number;
  /** Of a file or link: its size and time when it was last known to have that content. */
  readonly stamp?: string | undefined;
}

/** By names such as `files/rules/up.yml`. A directory comes before its entries. */
export type Entries = ReadonlyMap<string, Entry>;

export interface Found extends Entry, Owner {}

export const directoryContent = "folder";
export const isFileContent = (content: string): boolean => content.startsWith("file:");

export function ignoring(...codes: readonly string[]): (error: NodeJS.ErrnoException) => undefined {
  return (error) => {
    if (!codes.includes(error.code ?? "")) throw error;
    return undefined;
  };
}
