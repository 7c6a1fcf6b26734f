// Reports the processes that the kernel has killed in containers that keep running.

import { millis, plural } from "../../../base/index.ts";
import type { OomKills, Task } from "../../../gen/skep/v1/objects.ts";
import { isActive, isLive, settingOf } from "../../../model/index.ts";
import { taskSpecOf } from "../../../store/index.ts";
import { hostname, sizeText, slotName } from "../names.ts";
import type { ProblemKinds, ProblemReport, SwarmFacts } from "./kind.ts";
import type { ServiceFacts } from "./service-facts.ts";

/** @limit Services: time without an OOM kill in a running container after which its problem ends */
const quietMinMs = 3_600_000;
/** @limit Services: the same time if the kills have recurred for half a day */
const quietMaxMs = 24 * 3_600_000;

export const oomKinds = {
  "oom-kills": {
    about:
      "With [early warnings](warnings.md): the kernel has killed processes for lack of memory, inside a container that keeps running.",
    find: oomKillFinding,
  },
} satisfies ProblemKinds<ServiceFacts>;

function oomKillFinding({ service, tasks }: ServiceFacts, swarm: SwarmFacts): ProblemReport | undefined {
  const { view, nowMs } = swarm;
  if (settingOf("early-warnings", view.cluster) === "off") return undefined;
  const hit = tasks.filter((task) => isActive(task) && isLive(task) && isRecent(killsOf(task), nowMs));
  const countOf = (task: Task): number => killsOf(task)?.count ?? 0;
  const [worst, ...others] = hit.sort((a, b) => countOf(b) - countOf(a));
  if (worst === undefined) return undefined;
  const { name } = service;
  const node = hostname(view, worst.nodeId);
  const count = hit.reduce((sum, task) => sum + countOf(task), 0);
  const more = others.length > 0 ? ` and ${plural(others.length, "other task")}` : "";
  const limit = taskSpecOf(view, worst).task?.resources?.limits?.memoryBytes;
  const isAtLimit = limit && !killsOf(worst)?.isHostFull;
  const room = limit ? `It was below its memory limit of ${sizeText(limit)}` : "It has no memory limit";
  const cause = isAtLimit ? `The memory limit is ${sizeText(limit)}.` : `${room}, so ${node} has run out.`;
  const raise = `'skep service update --limit-memory ${Math.ceil((limit ?? 0) / 2 ** 19)}M ${name}' to double the limit`;
  return {
    severity: "warning",
    message: `${count} ${count === 1 ? "process" : "processes"} of ${slotName(view, name, worst)} on ${node}${more} ${count === 1 ? "was" : "were"} OOM killed, and the container kept running. ${cause}`,
    remedies: [
      isAtLimit ? raise : `'skep service stats' to see what uses the memory of ${node}`,
      `'skep service stats --since 24h ${name}' to see whether its memory keeps growing`,
    ],
    sinceMs: Math.min(...hit.map((task) => millis(killsOf(task)?.firstAt))),
  };
}

function killsOf({ status }: Task): OomKills | undefined {
  return status?.container?.oomKills;
}

/** A leak kills again and again. The longer it has done so, the longer the problem outlasts a pause. */
function isRecent(kills: OomKills | undefined, nowMs: number): boolean {
  if (kills === undefined) return false;
  const lastMs = millis(kills.lastAt);
  const quietMs = Math.min(quietMaxMs, Math.max(quietMinMs, 2 * (lastMs - millis(kills.firstAt))));
  return Math.abs(nowMs - lastMs) < quietMs;
}
