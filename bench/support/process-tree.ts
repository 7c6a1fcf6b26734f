// The memory of a process together with its children, according to the kernel.

import { readdirSync, readFileSync } from "node:fs";

/** `field` is a line of /proc/PID/status, such as VmRSS. The result is in MiB. */
export function treeMemory(pid: number | string, field: string): number {
  const read = (path: string): string => readFileSync(`/proc/${pid}/${path}`, "latin1");
  let mib = Number(new RegExp(`${field}:\\s+(\\d+)`).exec(read("status"))?.[1] ?? 0) / 1024;
  for (const child of childrenOf(pid)) {
    try {
      mib += treeMemory(child, field);
    } catch {
      // The child has ended meanwhile.
    }
  }
  return mib;
}

/** The children of all its threads. */
export function childrenOf(pid: number | string): readonly string[] {
  const ofThread = (id: string) => readFileSync(`/proc/${pid}/task/${id}/children`, "latin1").match(/\d+/g) ?? [];
  return readdirSync(`/proc/${pid}/task`).flatMap(ofThread);
}
