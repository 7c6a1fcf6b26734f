// Reads one host's history of memory, CPU and disk usage, has host.ts and disk.ts decide whether it deserves a warning,
// and writes the warning's text.

import { humanDuration } from "../../base/index.ts";
import type { PastDisk, Usage } from "../../docker/index.ts";
import { type Node, NodeState } from "../../gen/skep/v1/objects.ts";
import { diskDirectoryText, nodeName } from "../../model/index.ts";
import type { View } from "../../store/index.ts";
import { sizeText } from "../insight/index.ts";
import type { PastUsageReader, SwarmTime } from "../usage/index.ts";
import { diskDays, diskVerdict, type Forecast } from "./disk.ts";
import { cpuVerdict, fullShare, memoryVerdict } from "./host.ts";
import { longStepMs, mean, periodsPerDay, rangeOf, type Series, type Verdict, windowOf } from "./series.ts";

const servicesMax = 3;

export interface HostSources {
  readonly store: View;
  readonly time: Pick<SwarmTime, "nowMs">;
  readonly pastUsage: Pick<PastUsageReader, "host" | "disks">;
  readonly usageOn: (nodeId: string) => Usage;
}

/** A function: the warning applies, and the function returns its text. "end": it is over. Undefined: no change. */
type Finding = (() => string) | "end" | undefined;

export async function hostFindings(
  node: Node,
  isDiskDue: boolean,
  sources: HostSources,
): Promise<Partial<Record<"memory" | "cpu" | "disk", Finding>>> {
  if (node.status?.state !== NodeState.READY) return {};
  const { pastUsage, time } = sources;
  const { MemoryShare: memory, CPUShare: cpu } = await pastUsage.host(node.id, rangeOf(time.nowMs, 60_000, 61));
  // The week matters only to a busy host.
  const needsWeek = node.warnings.length > 0 || (cpu.at(-1) ?? 0) >= fullShare;
  const week = needsWeek
    ? await pastUsage.host(node.id, rangeOf(time.nowMs, longStepMs, 7 * periodsPerDay))
    : undefined;
  const name = nodeName(node);
  // `begin` means that the warning applies, and is replaced by the function that words it.
  const worded = (verdict: Verdict, words: () => string): Finding => (verdict === "begin" ? words : verdict);
  const hasDiskWarning = node.warnings.some(({ cause }) => cause === "disk");
  return {
    memory: worded(memoryVerdict(memory, week?.MemoryShare ?? []), () => {
      const total = sizeText(node.description?.resources?.memoryBytes ?? 0);
      const largest = largestText(node, "MemoryBytes", sizeText, sources);
      return `The memory of ${name} has stayed nearly full: ${percentOf(memory, 5)} of ${total} is in use. ${largest}`;
    }),
    cpu: worded(cpuVerdict(week?.CPUShare ?? []), () => {
      const largest = largestText(node, "NanoCPUs", (nanos) => `${(nanos / 1e9).toFixed(1)} CPUs`, sources);
      return `The CPU of ${name} has stayed nearly full: ${percentOf(cpu, 60)} in the last hour. ${largest}`;
    }),
    disk: isDiskDue || hasDiskWarning ? await diskFinding(node, sources) : undefined,
  };
}

function percentOf(minutes: Series, length: number): string {
  return `${Math.round(100 * mean(windowOf(minutes, length) ?? minutes.filter((share) => share !== null)))}%`;
}

/** The figures also show when a program outside the swarm is the cause. */
function largestText(
  node: Node,
  figure: "MemoryBytes" | "NanoCPUs",
  amountText: (amount: number) => string,
  { store, usageOn }: HostSources,
): string {
  const largest = Object.entries(usageOn(node.id).Services)
    .sort(([, a], [, b]) => b[figure] - a[figure])
    .slice(0, servicesMax)
    .map(([id, sum]) => `${store.table("service").get(id)?.name ?? id} (${amountText(sum[figure])})`);
  return largest.length === 0 ? "No task reports usage there." : `Largest services: ${largest.join(", ")}.`;
}

/** One warning covers all disks of a host. A disk without a current sample is ignored. */
async function diskFinding(node: Node, { pastUsage, time }: HostSources): Promise<Finding> {
  const { Disks } = await pastUsage.disks(node.id, rangeOf(time.nowMs, longStepMs, diskDays * periodsPerDay + 1));
  const verdicts = Disks.flatMap((disk) => {
    const free = disk.UsedBytes.map((used, at) => (used === null ? null : (disk.TotalBytes[at] ?? 0) - used));
    const left = free.at(-1);
    const total = disk.TotalBytes[free.length - 1];
    return typeof left === "number" && total ? { disk, left, total, verdict: diskVerdict(free, total) } : [];
  });
  const [soonest] = verdicts
    .flatMap(({ verdict, ...rest }) => (typeof verdict === "object" ? { ...rest, ...verdict } : []))
    // If Skep's directory and the engine's share a disk, which their sizes suggest, the engine's is the likelier cause.
    .filter(
      (each, _, all) => each.disk.Use !== "skep" || all.every((other) => other === each || other.total !== each.total),
    )
    .sort((a, b) => a.fullInMs - b.fullInMs);
  if (soonest) return () => diskText(node, soonest);
  return verdicts.length > 0 && verdicts.every(({ verdict }) => verdict === "end") ? "end" : undefined;
}

function diskText(node: Node, found: Forecast & { disk: PastDisk; left: number; total: number }): string {
  const { disk, left, total, fullInMs, bytesPerDay } = found;
  const directory = diskDirectoryText({ use: disk.Use, path: disk.Path });
  const time = humanDuration(Math.max(60_000, fullInMs)).toLowerCase();
  const fill = `It is ${Math.round(100 * (1 - left / total))}% full, with ${sizeText(left)} left.`;
  return `On ${nodeName(node)}, the disk with ${directory} will be full in ${time} at its recent rate of ${sizeText(bytesPerDay)} a day. ${fill}`;
}
