// Turns a change of a row into the event that Docker would send.

import type { WallTime } from "../../base/index.ts";
import {
  availabilityNames,
  encodeVolumeRecord,
  enumName,
  nodeStateNames,
  roleNames,
  stateOfHome,
  updateStateNames,
} from "../../docker/index.ts";
import type { Network, Node, Payload, Service } from "../../gen/skep/v1/objects.ts";
import { NodeAvailability, NodeRole } from "../../gen/skep/v1/specs.ts";
import type { Volume } from "../../gen/skep/v1/volume.ts";
import { type RowChange, revisionId, stackOfService, type View } from "../../manager/control/index.ts";
import {
  addedNotes,
  deepEqual,
  type PayloadKind,
  payloadName,
  stackIn,
  stackOf,
  staleNodesOf,
  withAutoscaledReplicas,
} from "../../model/index.ts";

export interface SwarmEvent {
  readonly type: "node" | "service" | "network" | "volume" | PayloadKind;
  readonly action: "create" | "update" | "remove";
  readonly id: string;
  readonly attributes: Readonly<Record<string, string>>;
  /** Absent for a node and a volume, and outside of stacks. */
  readonly stack?: string | undefined;
  /** Wall time of the change. */
  readonly time: WallTime;
}

/** Undefined for changes that have no event. `now`: the time of a removal. */
export function toSwarmEvent(change: RowChange, view: View, now: WallTime): SwarmEvent | undefined {
  if (change.table === "network") return networkEvent(change.previous, change.row, now);
  if (change.table === "volume") return volumeEvent(view, change.previous, change.row, now);
  if (change.table === "secret" || change.table === "config") {
    return payloadEvent(change.table, change.previous, change.row, now);
  }
  if (change.table !== "service" && change.table !== "node") return undefined;
  const { table: type, id, row, previous } = change;
  if (row === undefined) {
    return previous && { type, action: "remove", id, attributes: { name: objectName(previous) }, time: now };
  }
  if (previous === undefined) {
    return { type, action: "create", id, attributes: { name: objectName(row) }, time: row.meta?.createdAt ?? now };
  }
  const differences =
    change.table === "service"
      ? serviceDifferences(view, change.previous, change.row)
      : nodeDifferences(change.previous, change.row);
  const attributes = { name: objectName(row), ...differences };
  return { type, action: "update", id, attributes, time: row.meta?.updatedAt ?? now };
}

export function stackOfChange(change: RowChange, view: View): string | undefined {
  if (change.table === "service") return stackOfService(view, change.id);
  if (change.table === "network") return stackIn((change.row ?? change.previous)?.labels);
  const isPayload = change.table === "secret" || change.table === "config";
  return isPayload ? stackOf((change.row ?? change.previous)?.spec) : undefined;
}

/** The event of a changed payload. Each version of a secret or config has its own id, and its own events. */
function payloadEvent(
  type: PayloadKind,
  previous: Payload | undefined,
  row: Payload | undefined,
  now: WallTime,
): SwarmEvent | undefined {
  const known = row ?? previous;
  // A removed version keeps its row for a while. Its `remove` event was sent when `removedAt` was set.
  if (known === undefined || previous?.removedAt) return undefined;
  const event = { type, id: known.id, attributes: { name: payloadName(known) } };
  if (row === undefined || row.removedAt) return { ...event, action: "remove", time: now };
  return { ...event, action: previous ? "update" : "create", time: row.meta?.updatedAt ?? now };
}

/** Docker's engines send events of their own volumes too, with the scope `local`. */
function volumeEvent(
  view: View,
  previous: Volume | undefined,
  row: Volume | undefined,
  now: WallTime,
): SwarmEvent | undefined {
  const id = (row ?? previous)?.id ?? "";
  if (row === undefined) return { type: "volume", action: "remove", id, attributes: { name: id }, time: now };
  // The volume's *home* is the node with its data. `stale` counts the other nodes that have an old copy.
  const factsOf = (volume: Volume) => {
    const record = encodeVolumeRecord(volume, [], view);
    return {
      node: record.Home?.Hostname ?? "",
      state: stateOfHome(record),
      stale: String(staleNodesOf(volume).length),
    };
  };
  const old = previous && factsOf(previous);
  const facts = factsOf(row);
  const changed = {
    ...difference("node", old?.node, facts.node),
    ...difference("state", old?.state, facts.state),
    ...difference("stale", old?.stale, facts.stale),
    ...(row.failure && !deepEqual(row.failure, previous?.failure) && { error: row.failure.message }),
    ...(row.warning && !deepEqual(row.warning, previous?.warning) && { warning: row.warning.message }),
  };
  if (Object.keys(changed).length === 0) return undefined;
  const action = previous ? "update" : "create";
  return { type: "volume", action, id, attributes: { name: id, ...changed }, time: row.meta?.updatedAt ?? now };
}

/** The event of a changed network. A removed network keeps its row while containers in it stop. */
function networkEvent(previous: Network | undefined, row: Network | undefined, now: WallTime): SwarmEvent | undefined {
  const had = isVisible(previous);
  const has = isVisible(row);
  const { id, name, meta } = row ?? previous ?? {};
  if (id === undefined || name === undefined || (!had && !has)) return undefined;
  const event = { type: "network", id, attributes: { name } } as const;
  if (!has) return { ...event, action: "remove", time: now };
  return had
    ? { ...event, action: "update", time: meta?.updatedAt ?? now }
    : { ...event, action: "create", time: meta?.createdAt ?? now };
}

function isVisible(network: Network | undefined): boolean {
  return network?.predefined === false && network.removedAt === undefined;
}

function objectName(row: Node | Service): string {
  if ("name" in row) return row.name;
  return row.spec?.annotations?.name || row.description?.hostname || "";
}

function serviceDifferences(view: View, before: Service | undefined, after: Service | undefined) {
  if (before === undefined || after === undefined) return {};
  const old = specIn(view, before);
  const current = specIn(view, after);
  return {
    ...difference("image", old?.task?.container?.image, current?.task?.container?.image),
    ...difference("replicas", replicasIn(old), replicasIn(current)),
    ...difference("updatestate", updateState(before), updateState(after)),
    ...noteAttributes(before, after),
  };
}

/** Attributes for the notes that a feature has just added to the service, such as `cron.action=started`. */
function noteAttributes(before: Service, after: Service): Record<string, string> {
  const notes = addedNotes(before, after);
  if (notes.length === 0) return {};
  const reasons = Object.fromEntries(notes.map(({ feature, kind, reason }) => [`${feature}.${kind}`, reason]));
  return { ...reasons, message: notes.map(({ message }) => message).join(" ") };
}

/** The service's spec. The old spec may have been deleted already; then it counts as equal. */
function specIn(view: View, service: Service) {
  const stored = view.table("revision").get(revisionId(service.id, service.revision))?.spec;
  return stored && withAutoscaledReplicas(stored, service);
}

function replicasIn(spec: ReturnType<typeof specIn>): string | undefined {
  return spec?.mode?.$case === "replicated" ? String(spec.mode.value.replicas) : undefined;
}

function updateState(service: Service): string | undefined {
  return service.updateStatus && enumName(updateStateNames, service.updateStatus.state);
}

function nodeDifferences(before: Node | undefined, after: Node | undefined) {
  if (before === undefined || after === undefined) return {};
  return {
    ...difference("availability", availability(before), availability(after)),
    ...difference("role", role(before), role(after)),
    ...difference("state", state(before), state(after)),
  };
}

function availability({ spec }: Node): string {
  return enumName(availabilityNames, spec?.availability ?? NodeAvailability.ACTIVE);
}

function role({ spec }: Node): string {
  return enumName(roleNames, spec?.desiredRole ?? NodeRole.WORKER);
}

function state({ status }: Node): string {
  return enumName(nodeStateNames, status?.state ?? 0);
}

function difference(name: string, before: string | undefined, after: string | undefined): Record<string, string> {
  if (before === after || after === undefined) return {};
  return { ...(before === undefined ? {} : { [`${name}.old`]: before }), [`${name}.new`]: after };
}
