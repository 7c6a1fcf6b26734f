// Merges concurrent identical calls to the disk into one, because the mounts of a task are prepared at the same time.

import { setImmediate } from "node:timers/promises";

/** Callers share a call for their path only until it begins, so it always follows their own writes. */
export function sharedCalls<T>(call: (path: string) => Promise<T>): (path: string) => Promise<T> {
  const waiting = new Map<string, Promise<T>>();
  return (path) =>
    waiting.getOrInsertComputed(path, async () => {
      await setImmediate();
      waiting.delete(path);
      return call(path);
    });
}
