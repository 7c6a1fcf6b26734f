// Reads what all programs of this host use, from the kernel's counters.

import { readFile } from "node:fs/promises";
import type { HostCounters } from "../usage/rates.js";

/** Undefined: the system has no such files. */
export async function readHostCounters(): Promise<HostCounters | undefined> {
  const [stat, memory] = await Promise.all(
    ["/proc/stat", "/proc/meminfo"].map((path) => readFile(path, "utf8").catch(() => "")),
  );
  // The fields after these eight repeat the time of guests.
  const ticks =
    /^cpu +(.*)/
      .exec(stat ?? "")?.[1]
      ?.split(" ")
      .slice(0, 8)
      .map(Number) ?? [];
  const kibOf = (name: string): number => Number(new RegExp(`^${name}: +(\\d+)`, "m").exec(memory ?? "")?.[1]);
  const [, , , idle = Number.NaN, waitingForDisk = 0] = ticks;
  const counters = {
    allTicks: ticks.reduce((sum, each) => sum + each, 0),
    idleTicks: idle + waitingForDisk,
    memoryShare: 1 - kibOf("MemAvailable") / kibOf("MemTotal"),
  };
  return Object.values(counters).every(Number.isFinite) ? counters : undefined;
}
