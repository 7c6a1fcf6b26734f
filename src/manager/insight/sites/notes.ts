// What `plan`, `explain` and a waiting command say about the labels and the ports of sites.

import type { Service } from "../../../gen/skep/v1/objects.ts";
import type { ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import {
  httpRedirectPaths,
  httpRoutes,
  isUpdating,
  type Note,
  rollsBackOnFailure,
  routeUrl,
  siteClaimsOf,
  statusAtMs,
  tlsOnlyText,
} from "../../../model/index.ts";
import { certificateFor, issuedNameOf, specOf, type View } from "../../../store/index.ts";
import { bySlot, slotName } from "../names.ts";
import { closedPortRemedy } from "../networks/closed-ports.ts";
import { startsOf } from "../slow-starts.ts";
import { protectionForecast } from "./protection.ts";

/** `explain` names a closed port after this time. */
const tellAfterMs = 10_000;

export interface ClosedRoute {
  /** Whole sentences. */
  readonly text: string;
  /** A command stops waiting. The task keeps running, and gets requests once it listens. */
  readonly isOverdue: boolean;
  readonly sinceMs: number;
}

/** Undefined: no task of the current spec has been waiting for a routed port for long. */
export function closedRouteOf(view: View, service: Service, nowMs: number): ClosedRoute | undefined {
  const spec = specOf(view, service);
  if (spec.sites === undefined) return undefined;
  // The update gives the task up at the same time, and a command waits for the rollback.
  const rollsBack = isUpdating(service) && !service.updateStatus?.canary && rollsBackOnFailure(service, spec);
  const found = startsOf(view, service)
    .toSorted((a, b) => bySlot(a.task, b.task))
    .flatMap(({ task, closed, evidence, timeoutMs, mayBeMigrating }) => {
      const ageMs = nowMs - statusAtMs(task);
      if (closed === undefined || ageMs < tellAfterMs) return [];
      const { ports, listening, isTlsOnly } = closed;
      const isOverdue = ageMs >= timeoutMs + (rollsBack ? tellAfterMs : 0);
      // slow-starts.ts describes the tasks that may only be slow: those that may be migrating their data, and those
      // that are within their timeout without `evidence` that the port is wrong.
      if (mayBeMigrating || (!isOverdue && evidence === undefined)) return [];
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
    const target = claim.redirectTo ?? `port ${claim.port}${claim.speaksTls ? " over TLS" : ""}`;
    return `${routeUrl(claim)} ${claim.redirectTo ? "redirects" : "goes"} to ${target}.`;
  });
  const moved = (httpRedirectPaths.of(spec) ?? []).map(({ from, to }) => `The path ${from} redirects to ${to}.`);
  const secure = new Set(claims.flatMap(({ name, isPlain }) => (isPlain || spec.sites?.certificate ? [] : name)));
  const names = [...new Set([...secure].map((name) => issuedNameOf(draft, name)))];
  // A name may be served by a wildcard certificate. Those that are missing are ordered, and existing wildcards are
  // shared.
  const ordered = names.filter((name) => certificateFor(draft, { name }) === undefined);
  const shared = names.filter((name) => !secure.has(name) && !ordered.includes(name));
  const orders = [
    ...(ordered.length > 0 ? [`Skep orders a certificate for ${ordered.join(", ")}.`] : []),
    ...(shared.length > 0 ? [`It uses the certificate for ${shared.join(", ")}.`] : []),
  ];
  return {
    feature: "sites",
    kind: "action",
    reason: "planned",
    message: [...routes, ...moved, ...protectionForecast(draft, service), ...orders].join(" "),
  };
}
