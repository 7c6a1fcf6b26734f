// Merges the problems of the volumes on a dead node into one, if they have backups or a standby, because
// `backup restore --all` solves them all. Pure.

import { humanDuration, listSome, millis } from "../../../base/index.ts";
import type { ProblemObject } from "../../../docker/index.ts";
import { type Node, NodeState } from "../../../gen/skep/v1/objects.ts";
import { isActive, nodeName, snapshotTime } from "../../../model/index.ts";
import { standbyOf, type View } from "../../../store/index.ts";
import { volumeUsers } from "../../control/index.ts";
import type { ProblemReport, SwarmFacts } from "../problems/kind.ts";
import { dataWaitIn } from "../volumes/help.ts";

const namesMax = 5;

/** The kinds of problems that follow from the death of a *home*, the node that has a volume's data. */
const consequences = new Set([
  "volume-lost",
  "backup-late",
  "data-unavailable",
  "node-not-ready",
  "manager-unreachable",
]);

/** Lets the report of the home's first volume speak for all of them. */
export function withRestoreAdvice(report: ProblemReport, volume: string, swarm: SwarmFacts): ProblemReport {
  const { view } = swarm;
  const { home = "", hostname = "" } = view.table("volume").get(volume) ?? {};
  const [first, ...others] = restorableOn(home, swarm);
  if (first !== volume) return report;
  const also = others.length > 0 ? ` That node also has ${listSome(others, namesMax)}.` : "";
  return {
    ...report,
    message: `${report.message}${also} ${lossText([first, ...others], swarm)}`,
    remedies: [
      `'skep backup restore --all' once ${hostname || "that host"} is powered off`,
      ...(view.table("node").get(home) ? [report.remedies[0]] : []),
    ],
  };
}

/** Says which writes a restore of these volumes loses. */
function lossText(ids: readonly string[], { view, nowMs }: SwarmFacts): string {
  const standbys = [...new Set(ids.flatMap((id) => standbyNodeOf(view, id) ?? []))].map(nodeName);
  const sinceCycle = `A restore from the standby on ${listSome(standbys, namesMax)} loses the writes since its last cycle`;
  const others = ids.filter((id) => !standbyNodeOf(view, id));
  if (others.length === 0) return `${sinceCycle}.`;
  const savedMs = Math.min(...others.map((id) => millis(view.table("backup").get(id)?.last?.at)));
  const age = humanDuration(Math.max(0, nowMs - savedMs)).toLowerCase();
  const sinceBackup = `since the backup of ${snapshotTime(savedMs)}, ${age} ago.`;
  if (standbys.length === 0) return `A restore loses the writes ${sinceBackup}`;
  return `${sinceCycle}, and ${listSome(others, namesMax)} the writes ${sinceBackup}`;
}

/** The node that has a complete *standby* of the volume, a copy that is updated in cycles, unless it is down. */
function standbyNodeOf(view: View, id: string): Node | undefined {
  const row = view.table("volume").get(id);
  const standby = row && standbyOf(view, row);
  const node = standby?.isComplete ? view.table("node").get(standby.nodeId) : undefined;
  return node?.status?.state === NodeState.DOWN ? undefined : node;
}

/**
 * The ID of the merged problem that covers this one: `volume-lost` for the dead node's first restorable volume.
 * Undefined: this problem is reported by itself.
 */
export function summaryOf(kind: string, object: ProblemObject, swarm: SwarmFacts): string | undefined {
  if (!consequences.has(kind)) return undefined;
  const volume = object.Type === "service" ? awaitedVolume(object.ID, swarm) : object.ID;
  const home = object.Type === "node" ? object.ID : swarm.view.table("volume").get(volume)?.home;
  const restorable = restorableOn(home ?? "", swarm);
  const [first] = restorable;
  // Either nothing can be restored, or this is the merged problem itself.
  if (first === undefined || (kind === "volume-lost" && volume === first)) return undefined;
  return object.Type === "node" || restorable.includes(volume) ? `volume-lost:${first}` : undefined;
}

function awaitedVolume(serviceId: string, { view, nowMs }: SwarmFacts): string {
  const waiting = [...view.table("task").by("service", serviceId)].find((task) => isActive(task) && !task.nodeId);
  return (waiting && dataWaitIn(view, waiting, nowMs)?.volume) ?? "";
}

const restorableByScan = new WeakMap<SwarmFacts, Map<string, readonly string[]>>();

/** The volumes in use on a dead node that have a backup or a standby. */
function restorableOn(nodeId: string, swarm: SwarmFacts): readonly string[] {
  const { view } = swarm;
  const state = view.table("node").get(nodeId)?.status?.state ?? NodeState.DOWN;
  if (nodeId === "" || state !== NodeState.DOWN) return [];
  const isSaved = (id: string) =>
    (view.cluster?.backups && view.table("backup").get(id)?.last) ?? standbyNodeOf(view, id);
  return restorableByScan
    .getOrInsertComputed(swarm, () => new Map())
    .getOrInsertComputed(nodeId, () => {
      const saved = [...view.table("volume").by("home", nodeId)].filter(({ id }) => isSaved(id));
      const users = saved.length > 0 ? volumeUsers(view) : undefined;
      return saved.flatMap(({ id }) => (users?.has(id) ? id : [])).sort();
    });
}
