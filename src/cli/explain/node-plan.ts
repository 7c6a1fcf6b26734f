// Prints the plan for a change of a node: the effect on its tasks and its data.

import { escapeControls, plural } from "../../base/index.ts";
import type { DrainedService, DrainPlan, Node, NodeSpec, VolumeRecord } from "../../docker/index.ts";
import type { Client } from "../client.ts";
import { DaemonError } from "../errors.ts";
import { stepLines } from "./data-text.ts";

export function fetchNodePlan(client: Client, { ID }: Node, spec: NodeSpec): Promise<DrainPlan> {
  return client.post<DrainPlan>(`/skep/v1/nodes/${ID}/plan`, { body: spec });
}

/** Empty: no task and no data is concerned. */
export function nodePlanLines({
  Services,
  LeftOut,
  Data = [],
  DataLeftOut = 0,
  LeftFiles,
}: DrainPlan): readonly string[] {
  return [
    ...Services.flatMap((service) => [...serviceLines(service)]),
    ...(LeftOut === 0 ? [] : [`Not shown in this plan: ${plural(LeftOut, "task")}.`]),
    ...stepLines(Data, DataLeftOut, "would"),
    ...leftFileLines(LeftFiles, "would"),
  ];
}

function leftFileLines(all: DrainPlan["LeftFiles"], verb: "will" | "would"): readonly string[] {
  return (all ?? []).map(({ Service, Count, Paths }) =>
    escapeControls(
      `${Service} ${verb} leave behind ${plural(Count, "file")} outside its volumes: ${Paths.join(", ")}${Count > Paths.length ? ", …" : ""}`,
    ),
  );
}

function* serviceLines({ Name, Stopped, RunsAtMostOnce, Placed, Unplaced, Reason }: DrainedService): Generator<string> {
  const places = Placed.map(({ Tasks, Hostname }) => `${plural(Tasks, "task")} to ${Hostname}`);
  if (places.length > 0) yield `${Name} would move ${places.join(", ")}.`;
  const kind = RunsAtMostOnce ? "runs at most once" : "is global";
  if (Stopped > 0) yield `${Name} ${kind}, so ${plural(Stopped, "task")} would stop without a replacement.`;
  if (Unplaced > 0) yield `WARNING: ${plural(Unplaced, "task")} of ${Name} would stay pending: ${Reason}.`;
}

/** The data that a change of the node concerns. Ask before the change. */
export async function dataNotes(client: Client, node: Node, spec: NodeSpec): Promise<readonly string[]> {
  if (!(await client.negotiate()).isSkep) return [];
  const {
    Data = [],
    DataLeftOut = 0,
    LeftFiles,
  } = (await fetchNodePlan(client, node, spec).catch(ignoreDaemonError)) ?? {};
  return [...stepLines(Data, DataLeftOut, "will"), ...leftFileLines(LeftFiles, "will")];
}

/** The data that a removed node took with it. `name`: its hostname, or a prefix of its id. */
export async function removalNotes(client: Client, name: string): Promise<readonly string[]> {
  return (await fetchVolumeRecords(client)).flatMap(({ Name, Home, Problems }) => {
    if (Home?.State !== "removed" || (Home.Hostname !== name && !Home.ID.startsWith(name))) return [];
    const lost = Problems.find(({ Kind }) => Kind === "lost home");
    return lost
      ? `WARNING: ${lost.Message} Possible fix: ${lost.WouldHelp.join(", or ")}.`
      : `WARNING: ${Name} stays on ${Home.Hostname}, and no service uses it. ` +
          `Run 'skep volume rm ${Name}' to remove it from the swarm.`;
  });
}

/** Empty if the daemon gives none. */
export async function fetchVolumeRecords(client: Client): Promise<readonly VolumeRecord[]> {
  if (!(await client.negotiate()).isSkep) return [];
  return (await client.get<readonly VolumeRecord[]>("/skep/v1/volume-records").catch(ignoreDaemonError)) ?? [];
}

/** Drops the daemon's error, because a note never blocks the change. The change reports its own refusal. */
function ignoreDaemonError(error: unknown): undefined {
  if (error instanceof DaemonError) return undefined;
  throw error;
}
