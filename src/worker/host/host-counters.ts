// Reads what all programs of this host use, from the kernel's counters.

import { readFile } from "node:fs/promises";
import type { HostCounters } from "../usage/rates.ts";

/** Undefined: the system has no such files. */
export async function readHostCounters(): Promise<HostCounters | undefined> {
  const paths = ["/proc/stat", "/proc/meminfo", "/proc/spl/kstat/zfs/arcstats"];
  const read = (path: string) => readFile(path, "utf8").catch(() => "");
  const [stat, memory, arc] = await Promise.all(paths.map(read));
  return hostCountersIn(stat, memory, arc, arc && (await read("/proc/self/mountinfo")));
}

/**
 * `arc`: the statistics of ZFS's cache, which shrinks on demand, although the kernel does not count it as available. A
 * guest of LXC sees its own memory, but the cache of its host.
 */
export function hostCountersIn(stat = "", memory = "", arc = "", mounts = ""): HostCounters | undefined {
  // The fields after these eight repeat the time of guests.
  const ticks = /^cpu +(.*)/.exec(stat)?.[1]?.split(" ").slice(0, 8).map(Number) ?? [];
  const kibOf = (name: string): number => Number(new RegExp(`^${name}: +(\\d+)`, "m").exec(memory)?.[1]);
  const arcBytesOf = (name: string): number => Number(new RegExp(`^${name} +\\d+ +(\\d+)`, "m").exec(arc)?.[1] ?? 0);
  // In an LXC guest, /proc/meminfo is a mount of its own, or ZFS knows of more memory than that file does.
  const isGuest =
    /^(\S+ ){4}\/proc\/meminfo /m.test(mounts) || arcBytesOf("memory_all_bytes") / 1024 > 1.1 * kibOf("MemTotal");
  // The cache can shrink to `c_min`, so the rest counts as available.
  const arcKib = isGuest ? 0 : Math.max(0, arcBytesOf("size") - arcBytesOf("c_min")) / 1024;
  const [, , , idle = Number.NaN, waitingForDisk = 0] = ticks;
  const counters = {
    allTicks: ticks.reduce((sum, each) => sum + each, 0),
    idleTicks: idle + waitingForDisk,
    memoryShare: Math.max(0, 1 - (kibOf("MemAvailable") + arcKib) / kibOf("MemTotal")),
  };
  return Object.values(counters).every(Number.isFinite) ? counters : undefined;
}
