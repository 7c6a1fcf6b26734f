// Nodes that join, go down, return, reboot, restart their daemon, get another version or delete history.

import { millis } from "../../base/index.ts";
import { type Node, NodeState } from "../../gen/skep/v1/objects.ts";
import { nodeName } from "../../model/index.ts";
import type { Happening } from "../../store/index.ts";
import { type State, subject, writtenMs } from "./subject.ts";

export const nodeSubject = subject({
  table: "node",
  stateOf({ status, description }) {
    const { bootId = "", instanceId = "", skepVersion = "" } = description ?? {};
    const presence = status?.state === NodeState.DOWN ? "down" : status?.isRestarting ? "restarting" : "up";
    return description && [presence, bootId, instanceId, skepVersion];
  },
  describe: nodeChanges,
});

/** The node tells only the time of its last deletion of each kind, by its own clock. */
export const deletionSubject = subject({
  table: "node",
  stateOf: (row) => (deletionTimesOf(row).some(Boolean) ? deletionTimesOf(row) : undefined),
  *describe(row, before) {
    const [logsMs, usageMs] = deletionTimesOf(row);
    const deleted = (action: string, what: string, atMs: number) => {
      const firstMs = Math.min(writtenMs(row), atMs - (row.status?.clockSkew?.offsetMs ?? 0));
      return eventOf(row, action, "warning", `deleted ${what}, because its disk stayed nearly full`, firstMs);
    };
    if (logsMs && logsMs !== before[0]) yield deleted("deleted-logs", "retained logs or requests", logsMs);
    if (usageMs && usageMs !== before[1])
      yield deleted("deleted-usage", "its copy of the usage before the last day", usageMs);
  },
});

const deletionTimesOf = ({ description }: Node) =>
  [millis(description?.logsDeletedAt), millis(description?.usageDeletedAt)] as const;

function eventOf(row: Node, action: string, severity: Happening["severity"], text: string, firstMs = writtenMs(row)) {
  const node = nodeName(row);
  const about = { kind: "node", objectType: "node", objectId: row.id, objectName: node, node } as const;
  return { ...about, action, severity, firstMs, message: `Node ${node} ${text}.` };
}

function* nodeChanges(row: Node, [was, bootId, instanceId, version]: State): Iterable<Happening> {
  const { status, description } = row;
  const event = eventOf.bind(undefined, row);
  const isDown = status?.state === NodeState.DOWN;
  if (was === undefined) yield event("joined", "info", "joined the swarm", millis(row.meta?.createdAt));
  const isRestarted = differs(instanceId, description?.instanceId);
  if (differs(bootId, description?.bootId)) yield event("rebooted", "warning", "is back after a reboot");
  else if (was === "down" && !isDown)
    yield event("ready", "ok", `is ready again${isRestarted ? ", after a restart of its daemon" : ""}`);
  else if (isRestarted && was === "up")
    yield event("restarted", "warning", "is back after its daemon stopped without notice, as in a crash or a kill");
  else if (isRestarted) yield event("restarted", "info", "is back after a restart of its daemon");
  if (differs(version, description?.skepVersion))
    yield event("upgraded", "info", `runs Skep ${description?.skepVersion} instead of ${version}`);
  if (was !== "down" && isDown)
    yield event("down", status.hasLeft ? "warning" : "failure", `is down: ${status.message}`, millis(status.since));
}

/** A row below format 10 names neither a boot nor a start. */
function differs(before: State[number] | undefined, now: string | undefined): boolean {
  return Boolean(before && now && before !== now);
}
