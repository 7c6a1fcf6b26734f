// An AbortController that follows a parent signal.

import { onAbort } from "./async.ts";

/**
 * Makes a controller that is also aborted when `parent` is. Abort it after use, so that the parent forgets it. Node
 * keeps a signal of `AbortSignal.any` alive while it has listeners, which would keep each simulated cluster in memory.
 */
export function childController(parent: AbortSignal): AbortController {
  const child = new AbortController();
  const unlisten = onAbort(parent, (reason) => child.abort(reason));
  onAbort(child.signal, unlisten);
  return child;
}
