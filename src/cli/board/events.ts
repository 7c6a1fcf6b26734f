// Describes the changes between two dashboards. On the first dashboard, the times in the rows give the earlier events.
// An event is *provisional* if the swarm's journal will record it too.

import type { NodeOverview, OverviewChange, ServiceOverview, TaskOverview } from "../../docker/index.ts";
import { familiarImage } from "../registry/image-names.ts";
import { parseTimeMs } from "../words.ts";
import type { Board, BoardEvent, Health } from "./board.ts";
import { liveState, nodeHealth, taskHealth } from "./health.ts";
import { nodeNameOf, taskNameOf } from "./select.ts";
import { volumeNotes } from "./volumes.ts";

/** Newest first. */
export function eventsBetween(before: Board, after: Board, changes: readonly OverviewChange[]): readonly BoardEvent[] {
  const isFirst = before.atMs === 0;
  const events: BoardEvent[] = [];
  const add = (kind: BoardEvent["kind"], row: { ID: string; Name: string }, notes: Iterable<EventNote>): void => {
    for (const [health, text, storedMs, isProvisional] of notes) {
      const atMs = isFirst ? storedMs : after.atMs;
      if (atMs !== undefined)
        events.push({ atMs, kind, id: row.ID, name: row.Name, health, text, ...(isProvisional && { isProvisional }) });
    }
  };
  const tasks: TaskOverview[] = [];
  for (const { Table, ID, Row } of changes) {
    if (Table === "problems") continue;
    if (Table === "tasks") {
      const label = taskStateLabel(Row);
      const isNews = label !== "" && label !== taskStateLabel(before.tasks.get(ID));
      if (Row && isNews) tasks.push(Row);
    } else if (Row === undefined) {
      const old = before[Table].get(ID);
      const isJournaled = Table === "nodes" || Table === "services";
      if (old) add(kinds[Table], old, isJournaled ? provisional(removal) : removal);
    } else if (Table === "nodes") {
      const [health, text = ""] = reachabilityNote(before, Row) ?? [];
      if (health)
        events.push({ atMs: after.atMs, kind: "node", id: ID, name: Row.Name, health, text, isReachability: true });
      add("node", Row, provisional(nodeNotes(before.nodes.get(ID), Row)));
    } else if (Table === "services") add("service", Row, serviceNotes(before.services.get(ID), Row));
    else if (Table === "volumes") add("volume", Row, volumeNotes(before.volumes.get(ID), Row));
    else if (!before.networks.has(ID)) add("network", Row, [["ok", "was created"]]);
  }
  // The tasks of a service that reached the same state share one event.
  for (const similar of Map.groupBy(tasks, (task) => `${task.ServiceID} ${taskStateLabel(task)}`).values()) {
    const last = similar.reduce((a, b) => (b.Since > a.Since ? b : a));
    const service = after.services.get(last.ServiceID);
    if (service) add("service", service, [taskNote(after, last, similar.length - 1)]);
  }
  return events.reverse().sort((a, b) => b.atMs - a.atMs);
}

const kinds = { nodes: "node", services: "service", networks: "network", volumes: "volume" } as const;

/** `storedMs`: the time that the row itself gives. On the first dashboard, a note without one makes no event. */
type EventNote = readonly [health: Health, text: string, storedMs?: number | undefined, isProvisional?: boolean];

const removal: readonly EventNote[] = [["idle", "was removed"]];

function provisional(notes: Iterable<EventNote>): readonly EventNote[] {
  return [...notes].map(([health, text, storedMs]) => [health, text, storedMs, true]);
}

function* nodeNotes(old: NodeOverview | undefined, node: NodeOverview): Generator<EventNote> {
  const { State, Message, Availability, Role, Manager } = node;
  if (old?.State !== State || old.Message !== Message) {
    const health = nodeHealth(node);
    yield [health, `is ${health === "busy" ? "joining" : State}${Message && `: ${Message}`}`, node.Since];
  }
  if (old === undefined) return;
  if (old.Availability !== Availability) yield ["idle", `was set to ${Availability}`];
  if (old.Role !== Role) yield ["idle", `becomes a ${Role}`];
  if (old.Manager !== Manager && Manager === "leader") yield ["ok", "is the new leader"];
}

/**
 * Tells each loss once, and its end. The last such event says what the reader knows, because the reachability is
 * unknown while the leader changes.
 */
function reachabilityNote(before: Board, { ID, Manager }: NodeOverview): EventNote | undefined {
  const old = before.nodes.get(ID);
  if (Manager === undefined || Manager === "unknown") return undefined;
  const isFirstDashboard = before.atMs === 0;
  if (isFirstDashboard || old?.Manager === Manager) return undefined;
  // The leader has not heard a new manager yet.
  if (old?.Manager === undefined) return Manager === "unreachable" ? ["busy", "is joining the managers"] : undefined;
  const last = before.events.find(({ id, isReachability }) => id === ID && isReachability);
  const wasLost = last === undefined ? old.Manager === "unreachable" : last.health === "warning";
  if (Manager === "unreachable") return wasLost ? undefined : ["warning", "is unreachable as a manager"];
  return wasLost ? ["ok", "is reachable as a manager again"] : undefined;
}

const noteHealths = { action: "ok", waiting: "idle", warning: "warning" } as const;

function* serviceNotes(old: ServiceOverview | undefined, service: ServiceOverview): Generator<EventNote> {
  const { Revision, RevisedAt, Update } = service;
  if (old?.Revision !== Revision) yield ["busy", revisionText(old, service), RevisedAt, true];
  for (const { Kind, Message, At } of service.Explanation.Notes ?? []) {
    const earlier = old?.Explanation.Notes?.filter((note) => note.Message === Message) ?? [];
    // An action that repeats is a new event, whereas a wait or a warning just continues.
    const isOld = Kind === "action" ? earlier.some((note) => note.At === At) : earlier.length > 0;
    if (!isOld) yield [noteHealths[Kind], Message, parseTimeMs(At)];
  }
  if (Update?.State === undefined) return;
  if (Update.State === old?.Update?.State && Update.StartedAt === old.Update.StartedAt) return;
  const atMs = parseTimeMs(Update.CompletedAt ?? Update.StartedAt);
  yield [updateHealth(Update.State), Update.Message ?? Update.State, atMs, Update.State === "rollback_started"];
}

function updateHealth(state: string): Health {
  if (state.endsWith("paused")) return "warning";
  return state.endsWith("completed") ? "ok" : "busy";
}

function revisionText(old: ServiceOverview | undefined, service: ServiceOverview): string {
  const image = familiarImage(service.Image);
  if (old === undefined && service.PreviousRevision === undefined) return `was created with ${image}`;
  if (old?.Image !== service.Image) return `has revision ${service.Revision} with ${image}`;
  const from = old.Explanation.Desired;
  const to = service.Explanation.Desired;
  const isScaled = service.Mode === "replicated" && from !== to;
  return isScaled ? `was scaled from ${from} to ${to}` : `has revision ${service.Revision}`;
}

const taskStateLabels: Partial<Record<TaskOverview["State"], string>> = {
  running: "started",
  complete: "completed",
  failed: "failed",
  rejected: "could not start",
};

/** Empty for a state that is worth no event. */
function taskStateLabel(task: TaskOverview | undefined): string {
  if (task === undefined) return "";
  if (liveState(task) === "unhealthy") return "became unhealthy";
  if (task.State === "pending" && task.Error) return "is pending";
  return taskStateLabels[task.State] ?? "";
}

function taskNote(board: Board, task: TaskOverview, others: number): EventNote {
  const name = taskNameOf(board, task);
  const where = others === 0 && task.NodeID !== "" ? ` on ${nodeNameOf(board, task.NodeID)}` : "";
  const text = `${others === 0 ? `task ${name}` : `tasks ${name} and ${others} more`} ${taskStateLabel(task)}${where}`;
  if (task.State === "running") return ["ok", text, task.Since];
  const hasFailed = task.State === "failed" || task.State === "rejected";
  return [taskHealth(board, task), task.Error ? `${text}: ${task.Error}` : text, task.Since, hasFailed];
}
