// Finds the volumes that must be backed up at the same instant, such as a database and its uploads. Pure.

import type { Service } from "../../gen/skep/v1/objects.ts";
import type { Volume } from "../../gen/skep/v1/volume.ts";
import { groupServicesOf, isGrouped } from "../groups/members.ts";
import { specOf } from "../joins.ts";
import type { View } from "../view.ts";

/**
 * Returns a function that gives the same key to volumes of one home and slot whose writers overlap or share a group.
 * Readers join nothing, because they cannot make two volumes disagree.
 */
export function backupGroupsOf(
  view: View,
  rows: readonly Volume[],
  writersOf: (row: Volume) => readonly Service[],
): (id: string) => string {
  const parents = new Map<string, string>();
  const rootOf = (key: string): string => {
    let root = key;
    for (let parent = parents.get(root); parent !== undefined; parent = parents.get(root)) root = parent;
    return root;
  };
  const firstMembers = new Map<Service, Service>();
  for (const row of rows) {
    for (const writer of writersOf(row)) {
      const first = firstMembers.getOrInsertComputed(writer, () => firstMemberOf(view, writer));
      const own = rootOf(row.id);
      const shared = rootOf(`${first.id} ${Math.max(1, row.slot)} ${row.home}`);
      if (own !== shared) parents.set(own, shared);
    }
  }
  return rootOf;
}

function firstMemberOf(view: View, service: Service): Service {
  const [first] = isGrouped(view, specOf(view, service)) ? groupServicesOf(view, service.id) : [];
  return first?.service ?? service;
}
