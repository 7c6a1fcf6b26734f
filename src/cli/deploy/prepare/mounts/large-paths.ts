// Decides whether a deploy may send a path that exceeds the limits of a single archive.

import { formatBytes, listSome, shellQuote } from "../../../../base/index.js";
import { archiveBytesMax, archiveEntriesMax } from "../../../../model/index.js";
import type { Client } from "../../../client.js";
import type { PathState } from "./resolve.js";

const largeText = `it has more than ${archiveEntriesMax} files or ${formatBytes(archiveBytesMax, Math.round)}`;

/** 0.7 left a large path to the nodes that have it. Those tasks keep their mount until the user asks for a copy. */
export function requireRequestIfBound({ path, isRequested }: PathState): void {
  if (path.isBound && !isRequested)
    throw new Error(
      `${largeText}, and its tasks mount the node's path. --send-untracked ${shellQuote(path.shown)} sends a copy instead`,
    );
}

/** @compat 0.7: its nodes cannot read an indexed image. */
export async function requireNewNodes({ path, stack }: PathState, client: Client): Promise<void> {
  for (const { spec } of path.services) {
    const body = { Constraints: spec.TaskTemplate.Placement?.Constraints ?? [] };
    const { TooOldForLargeFiles: old = ["the managers"] } = await client.post<{ TooOldForLargeFiles?: string[] }>(
      "/skep/v1/images/platforms",
      { query: { stack }, body },
    );
    if (old.length > 0) throw new Error(`${largeText}, which needs Skep 0.8. Upgrade ${listSome(old, 5)} first`);
  }
}
