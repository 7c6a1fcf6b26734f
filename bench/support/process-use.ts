// What a process has used, according to the kernel.

import { readdirSync, readFileSync } from "node:fs";

const ticksPerSecond = 100;

export interface ProcessUse {
  /** User and system time together. */
  readonly cpuSeconds: number;
  /** The most memory it ever held. */
  readonly peakMiB: number;
}

export function useOf(pid: number): ProcessUse {
  const [user = 0, system = 0] = ticksOf(pid);
  const peak = /VmHWM:\s+(\d+) kB/.exec(readFileSync(`/proc/${pid}/status`, "latin1"));
  return { cpuSeconds: (user + system) / ticksPerSecond, peakMiB: Number(peak?.[1] ?? 0) / 1024 };
}

/** The CPU time of all processes that descend from this one, including those that have ended. */
export function descendantsCpuSeconds(pid: number): number {
  const [, , user = 0, system = 0] = ticksOf(pid);
  let seconds = (user + system) / ticksPerSecond;
  const childrenOf = (thread: string) => readFileSync(`/proc/${pid}/task/${thread}/children`, "latin1").match(/\d+/g);
  for (const child of readdirSync(`/proc/${pid}/task`).flatMap((thread) => childrenOf(thread) ?? [])) {
    try {
      seconds += useOf(Number(child)).cpuSeconds + descendantsCpuSeconds(Number(child));
    } catch {
      // The child has ended meanwhile.
    }
  }
  return seconds;
}

/** The user and system time of the process, and then of the children that it has waited for. */
function ticksOf(pid: number): readonly number[] {
  const stat = readFileSync(`/proc/${pid}/stat`, "latin1");
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  return fields.slice(11, 15).map(Number);
}
