// Why a task waits for its data, as a cause for programs and a sentence for users.

import { NodeState, type TaskWait } from "../../gen/skep/v1/objects.ts";
import { NodeAvailability } from "../../gen/skep/v1/specs.ts";
import type { Volume } from "../../gen/skep/v1/volume.ts";
import { dataName, lacksResourcesText, lossText, nodeName } from "../../model/index.ts";
import type { View } from "../../store/index.ts";
import { runFilters } from "../decide/filter-failure.ts";
import type { Filter } from "../decide/filters.ts";
import type { PlacementRequest } from "../decide/needs.ts";
import type { NodeInfo } from "../decide/node-info.ts";

/** A volume's *home* is the node that has its data. A task that needs the data must run there. */
export type DataCause =
  /** The home is Down. */
  | "down"
  /** The home's daemon restarts, its engine is silent, or it has not reached the leader yet. */
  | "unavailable"
  | "drained"
  | "paused"
  | "removed"
  /** The home has said that it lacks the data. */
  | "missing"
  /** No suitable node has a directory that the task needs. */
  | "directory"
  /** The home lacks resources or a host port, or has reached the limit of replicas. */
  | "full"
  | "constraint"
  /** An affinity rule refuses the home. Other tasks come and go, so the task waits under every policy. */
  | "affinity"
  /** Another filter refuses the home. */
  | "unfit"
  /** The task's volumes have different homes. */
  | "split"
  /** Not the data, but the task's group or owner finds no node. Only the scheduler sees this cause. */
  | "group"
  | "moving"
  /** A named volume has taken the place of the task's directory. */
  | "converted"
  /** The data was forgotten, and only nodes with a stale copy fit. */
  | "stale"
  /** The nodes are being asked for their copies. */
  | "asking"
  /** A node that may have a copy has not answered. */
  | "unanswered"
  /** The node on which Docker's swarm ran the slot does not take it, or is not the home of its volume. */
  | "imported";

export interface DataWait {
  readonly cause: DataCause;
  /** The id of the volume's row. */
  readonly volume: string;
  readonly reason: string;
  /** For a sidecar: it would fit if its owner moved. */
  readonly fitsElsewhere?: true;
}

export function dataWait(cause: DataCause, volume: string, text: string): DataWait {
  return { cause, volume, reason: `waiting for its data (${text})` };
}

/** Why a home does not take a task. */
export interface Blocker {
  readonly cause: DataCause;
  /** `volume db is on node-2, which is down` */
  readonly text: string;
}

/** `failed`: the first filter that the home fails. */
export function blockerAt(row: Volume, info: NodeInfo, failed: Filter, request: PlacementRequest): Blocker {
  return blockerFor(`${dataName(row.id)} is`, info, failed, request);
}

/** `subject`: the words before the node, such as `volume db is`. */
export function blockerFor(subject: string, info: NodeInfo, failed: Filter, request: PlacementRequest): Blocker {
  const [cause, clause] = failed.name === "ready" ? notReadyCause(info) : filterCause(info, failed, request);
  return { cause, text: `${subject} on ${nodeName(info.node)}, ${clause}` };
}

export function lostCopy(view: View, row: Volume): Blocker {
  return { cause: "missing", text: `${dataName(row.id)} ${lossText(row, homeName(view, row))}` };
}

/** The wait for a home whose name a Ready node has. Neither "down" nor "left" would be true to a user. */
export function rejoinedHome(view: View, row: Volume, cause: DataCause): Blocker {
  return { cause, text: `${dataName(row.id)} was on ${homeName(view, row)}, which has rejoined without it` };
}

export function removedHome(row: Volume): Blocker {
  return { cause: "removed", text: `${dataName(row.id)} is on ${row.hostname || row.home}, which has left the swarm` };
}

/** `volume a is on node-1, volume b is on node-2` */
export function homesText(view: View, rows: readonly Volume[]): string {
  return rows.map((row) => `${dataName(row.id)} is on ${homeName(view, row)}`).join(", ");
}

export function homeName(view: View, { home, hostname }: Volume): string {
  const node = view.table("node").get(home);
  return node === undefined ? hostname || home : nodeName(node);
}

function notReadyCause({ node: { status, spec } }: NodeInfo): readonly [DataCause, string] {
  if (status?.state === NodeState.DOWN) return ["down", "which is down"];
  if (spec?.availability === NodeAvailability.DRAIN) return ["drained", "which is drained"];
  if (status?.state !== NodeState.READY || status.suspended) return ["unavailable", "which is unavailable"];
  return ["paused", "which is paused"];
}

function filterCause(info: NodeInfo, failed: Filter, request: PlacementRequest): readonly [DataCause, string] {
  // The free amounts are left out, because each change of the reason is a write.
  if (failed.name === "resource") return ["full", `which has ${lacksResourcesText}`];
  const detail = runFilters(request, info).find(({ filter }) => filter === failed.name)?.failure?.detail;
  const isFull = failed.name === "host port" || failed.name === "max replicas";
  return [
    isFull ? "full" : failed.name === "constraint" || failed.name === "affinity" ? failed.name : "unfit",
    `but ${detail}`,
  ];
}

export function sharedDirectoryText(path: string): string {
  return `directory ${path} is on a network file system, which no suitable node has mounted`;
}

export function filledDirectoryText(path: string, hostname: string): string {
  return `directory ${path} had content on ${hostname}, and no suitable node has it`;
}

export function checkingText(where: "its home node" | "the nodes", id: string): string {
  return `checking ${where} for ${dataName(id)}`;
}

export type WaitDetails = Pick<TaskWait, "fitsElsewhere" | "queriedVolume" | "missingDirectory">;

/** Returns the parts of a wait that the task stores, because only the scheduler can compute them. */
export function waitDetailsOf({ cause, volume, fitsElsewhere }: DataWait): WaitDetails {
  return {
    ...(fitsElsewhere && { fitsElsewhere }),
    ...((cause === "asking" || cause === "unanswered") && { queriedVolume: volume }),
    ...(cause === "directory" && { missingDirectory: volume }),
  };
}

/** Reads back a wait that depends on the nodes' responses. */
export function storedDataWait({ reason, queriedVolume, missingDirectory }: TaskWait): DataWait | undefined {
  if (queriedVolume !== undefined) return { cause: "asking", volume: queriedVolume, reason };
  if (missingDirectory !== undefined) return { cause: "directory", volume: missingDirectory, reason };
  return undefined;
}

/** A reason names at most this many nodes. */
export const listedNodesMax = 5;
