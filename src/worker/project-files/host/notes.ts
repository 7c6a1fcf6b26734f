// Encodes two kinds of entries in the list that accompanies a directory through a move or a backup (carried.ts): which
// project files a task has modified, and who owns them. Pure.

import { hash } from "node:crypto";
import { tryParseJson } from "../../../base/index.ts";
import { isUser, type User } from "../ownership.ts";

/** @limit Stacks: modified project files that a move or a backup records; a further one may be reported as a conflict */
const editsMax = 500;
/** Owners in a label that was shortened. The backup's attachment has them all. */
const labelOwnersMax = 32;

/** Says that the file was this version of the project before it was modified. */
export const editNote = (name: string, content: string): string => `edit:${shortHash(`${name}\0${content}`)}`;

export const ownerNote = (name: string, owner: User): string => ownerPrefix(name) + JSON.stringify(owner);

export function ownerIn(notes: readonly string[], name: string): User | undefined {
  const prefix = ownerPrefix(name);
  const owner = tryParseJson(notes.find((each) => each.startsWith(prefix))?.slice(prefix.length) ?? "");
  return isUser(owner) ? owner : undefined;
}

export const isNote = (entry: string): boolean => /^(edit|owner):/.test(entry);

/** Keeps the first owner of each name, and the first edits. */
export function withinLimits(notes: readonly string[]): readonly string[] {
  const owners = Map.groupBy(notes.filter(isOwnerNote), (note) => note.slice(0, ownerPrefix("").length));
  const edits = notes.filter(isEditNote);
  return [...[...owners.values()].flatMap(([first]) => first ?? []), ...[...new Set(edits)].slice(0, editsMax)];
}

/** The number of modified files that `withinLimits` leaves out. */
export function surplusEdits(notes: readonly string[]): number {
  return Math.max(0, new Set(notes.filter(isEditNote)).size - editsMax);
}

/** The notes that fit into a stored label, and leave room for the deleted names. */
export function labelNotes(notes: readonly string[]): readonly string[] {
  return [...notes.filter(isOwnerNote).slice(0, labelOwnersMax), ...notes.filter((each) => !isOwnerNote(each))];
}

const isEditNote = (entry: string): boolean => entry.startsWith("edit:");
const isOwnerNote = (entry: string): boolean => entry.startsWith("owner:");
const ownerPrefix = (name: string): string => `owner:${shortHash(name)}:`;
const shortHash = (text: string): string => hash("sha256", text).slice(0, 12);
