// Encodes file names as one text: as JSON, which is deflated and base64url-encoded if it is long.

import { dirname } from "node:path";
import { deflateRawSync, inflateRawSync } from "node:zlib";
import { tryParseJson } from "../../../base/index.ts";
import { attachmentBytesMax } from "../../../model/index.ts";
import { isNote, labelNotes } from "./notes.ts";

const plainBytesMax = 4_096;
/** A stored label becomes an argument of tar and a tag of each snapshot. It fits about 2,000 names. */
const labelBytesMax = 16 * 1024;
const inflatedBytesMax = 16 * 1024 * 1024;

/**
 * `names` are the deleted project files of a directory that is moved or backed up. `notes` record its modified files
 * and owners. If the list does not fit, the deepest names give way to their directories, so `a/b/c` becomes `a/b`. A
 * directory stands for every missing entry below it.
 */
export function encodeNames(
  names: readonly string[],
  notes: readonly string[] = [],
  bytesMax = attachmentBytesMax,
): string {
  const json = JSON.stringify([...names.toSorted(), ...notes]);
  if (Buffer.byteLength(json) < plainBytesMax) return json;
  const list = deflateRawSync(json).toString("base64url");
  if (list.length <= bytesMax && Buffer.byteLength(json) <= inflatedBytesMax) return list;
  // Only the notes of a forged archive are too long by themselves.
  return encodeNames(withDeepestAsParents(names), names.some((name) => name.includes("/")) ? notes : [], bytesMax);
}

/** The list, or else a less exact one that fits into a stored label. */
export function shortenNames(list: string): string {
  if (list.length <= labelBytesMax) return list;
  const entries = decodeNames(list);
  return encodeNames(
    entries.filter((each) => !isNote(each)),
    labelNotes(entries.filter(isNote)),
    labelBytesMax,
  );
}

function withDeepestAsParents(names: readonly string[]): string[] {
  const depthOf = (name: string): number => name.split("/").length;
  const deepest = names.reduce((most, name) => Math.max(most, depthOf(name)), 0);
  return [...new Set(names.map((name) => (depthOf(name) === deepest ? dirname(name) : name)))];
}

export function decodeNames(list: string): string[] {
  const json = list.startsWith("[")
    ? list
    : inflateRawSync(Buffer.from(list, "base64url"), { maxOutputLength: inflatedBytesMax }).toString();
  return [tryParseJson(json)].flat().filter((name) => typeof name === "string");
}
