// The fields in which two JSON values differ, by path. A list is compared as a whole.

import { isRecord } from "../base/index.ts";
import type { PlannedChange } from "./insight.ts";

/** Changed fields that a plan lists; it counts the others. */
const differencesMax = 200;

export function differences(before: unknown, after: unknown): readonly PlannedChange[] {
  const all = walk(before, after, "");
  if (all.length <= differencesMax) return all;
  const rest = { Field: "…", New: [`${all.length - differencesMax + 1} more fields`] };
  return [...all.slice(0, differencesMax - 1), rest];
}

function walk(before: unknown, after: unknown, path: string): readonly PlannedChange[] {
  if (isRecord(before) && isRecord(after)) {
    const names = new Set([...Object.keys(before), ...Object.keys(after)]);
    return [...names].flatMap((name) => walk(before[name], after[name], path === "" ? name : `${path}.${name}`));
  }
  // If a part is new or gone, each of its fields is listed. So the user need not read a whole object to find one
  // number.
  if (isRecord(before) && after === undefined) return walk(before, {}, path);
  if (isRecord(after) && before === undefined) return walk({}, after, path);
  if (JSON.stringify(before) === JSON.stringify(after)) return [];
  return [
    { Field: path, ...(before === undefined ? {} : { Old: before }), ...(after === undefined ? {} : { New: after }) },
  ];
}
