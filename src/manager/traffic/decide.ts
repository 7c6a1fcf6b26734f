// Decides from the traffic that a service's canaries have received whether to promote them, to report why they wait, or
// to do nothing. Pure.
//
// For example, with `skep.canary.promote-after=5m`, all clients keep their connections to the old tasks:
//
// 1. The canaries are *blocked*, because they get no traffic. After 20 s, the service gets a note that says so.
// 2. After 5 minutes they are *due* for promotion, and the note becomes a warning.
// 3. Traffic arrives. The note is removed, and they are promoted after the update's monitor period.

import { type Service, UpdateState } from "../../gen/skep/v1/objects.ts";
import type { ServiceSpec } from "../../gen/skep/v1/specs.ts";
import {
  canaryNote,
  canaryPromoteAfter,
  effectiveUpdateConfig,
  healthyText,
  type Note,
  pinnedConnectionsHint,
  trafficNoteOf,
  withCanariesPromoted,
  withNote,
  withoutNote,
} from "../../model/index.ts";
import type { TrafficAssessment } from "./evaluate.ts";

/** A proxy needs a while to find a new task. So canaries that are not due get their note only after this time. */
const noteAfterMs = 20_000;
/** The time without traffic before a canary that is due for promotion is reported as a problem. */
const warnAfterMs = 60_000;

export interface TrafficObservation {
  readonly assessment: TrafficAssessment;
  /** For how long the youngest canary has run. */
  readonly ageMs: number;
  /** For how long the canaries have been blocked, or have not been. */
  readonly forMs: number;
  /** Whether they were blocked before that time. */
  readonly wasBlocked: boolean;
}

/**
 * `starved`: the old tasks got traffic that the canaries missed. `unknown`: a node cannot count requests. `unproven`: a
 * site's canaries have not yet shown that their 5xx rate is acceptable.
 */
export function blocksPromotion({ kind }: TrafficAssessment): boolean {
  return kind === "starved" || kind === "unknown" || kind === "unproven";
}

/** The same object if the row needs no change. */
export function decided(service: Service, spec: ServiceSpec, observation: TrafficObservation, nowMs: number): Service {
  const { assessment, ageMs, forMs, wasBlocked } = observation;
  // There are too few readings to tell anything yet.
  if (assessment.kind === "counting") return service;
  const afterMs = canaryPromoteAfter.of(spec);
  const promoteAt = service.updateStatus?.canary?.promoteAt;
  const isAutomatic = afterMs !== undefined;
  // Without `promote-after`, the canaries are due once the update has paused for a user to promote them.
  const isDue = isAutomatic
    ? promoteAt !== undefined && ageMs >= afterMs
    : service.updateStatus?.state === UpdateState.PAUSED;
  const wantsPromotion = isAutomatic && isDue;
  const stored = trafficNoteOf(service);
  if (!blocksPromotion(assessment)) {
    // Traffic that has only just begun gets the time to make a canary fail.
    const isTried = !wasBlocked || forMs >= Math.min(afterMs ?? 0, effectiveUpdateConfig(spec, false).monitorMs);
    if (wantsPromotion && isTried) return withCanariesPromoted(service, healthyText(spec), nowMs);
    return stored ? withoutNote(service, "canary") : service;
  }
  // "Cannot tell" must not replace a note that the canaries missed traffic, which may be the only record of that. Nor
  // does it matter to a user who promotes by hand.
  const needsNoUnknownNote = stored?.reason === "no-traffic" || !isAutomatic;
  if (assessment.kind === "unknown" && needsNoUnknownNote) return service;
  const isTooEarly = stored === undefined && forMs < noteAfterMs;
  if (isTooEarly && !wantsPromotion) return service;
  const isOverdue = isDue && forMs >= warnAfterMs;
  const kind = isOverdue || stored?.kind === "warning" ? "warning" : "waiting";
  return withNote(service, noteOf(kind, assessment, service, spec), nowMs);
}

function noteOf(kind: Note["kind"], assessment: TrafficAssessment, { name }: Service, spec: ServiceSpec): Note {
  const promote = `'skep service promote ${name}' continues the update anyway.`;
  if (assessment.kind === "unknown")
    return canaryNote(
      kind,
      "traffic-unknown",
      `Skep cannot tell whether the canaries receive traffic: ${assessment.why}. ${promote}`,
    );
  if (assessment.kind === "unproven")
    return canaryNote(kind, "no-traffic", `The canaries are waiting for traffic: ${assessment.why}. ${promote}`);
  const hint = pinnedConnectionsHint(spec);
  return canaryNote(
    kind,
    "no-traffic",
    `The canaries are waiting for traffic: the old tasks received all requests. ${hint} ${promote}`,
  );
}
