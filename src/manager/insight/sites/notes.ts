// What `plan`, `explain` and a waiting command say about the labels and the ports of sites.

import { type Service, type Task, TaskState } from "../../../gen/skep/v1/objects.js";
import type { ServiceSpec } from "../../../gen/skep/v1/specs.js";
import {
  closedRouteWaitOf,
  httpRoutes,
  isStartingWithData,
  isUpdating,
  isWanted,
  type Note,
  rollsBackOnFailure,
  routeUrl,
  siteClaimsOf,
  stateOf,
  statusAtMs,
  tlsOnlyText,
} from "../../../model/index.js";
import { certificateFor, specOf, type View } from "../../../store/index.js";
import { isUpToDate } from "../../control/index.js";
import { bySlot, slotName } from "../names.js";
import { closedPortRemedy } from "../networks/closed-ports.js";
import { protectionForecast } from "./protection.js";

/** `explain` names a closed port after this time. */
const tellAfterMs = 10_000;

export interface ClosedRoute {
  /** Whole sentences. */
  readonly text: string;
  /** A command stops waiting. The task keeps running, and gets requests once it listens. */
  readonly isOverdue: boolean;
  readonly sinceMs: number;
}

/** Undefined: no task of the current spec has been waiting for a routed port for long. A task that works gets more time. */
export function closedRouteOf(view: View, service: Service, nowMs: number): ClosedRoute | undefined {
  const spec = specOf(view, service);
  if (spec.sites === undefined) return undefined;
  const isClosed = (task: Task): boolean =>
    isWanted(task) && stateOf(task) === TaskState.STARTING && task.status?.container?.closedPorts !== undefined;
  // The update gives the task up at the same time, and a command waits for the rollback.
  const rollsBack = isUpdating(service) && !service.updateStatus?.canary && rollsBackOnFailure(service, spec);
  const found = [...view.table("task").by("service", service.id)]
    .filter((task) => isClosed(task) && isUpToDate(view, task) && nowMs - statusAtMs(task) >= tellAfterMs)
    .sort(bySlot)
    .flatMap((task) => {
      const { ports = [], listening = [], isTlsOnly, idleSeconds } = task.status?.container?.closedPorts ?? {};
      const waitMs = (closedRouteWaitOf(task, spec)?.waitMs ?? 0) + (rollsBack ? tellAfterMs : 0);
      const isOverdue = nowMs - statusAtMs(task) >= waitMs;
      // slow-starts.ts has the text for an overdue task with data.
      if (isOverdue ? isStartingWithData(task, spec) : idleSeconds === 0) return [];
      const remedy =
        listening.length > 0 ? closedPortRemedy(ports, listening) : "The program is not listening on any port yet.";
      const cause = isTlsOnly
        ? `${tlsOnlyText(ports)}.`
        : `does not respond on port ${ports.join(", ")} of ${httpRoutes.name}. ${remedy}`;
      const text = `${slotName(view, service.name, task)} receives no requests, because it ${cause}`;
      return { text, isOverdue, sinceMs: statusAtMs(task) };
    });
  return found.find(({ isOverdue }) => isOverdue) ?? found[0];
}

/** For a label that an earlier release stored. */
export function idleHttpLabelText(spec: ServiceSpec): string | undefined {
  if (spec.sites !== undefined || httpRoutes.of(spec) === undefined) return undefined;
  return `The label ${httpRoutes.name} comes from an older Skep version, and has no effect until an update passes validation. To see the validation error, remove the label and add it again.`;
}

export function siteForecast(draft: View, service: Service): Note | undefined {
  const spec = specOf(draft, service);
  const claims = siteClaimsOf(spec);
  if (claims.length === 0) return undefined;
  const routes = claims.map((claim) => {
    const target = claim.redirectTo ?? `port ${claim.port}`;
    return `${routeUrl(claim)} ${claim.redirectTo ? "redirects" : "goes"} to ${target}.`;
  });
  const secure = new Set(claims.flatMap(({ name, isPlain }) => (isPlain || spec.sites?.certificate ? [] : name)));
  const ordered = [...secure].filter((name) => certificateFor(draft, { name }) === undefined);
  const orders = ordered.length > 0 ? [`Skep orders a certificate for ${ordered.join(", ")}.`] : [];
  return {
    feature: "sites",
    kind: "action",
    reason: "planned",
    message: [...routes, ...protectionForecast(draft, service), ...orders].join(" "),
  };
}
