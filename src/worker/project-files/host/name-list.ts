// Encodes file names for a label: as JSON, which is deflated and base64url-encoded if it is long.

import { deflateRawSync, inflateRawSync } from "node:zlib";
import { tryParseJson } from "../../../base/index.js";

const plainBytesMax = 4_096;
/**
 * The label becomes an argument of tar and a tag of each snapshot.
 * @limit Stacks: compressed names of the deleted project files that a move or a backup records; about 2,000 names
 */
const listBytesMax = 16 * 1024;
const inflatedBytesMax = 16 * 1024 * 1024;

/** If the names do not fit, the longest are left out. */
export function encodeNames(names: readonly string[]): string {
  const json = JSON.stringify(names.toSorted());
  if (Buffer.byteLength(json) < plainBytesMax) return json;
  const list = deflateRawSync(json).toString("base64url");
  if (list.length <= listBytesMax) return list;
  const fitting = Math.floor((0.95 * names.length * listBytesMax) / list.length);
  return encodeNames(names.toSorted((a, b) => a.length - b.length).slice(0, fitting));
}

export function decodeNames(list: string): string[] {
  const json = list.startsWith("[")
    ? list
    : inflateRawSync(Buffer.from(list, "base64url"), { maxOutputLength: inflatedBytesMax }).toString();
  return [tryParseJson(json)].flat().filter((name) => typeof name === "string");
}
