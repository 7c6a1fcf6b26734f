// Triggers minor garbage collections while a large stream is read, so that its buffers are freed early. Node reads TLS
// into shared buffers that `free` cannot release. V8 counts those against the limit of the whole heap, and would
// otherwise run a full collection.

import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

type Collect = (options: { readonly type: "minor" }) => void;

/** V8 lets a small heap grow by at least 8 MiB between two full collections. */
const collectEveryBytes = 4 * 1024 * 1024;
/** Short chunks are other traffic, whose objects cause minor collections soon enough. */
const countedBytesMin = 8 * 1024;

let uncollectedBytes = 0;
/** Weak, so that an idle process does not keep the function's context. */
let collector: WeakRef<Collect> | undefined;

/** Counts a chunk that was read from a stream, and runs a minor collection after every few megabytes. */
export function noteStreamed({ length }: Uint8Array): void {
  if (length < countedBytesMin || (uncollectedBytes += length) < collectEveryBytes) return;
  uncollectedBytes = 0;
  (collector?.deref() ?? exposeCollector())?.({ type: "minor" });
}

/** The flag affects only the context that is created meanwhile. It changes none of the heap's limits. */
function exposeCollector(): Collect | undefined {
  setFlagsFromString("--expose-gc");
  const collect = runInNewContext("globalThis.gc") as Collect | undefined;
  setFlagsFromString("--no-expose-gc");
  collector = collect && new WeakRef(collect);
  return collect;
}
