// Derives the state of each volume that the dashboards show, and describes its changes as events.

import type { SwarmVolume, VolumeOverview } from "../../docker/index.ts";
import { humanDuration, parseTimeMs } from "../words.ts";
import { type Health, severityHealth } from "./board.ts";

export function volumeHealth(volume: VolumeOverview): Health {
  const { Problems, Move, Services } = volume;
  const evaluated = severityHealth(volume);
  if (evaluated) return evaluated;
  if (Problems.length > 0) return Problems.every(({ Kind }) => Kind === "failed move") ? "warning" : "failed";
  if (Move) return "busy";
  return Services.length === 0 ? "idle" : "ok";
}

export function volumeState({ State, Move }: VolumeOverview): string {
  return State === "moving" ? `moving to ${Move?.To.Hostname}` : State;
}

/** For example `h2, 4 seconds old, failover`. Empty: the volume has no standby. */
export function standbyText({ Standby }: Pick<SwarmVolume, "Standby">): string {
  if (!Standby) return "";
  const { Node, Age, Failover } = Standby;
  const missing = Node.State === "ready" ? "copying" : Node.State;
  const age = Age === undefined ? missing : `${humanDuration(Math.max(1, Age) * 1_000).toLowerCase()} old`;
  return `${Node.Hostname}, ${age}${Failover ? ", failover" : ""}`;
}

/** The age of the last backup. Empty: the swarm has no backup target. */
export function backupText({ Backup }: VolumeOverview, nowMs: number): string {
  if (Backup === undefined) return "";
  if (Backup.LastAt === undefined) return Backup.Scheduled ? "none yet" : "off";
  const age = `${humanDuration(Math.max(0, nowMs - parseTimeMs(Backup.LastAt))).toLowerCase()} ago`;
  return Backup.Scheduled ? age : `${age}, now off`;
}

/** Yields an event for each change since `old`. A volume's *home* is the node that has its data. */
export function* volumeNotes(
  old: VolumeOverview | undefined,
  { Home, Move, Failure, Warning }: VolumeOverview,
): Generator<readonly [health: Health, text: string, storedMs?: number, isProvisional?: boolean]> {
  if (Move && Move.StartedAt !== old?.Move?.StartedAt && Move.To.ID !== Home?.ID)
    yield ["busy", `is moving to ${Move.To.Hostname}`, parseTimeMs(Move.StartedAt), true];
  if (Home?.ID !== old?.Home?.ID) yield Home ? ["ok", `is stored on ${Home.Hostname}`] : ["idle", "has no home node"];
  if (Failure && Failure.At !== old?.Failure?.At)
    yield ["warning", `could not move: ${Failure.Message}`, parseTimeMs(Failure.At)];
  if (Warning && Warning.At !== old?.Warning?.At)
    yield ["failed", `has a warning: ${Warning.Message}`, parseTimeMs(Warning.At)];
}
