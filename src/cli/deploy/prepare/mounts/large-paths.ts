// Decides whether a deploy may send a path as an indexed image.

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
    const old = await oldNodes(stack, spec.TaskTemplate.Placement?.Constraints ?? [], client);
    if (old.length > 0) throw new Error(`${largeText}, which needs Skep 0.8. Upgrade ${listSome(old, 5)} first`);
  }
}

/** Any node may become eligible later, so a path that fits an archive waits for all of them. @compat 0.7 */
export async function areAllNodesNew(stack: string, client: Client): Promise<boolean> {
  return (await oldNodes(stack, [], client)).length === 0;
}

async function oldNodes(stack: string, Constraints: readonly string[], client: Client): Promise<readonly string[]> {
  const call = { query: { stack }, body: { Constraints } };
  const answer = await client.post<{ TooOldForLargeFiles?: string[] }>("/skep/v1/images/platforms", call);
  return answer.TooOldForLargeFiles ?? ["the managers"];
}
