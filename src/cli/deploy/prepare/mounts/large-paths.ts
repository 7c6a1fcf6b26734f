// Keeps a deploy from uploading a large directory that the tasks already mount from their node, unless the user asks
// for it.

import { formatBytes, shellQuote } from "../../../../base/index.ts";
import { archiveBytesMax, archiveEntriesMax } from "../../../../model/index.ts";
import type { PathState } from "./resolve.ts";

const largeText = `it has more than ${archiveEntriesMax} files or ${formatBytes(archiveBytesMax)}`;

/** Tasks that mount a large path from their node keep that mount until the user asks for a copy. */
export function requireRequestIfBound({ path, isRequested }: PathState): void {
  if (path.isBound && !isRequested)
    throw new Error(
      `${largeText}, and its tasks mount the node's path. --send-untracked ${shellQuote(path.shown)} sends a copy instead`,
    );
}
