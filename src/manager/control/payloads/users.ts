// The links between services and their secrets and configs, or *payloads*, in both directions. Each rotation stores a
// new *version* of a payload under the same name.

import { rpcError } from "../../../base/index.ts";
import { type Payload, type Revision, type Service, UpdateState } from "../../../gen/skep/v1/objects.ts";
import type { PayloadReference, ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import {
  isLive,
  isTerminal,
  isWanted,
  type PayloadKind,
  payloadKinds,
  payloadName,
  referencesOf,
  stableRevisionOf,
  stateOf,
} from "../../../model/index.ts";
import { isReleased, revisionId, revisionOf, servicesThatHad, specOf, type View } from "../../../store/index.ts";

/** The services whose present spec names one of these versions, sorted by name. */
export function servicesUsing(view: View, kind: PayloadKind, versions: readonly Payload[]): readonly Service[] {
  return servicesNaming(view, kind, versions, (service) => [specOf(view, service)]);
}

/** Like `servicesUsing`, plus the services in a canary update whose old tasks use one of these versions. */
export function servicesNeeding(view: View, kind: PayloadKind, versions: readonly Payload[]): readonly Service[] {
  return servicesNaming(view, kind, versions, (service) => {
    const stable = stableRevisionOf(service);
    return [specOf(view, service), ...(stable === undefined ? [] : [revisionOf(view, service.id, stable).spec])];
  });
}

function servicesNaming(
  view: View,
  kind: PayloadKind,
  versions: readonly Payload[],
  specsOf: (service: Service) => readonly ServiceSpec[],
): readonly Service[] {
  const ids = new Set(versions.map(({ id }) => id));
  const names = ({ task }: ServiceSpec): boolean => referencesOf(task?.container, kind).some(({ id }) => ids.has(id));
  return servicesThatHad(view, "payload", [...ids])
    .filter((service) => specsOf(service).some(names))
    .sort((a, b) => (a.name < b.name ? -1 : 1));
}

/** Refuses a reference to a missing secret or config. */
export function checkPayloadsExist(view: View, spec: ServiceSpec, stored?: ServiceSpec): void {
  // Each reference must match a stored version by id and by name. A removed version may only stay in the `stored` spec.
  for (const kind of payloadKinds) {
    const isKept = (row: Payload): boolean =>
      referencesOf(stored?.task?.container, kind).some(({ id }) => id === row.id);
    const names = unknownReferences(view, kind, spec, isKept).map(({ name }) => name);
    if (names.length === 0) continue;
    throw rpcError("InvalidArgument", `${kind}${names.length > 1 ? "s" : ""} not found: ${names.join(", ")}`);
  }
}

/** Refuses a rollback to a spec whose tasks could not start. */
export function checkRollbackPayloads(view: View, spec: ServiceSpec | undefined): void {
  for (const kind of payloadKinds) {
    const [removed] = unknownReferences(view, kind, spec, (row) => servicesKeeping(view, kind, row).length > 0);
    if (removed === undefined) continue;
    throw rpcError(
      "FailedPrecondition",
      `that spec uses a version of ${kind} ${removed.name} that was removed: update the service instead`,
    );
  }
}

/** `isKept`: whether a version counts although it was removed. */
function unknownReferences(
  view: View,
  kind: PayloadKind,
  spec: ServiceSpec | undefined,
  isKept: (row: Payload) => boolean,
): readonly PayloadReference[] {
  return referencesOf(spec?.task?.container, kind).filter(({ id, name }) => {
    const row = view.table(kind).get(id);
    if (row === undefined || payloadName(row) !== name) return true;
    return row.removedAt !== undefined && !isKept(row);
  });
}

/**
 * The versions among `old` that no service, running update or task needs. With `keepsRollback` the previous spec of a
 * service and the releases of its stack keep their versions, too.
 */
export function unusedAmong(
  view: View,
  kind: PayloadKind,
  old: readonly Payload[],
  { keepsRollback }: { readonly keepsRollback: boolean },
): readonly Payload[] {
  const unused = new Map(old.map((row) => [row.id, row]));
  for (const revision of view.table("revision").all()) {
    if (unused.size === 0) break;
    const used = referencesOf(revision.spec?.task?.container, kind).filter(({ id }) => unused.has(id));
    if (used.length === 0) continue;
    const isInRelease = keepsRollback && isReleased(view, revision);
    if (isInRelease || isNeeded(view, revision, keepsRollback)) for (const { id } of used) unused.delete(id);
  }
  return [...unused.values()];
}

function isNeeded(view: View, { id, serviceId, number }: Revision, keepsRollback: boolean): boolean {
  const service = view.table("service").get(serviceId);
  if (service && isInForce(view, service, number)) return true;
  const status = service?.updateStatus;
  const isUpdateOpen = status?.state === UpdateState.UPDATING || status?.canary || status?.isPausedByUser;
  const mayRollBack = keepsRollback || isUpdateOpen;
  if (mayRollBack && number === service?.previousRevision) return true;
  for (const task of view.table("task").by("revision", id)) {
    if (isWanted(task) && !isTerminal(stateOf(task))) return true;
  }
  return false;
}

/** The names of the services with a slot that has the version, or may fall back on it. */
export function servicesKeeping(view: View, kind: PayloadKind, { id }: Payload): readonly string[] {
  const names = new Set<string>();
  for (const { serviceId, number, spec } of view.table("revision").by("payload", id)) {
    if (!referencesOf(spec?.task?.container, kind).some((each) => each.id === id)) continue;
    const service = view.table("service").get(serviceId);
    if (service && isInForce(view, service, number)) names.add(service.name);
  }
  return [...names].sort();
}

/** Whether a task has this revision of the service's spec, or may get it without a user's request. */
function isInForce(view: View, service: Service, number: number): boolean {
  if (number === service.revision) return true;
  const { state = UpdateState.COMPLETED } = service.updateStatus ?? {};
  const isOver = state === UpdateState.COMPLETED || state === UpdateState.ROLLBACK_COMPLETED;
  // An unfinished update may fall back to the last revision that worked.
  if (number === service.lastGoodRevision && !isOver) return true;
  // A service's task counts until it is told to stop, and a job's task only until it has finished.
  for (const task of view.table("task").by("revision", revisionId(service.id, number)))
    if (task.jobIteration === undefined ? isWanted(task) : isLive(task)) return true;
  return false;
}
