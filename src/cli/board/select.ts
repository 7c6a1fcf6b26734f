// Names, groups and orders the rows of a dashboard. No order depends on a state, so rows stay in place while they
// change.

import type { NetworkOverview, ServiceOverview, TaskOverview } from "../../docker/index.ts";
import { compareNatural, shortId } from "../words.ts";
import type { Tables } from "./board.ts";

export function byName<Row extends { readonly ID: string; readonly Name: string }>(rows: Iterable<Row>): Row[] {
  return [...rows].sort((a, b) => compareNatural(a.Name, b.Name) || (a.ID < b.ID ? -1 : 1));
}

export function nodeNameOf({ nodes }: Tables, id: string): string {
  return nodes.get(id)?.Name ?? shortId(id);
}

/** `web.3`, or `web.h2` in a global service. */
export function taskNameOf(board: Tables, { ServiceID, Slot, NodeID }: TaskOverview): string {
  return `${board.services.get(ServiceID)?.Name ?? shortId(ServiceID)}.${Slot ?? nodeNameOf(board, NodeID)}`;
}

/** `canary`, or `run 4` in a job. Empty for other tasks. */
export function taskTag({ services }: Tables, { Canary, JobIteration, ServiceID }: TaskOverview): string {
  if (Canary) return "canary";
  if (JobIteration === undefined) return "";
  // A job without a schedule runs first as execution 0.
  return `run ${JobIteration + (services.get(ServiceID)?.Explanation.Job?.Schedule ? 0 : 1)}`;
}

export function isDesired({ DesiredState }: TaskOverview): boolean {
  return DesiredState !== "shutdown" && DesiredState !== "remove";
}

/** Whether `stack stop` has stopped the service. */
export function isStopped({ Explanation }: ServiceOverview): boolean {
  return Explanation.Verdict?.Reason === "stopped";
}

const endStates: ReadonlySet<string> = new Set(["complete", "shutdown", "failed", "rejected", "remove", "orphaned"]);

export function hasEnded({ State }: TaskOverview): boolean {
  return endStates.has(State);
}

/** The number of tasks that should run and do not run yet. */
export function countWaiting({ Explanation: { Waits, LeftOut } }: ServiceOverview): number {
  return Waits.reduce((sum, { TaskCount }) => sum + TaskCount, LeftOut.Waits);
}

export interface Stack {
  /** Empty for the services outside of stacks. They come last. */
  readonly name: string;
  readonly services: readonly ServiceOverview[];
  /** The networks that the stack made or uses. */
  readonly networks: readonly NetworkOverview[];
}

export function groupByStack(board: Tables): readonly Stack[] {
  const networksByStack = Map.groupBy(board.networks.values(), ({ Stack }) => Stack);
  return [...Map.groupBy(byName(board.services.values()), ({ Stack }) => Stack)]
    .sort(([a], [b]) => Number(a === "") - Number(b === "") || compareNatural(a, b))
    .map(([name, services]) => {
      const used = services.flatMap(({ NetworkIDs }) => NetworkIDs.flatMap((id) => board.networks.get(id) ?? []));
      return { name, services, networks: byName(new Set([...used, ...((name && networksByStack.get(name)) || [])])) };
    });
}
