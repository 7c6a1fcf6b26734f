// A canary update: new tasks run beside the old ones until they are promoted or rolled back. Until then
// `updateStatus.canary` is set, and `previousRevision` is the spec of the old tasks.

import { type Service, UpdateState } from "../../gen/skep/v1/objects.ts";
import type { ServiceSpec } from "../../gen/skep/v1/specs.ts";
import { canaryCount, canaryPromoteAfter } from "../labels/canary.ts";
import { httpRoutes } from "../labels/sites.ts";
import { type Note, withNote } from "./notes.ts";
import { fixedHostPortOf } from "./policy.ts";

/** The revision that the old tasks keep; undefined if the service has no canaries that wait. */
export function stableRevisionOf({ updateStatus, previousRevision }: Service): number | undefined {
  return updateStatus?.canary && previousRevision;
}

/** The DNS name of the canaries of a service, or of one of its aliases. */
export function canaryName(name: string): string {
  return `canary.${name}`;
}

/** The service as its rolling update continues. `why` follows "The canaries were promoted". */
export function withCanariesPromoted(service: Service, why: string, nowMs: number): Service {
  if (service.updateStatus === undefined) return service;
  const { canary: _, isPausedByUser: __, ...status } = service.updateStatus;
  const updateStatus = { ...status, state: UpdateState.UPDATING, message: "update in progress" };
  const note = canaryNote("action", "promoted", `The canaries were promoted ${why}.`);
  return withNote({ ...service, updateStatus }, note, nowMs);
}

/** Ends the canaries, and keeps no previous spec. A second rollback would roll their spec out to all tasks. */
export function withCanariesRolledBack(updated: Service, nowMs: number): Service {
  const { previousRevision: _, ...service } = updated;
  return withNote(service, canaryNote("action", "rolled-back", "A user rolled the canaries back."), nowMs);
}

export function canaryNote(kind: Note["kind"], reason: string, message: string): Note {
  return { feature: "canary", kind, reason, message };
}

/** The note that the canaries get no traffic, or that nobody can tell. Such canaries do not promote themselves. */
export function trafficNoteOf({ notes, updateStatus }: Service): Note | undefined {
  const isAboutTraffic = (reason: string): boolean => reason === "no-traffic" || reason === "traffic-unknown";
  const note = notes.find(({ feature, reason }) => feature === "canary" && isAboutTraffic(reason));
  return updateStatus?.canary && (note as Note | undefined);
}

/** The reason in the note of an automatic promotion, such as "after 5m without a failure". */
export function healthyText(spec: ServiceSpec): string {
  const unseen = promotesGrpc(spec)
    ? " (Skep cannot detect gRPC errors that occur after the response has started)"
    : "";
  return `after ${canaryPromoteAfter.textIn(spec)} without a failure${unseen}`;
}

/**
 * Warns when a service first combines automatic promotion with a gRPC (h2c) route. gRPC reports late errors in HTTP
 * trailers, which the proxy does not read.
 */
export function grpcCanaryWarning(spec: ServiceSpec, before: ServiceSpec | undefined): string | undefined {
  if (!promotesGrpc(spec) || (before && promotesGrpc(before))) return undefined;
  return `Skep cannot detect gRPC errors of ${spec.annotations?.name} that occur after the response has started, as in streaming calls. Make the health check fail on such errors, or remove ${canaryPromoteAfter.name} and promote manually.`;
}

function promotesGrpc(spec: ServiceSpec): boolean {
  return canaryPromoteAfter.of(spec) !== undefined && (httpRoutes.of(spec)?.some(({ isH2c }) => isH2c) ?? false);
}

export function canaryWarning(spec: ServiceSpec): string | undefined {
  const port = canaryCount.of(spec) === undefined ? undefined : fixedHostPortOf(spec);
  if (port === undefined) return undefined;
  return `Each canary of ${spec.annotations?.name} needs a node on which the host port ${port} is free. Without one, the update is rolled back after 10 minutes.`;
}
