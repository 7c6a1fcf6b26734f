// Measures the disk space of each stack's volumes and backups. A volume counts only on its *home*, the node that has
// its current data, so the copies that a move leaves on other nodes add nothing.

import type { VolumeCopy } from "../../../gen/skep/v1/copies.ts";
import type { Volume } from "../../../gen/skep/v1/volume.ts";
import {
  checkoutIdOf,
  isBindDirectory,
  isCheckoutId,
  type NodeVolumes,
  parseCopyName,
  stackIn,
  withParents,
} from "../../../model/index.ts";
import type { View } from "../../../store/index.ts";
import { type Figures, spaceQualities } from "./days.ts";
import { ownersOf } from "./samples.ts";

type Space = Pick<Figures, "volumeBytes" | "backupBytes" | "spaceQuality">;

export async function measureSpace(
  view: View,
  volumes: Pick<NodeVolumes, "list">,
): Promise<ReadonlyMap<string, Space>> {
  const owners = ownersOf(view);
  // Only known stacks count. A volume can outlive the erasure of its stack's data, and its label must not list that
  // stack again.
  const known = new Set([...owners.values()].flatMap((all) => all.map(({ stack }) => stack)));
  for (const { id, declared } of view.table("project").all()) if (declared) known.add(id);
  known.delete("");
  const spaces = new Map<string, Space>();
  if (known.size === 0) return spaces;
  // The totals of the first candidate that is a known stack. Without one, the result is a throwaway object.
  const spaceOf = (...stacks: readonly (string | undefined)[]): Space => {
    const stack = stacks.find((each) => known.has(each ?? ""));
    const space = { volumeBytes: 0, backupBytes: 0, spaceQuality: spaceQualities.whole };
    return stack === undefined ? space : spaces.getOrInsert(stack, space);
  };
  const stacksOf = (row: Volume | undefined) => [
    row?.keptAt?.stack,
    owners.get(row?.service ?? "")?.at(-1)?.stack,
    row?.stack,
  ];
  const add = (nodeId: string, { name, labels, usage }: VolumeCopy): void => {
    const row = view.table("volume").get(name);
    // Skep's own staging and set-aside copies (`VOLUME.skep-staging-…`, `VOLUME.skep-aside-…`) do not count.
    if (parseCopyName(name) || (row?.home ?? nodeId) !== nodeId) return;
    const space = spaceOf(stackIn(labels), ...stacksOf(row));
    space.volumeBytes += usage?.diskBytes ?? usage?.bytes ?? 0;
    if (usage?.isPartial) space.spaceQuality = spaceQualities.partial;
  };
  const isInsideAnother = (path: string) =>
    withParents(path)
      .slice(1)
      .some((each) => view.table("volume").get(each)?.home);
  const measuring = [...view.table("node").all()].map(async ({ id: nodeId }) => {
    const homed = [...view.table("volume").by("home", nodeId)];
    const names = homed.map(({ id }) => id).filter((id) => isBindDirectory(id) && !isInsideAnother(id));
    // Two requests: one without names for all volumes, and one for the bind-mounted directories, by their paths.
    const lists = [undefined, ...(names.length > 0 ? [names] : [])].map((each) =>
      volumes.list({ names: each, nodeIds: [nodeId], measure: true }),
    );
    for (const { copies } of (await Promise.all(lists)).flat()) {
      for (const copy of copies ?? []) add(nodeId, copy);
      // The node returned no list, so each stack with data there is only partly measured.
      for (const row of copies ? [] : homed) spaceOf(...stacksOf(row)).spaceQuality = spaceQualities.partial;
    }
  });
  await Promise.all(measuring);
  // The backup of a stack's project files has the ID `@files:STACK`.
  for (const { id, stack, size } of view.table("backup").all())
    if (size) spaceOf(isCheckoutId(id) ? id.slice(checkoutIdOf("").length) : stack).backupBytes += size.bytes;
  return spaces;
}
