// Merges the problems of the volumes on a dead node into one, if they have backups, because `backup restore --all`
// solves them all. Pure.

import { humanDuration, listSome, millis } from "../../../base/index.ts";
import type { ProblemObject } from "../../../docker/index.ts";
import { NodeState } from "../../../gen/skep/v1/objects.ts";
import { isActive, snapshotTime } from "../../../model/index.ts";
import { volumeUsers } from "../../control/index.ts";
import type { ProblemReport, SwarmFacts } from "../problems/kind.ts";
import { dataWaitIn } from "../volumes/help.ts";

const namesMax = 5;

/** The kinds that follow from the death of a home. */
const consequences = new Set([
  "volume-lost",
  "backup-late",
  "data-unavailable",
  "node-not-ready",
  "manager-unreachable",
]);

/** Lets the report of the home's first volume speak for all of them. */
export function withRestoreAdvice(report: ProblemReport, volume: string, swarm: SwarmFacts): ProblemReport {
  const { view, nowMs } = swarm;
  const { home = "", hostname = "" } = view.table("volume").get(volume) ?? {};
  const [first, ...others] = restorableOn(home, swarm);
  if (first !== volume) return report;
  const savedMs = Math.min(...[first, ...others].map((id) => millis(view.table("backup").get(id)?.last?.at)));
  const also = others.length > 0 ? ` That node also has ${listSome(others, namesMax)}.` : "";
  const age = humanDuration(Math.max(0, nowMs - savedMs)).toLowerCase();
  return {
    ...report,
    message: `${report.message}${also} A restore loses the writes since the backup of ${snapshotTime(savedMs)}, ${age} ago.`,
    remedies: [
      `'skep backup restore --all' once ${hostname || "that host"} is powered off`,
      ...(view.table("node").get(home) ? [report.remedies[0]] : []),
    ],
  };
}

/** The ID of the problem that speaks for this one. */
export function summaryOf(kind: string, object: ProblemObject, swarm: SwarmFacts): string | undefined {
  if (!consequences.has(kind)) return undefined;
  const volume = object.Type === "service" ? awaitedVolume(object.ID, swarm) : object.ID;
  const home = object.Type === "node" ? object.ID : swarm.view.table("volume").get(volume)?.home;
  const restorable = restorableOn(home ?? "", swarm);
  const [first] = restorable;
  if (first === undefined || (kind === "volume-lost" && volume === first)) return undefined;
  return object.Type === "node" || restorable.includes(volume) ? `volume-lost:${first}` : undefined;
}

function awaitedVolume(serviceId: string, { view, nowMs }: SwarmFacts): string {
  const waiting = [...view.table("task").by("service", serviceId)].find((task) => isActive(task) && !task.nodeId);
  return (waiting && dataWaitIn(view, waiting, nowMs)?.volume) ?? "";
}

const restorableByScan = new WeakMap<SwarmFacts, Map<string, readonly string[]>>();

/** The volumes in use on a dead node that have a backup. */
function restorableOn(nodeId: string, swarm: SwarmFacts): readonly string[] {
  const { view } = swarm;
  const state = view.table("node").get(nodeId)?.status?.state ?? NodeState.DOWN;
  if (nodeId === "" || state !== NodeState.DOWN || view.cluster?.backups === undefined) return [];
  return restorableByScan
    .getOrInsertComputed(swarm, () => new Map())
    .getOrInsertComputed(nodeId, () => {
      const saved = [...view.table("volume").by("home", nodeId)].filter(({ id }) => view.table("backup").get(id)?.last);
      const users = saved.length > 0 ? volumeUsers(view) : undefined;
      return saved.flatMap(({ id }) => (users?.has(id) ? id : [])).sort();
    });
}
