// Asks a node for the sizes of its volumes, and works out what `volume prune` would free there.

import { copiesToPrune, type SwarmVolumeCopy } from "../../../docker/index.ts";
import type { DiskUser } from "../../../gen/skep/v1/dispatcher.ts";
import { Volume } from "../../../gen/skep/v1/volume.ts";
import {
  boundDirectoryOf,
  isBindDirectory,
  type NodeVolumes,
  parseCopyName,
  withSuspects,
} from "../../../model/index.ts";
import type { View } from "../../../store/index.ts";
import { buildSurvey } from "./survey.ts";

export interface VolumeSizes {
  /** The volumes and bind-mounted directories, the largest first. */
  readonly users: readonly (DiskUser & { readonly path: string })[];
  /** What `volume prune` would free on the node. */
  readonly prunableBytes: number;
}

export interface SizeSources {
  readonly view: View;
  readonly volumes: Pick<NodeVolumes, "list">;
  readonly isBeingSaved: (name: string) => boolean;
}

/** Undefined: the node did not respond. */
export async function measureVolumes(nodeId: string, sources: SizeSources): Promise<VolumeSizes | undefined> {
  const { view, volumes, isBeingSaved } = sources;
  const rowOf = (id: string): Volume | undefined => view.table("volume").get(id);
  const ask = async (names: readonly string[], nodeIds: readonly string[]) =>
    names.length === 0 ? [] : volumes.list({ names, nodeIds, measure: true });
  const own = (await volumes.list({ nodeIds: [nodeId], measure: true })).find(({ node }) => node.id === nodeId);
  if (own?.copies === undefined) return undefined;
  const rows = [
    ...new Set(own.copies.flatMap(({ name }) => rowOf(name) ?? rowOf(parseCopyName(name)?.volume ?? "") ?? [])),
  ];
  // A prune removes an older copy only after it has compared it with the home's.
  const elsewhere = rows.filter(({ home }) => home !== "" && home !== nodeId);
  const directories = [...view.table("volume").by("home", nodeId)].map(({ id }) => id).filter(isBindDirectory);
  const [homes, bound] = await Promise.all([
    ask(
      elsewhere.map(({ id }) => id),
      [...new Set(elsewhere.map(({ home }) => home))],
    ),
    ask(directories, [nodeId]),
  ]);
  const isHere = ({ Node }: SwarmVolumeCopy): boolean => Node.ID === nodeId;
  const prunable = buildSurvey(view, rows, [own, ...homes], isBeingSaved).flatMap((volume) => {
    const row = withSuspects(rowOf(volume.Name) ?? Volume.fromPartial({ id: volume.Name }), view.table("node"));
    return copiesToPrune(volume, row, false).copies.filter(isHere);
  });
  const sizes = [...own.copies, ...bound.flatMap(({ copies = [] }) => copies)].flatMap(
    ({ name, usage, mountpoint, options }) => {
      if (!usage?.files) return [];
      const { diskBytes: bytes = usage.bytes, files, isPartial } = usage;
      const kind = isBindDirectory(name) ? "directory" : "volume";
      return { kind, name, bytes, files, isPartial, container: "", path: boundDirectoryOf(options) ?? mountpoint };
    },
  );
  return {
    users: sizes.sort((a, b) => b.bytes - a.bytes),
    prunableBytes: prunable.reduce((sum, { Usage }) => sum + (Usage?.Size ?? 0), 0),
  };
}
