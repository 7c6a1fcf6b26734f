// The memory of a process together with its children, according to the kernel.

import { readdirSync, readFileSync } from "node:fs";

/** `field` is a line of /proc/PID/status, such as VmRSS. The result is in MiB. */
export function treeMemory(pid: number | string, field: string): number {
  const read = (path: string): string => readFileSync(`/proc/${pid}/${path}`, "latin1");
  let mib = Number(new RegExp(`${field}:\\s+(\\d+)`).exec(read("status"))?.[1] ?? 0) / 1024;
  const children = readdirSync(`/proc/${pid}/task`).flatMap((id) => read(`task/${id}/children`).match(/\d+/g) ?? []);
  for (const child of children) {
    try {
      mib += treeMemory(child, field);
    } catch {
      // The child has ended meanwhile.
    }
  }
  return mib;
}
