// The rules for sites: a route belongs to one stack, and the proxy has the ports 80 and 443 to itself.

import { firstMessages, rpcError, SwarmError } from "../../../base/index.ts";
import { type Service, UpdateState } from "../../../gen/skep/v1/objects.ts";
import {
  type CheckedSites,
  type NodeSpec,
  PortProtocol,
  PublishMode,
  type ServiceSpec,
} from "../../../gen/skep/v1/specs.ts";
import {
  claimsCollide,
  deepEqual,
  firstInternalPort,
  httpAllow,
  httpAuth,
  httpCertificate,
  httpLabels,
  httpPage,
  httpPassword,
  httpRoutes,
  internalPortCount,
  isWanted,
  type PayloadKind,
  proxyNodeLabel,
  proxyPorts,
  replacesAllTasks,
  routeKey,
  type SkepLabel,
  siteClaimsOf,
  sitePayloads,
  siteRuleLabels,
  stackOf,
  traefikProtectionFault,
  validateLabels,
} from "../../../model/index.ts";
import {
  checkOwnCertificate,
  claimsOfRevision,
  heldSpecOf,
  ingressOf,
  overlapsOf,
  overlapText,
  revisionOf,
  type ServiceClaim,
  servicesThatHad,
  siteNamed,
  sitePayloadOf,
  sitesAround,
  specOf,
  taskSpecOf,
  type View,
} from "../../../store/index.ts";
import { checkWildcards } from "../certificates/wildcards.ts";
import { checkPorts } from "../networks/ingress.ts";
import { versionsOf } from "../payloads/versions.ts";
import { checkProtectionKept } from "./traefik.ts";

/**
 * Checks the spec's ports and sites, and returns it with `sites`, the field without which the labels skep.http.* have
 * no effect. Labels that an earlier Skep version stored without that field take effect with the first update that
 * passes the checks, and block no update before.
 */
export function withCheckedEndpoint(
  view: View,
  serviceId: string,
  asked: ServiceSpec,
  nowMs: number,
  stored?: ServiceSpec,
): ServiceSpec {
  refuseContainerLabel(asked, stored);
  const { sites: _, ...plain } = asked;
  if (httpRoutes.of(asked) !== undefined) {
    const spec = { ...plain, sites: payloadNames(view, asked, stored) };
    const isInherited = inheritsLabels(asked, stored);
    try {
      // Validation tolerates an invalid label that the stored spec has too, but only if it was already in effect there.
      validateLabels(spec, stored?.sites ? stored : undefined, [...httpLabels, ...siteRuleLabels]);
      checkEndpoint(view, serviceId, spec);
      // The service gets its first route. A rollback does not count: its spec has `sites` from an earlier check.
      const isFirst = stored?.sites === undefined && asked.sites === undefined;
      const fault = isFirst && traefikProtectionFault(spec.annotations?.labels, spec.task?.container?.labels);
      if (fault) throw rpcError("FailedPrecondition", fault);
      if (isFirst) checkProtectionKept([view], spec, stored);
      if (spec.sites.certificate !== stored?.sites?.certificate) checkCertificate(view, spec, nowMs);
      return spec;
    } catch (error) {
      // Unchanged labels from an earlier version just stay without effect: the code below returns the spec without
      // `sites`.
      if (!isInherited || !(error instanceof SwarmError)) throw error;
    }
  }
  checkEndpoint(view, serviceId, plain);
  return plain;
}

/** Gives the labels effect without any check. The labels from an earlier release may stay without effect. */
export function withAskedSites(view: View, asked: ServiceSpec, stored: ServiceSpec | undefined): ServiceSpec {
  const hasSites = httpRoutes.of(asked) !== undefined && !inheritsLabels(asked, stored);
  return { ...asked, sites: hasSites ? payloadNames(view, asked, stored) : undefined };
}

/** Refuses ports and sites that the service could not get. The spec must name its networks by id. */
export function checkEndpoint(view: View, serviceId: string, spec: ServiceSpec): void {
  checkPorts(view, serviceId, spec);
  checkInternalRange(view, serviceId, spec);
  const port = proxyPortOf(spec);
  const hasSites = siteClaimsOf(spec).length > 0;
  if (port === undefined && !hasSites) return;
  if (port !== undefined && hasSites) {
    const why = `needs port ${port} on every node for the proxy, so the service must not publish it`;
    throw rpcError("InvalidArgument", `the label ${httpRoutes.name} ${why}`);
  }
  if (port !== undefined) return checkNoSites(view, serviceId, port);
  checkWildcards(view, spec);
  checkProxyPortsFree(view, serviceId);
  checkRoutesFree(view, serviceId, spec);
  checkCertificate(view, spec);
  checkSitePayloads(view, spec);
}

/** With a value such as `false`, the node would keep getting the keys of all sites. */
export function checkProxyLabel(spec: NodeSpec, stored: NodeSpec | undefined): void {
  const value = spec.annotations?.labels[proxyNodeLabel];
  if (value === undefined || value === "off" || value === stored?.annotations?.labels[proxyNodeLabel]) return;
  throw rpcError("InvalidArgument", `the node label ${proxyNodeLabel} must be off or unset`);
}

/** The routes (claims) of the other services, also those that an automatic rollback would bring back. */
export function otherClaims(
  view: View,
  serviceId: string,
  among = view.table("service").all(),
): readonly ServiceClaim[] {
  return [...among].flatMap((service) =>
    service.id === serviceId ? [] : revisionsInForce(view, service).flatMap((n) => claimsOfRevision(view, service, n)),
  );
}

const overlapWarningsMax = 5;

/** Warns if a new route of the service takes or loses requests that no label asks for. `view` has the change. */
export function overlapWarnings(view: View, service: Service, before: ServiceSpec | undefined): readonly string[] {
  const had = new Set(before && siteClaimsOf(before).map(routeKey));
  const gained = siteClaimsOf(specOf(view, service)).filter((claim) => !had.has(routeKey(claim)));
  if (gained.length === 0) return [];
  const warnings = overlapsOf(
    sitesAround(
      view,
      gained.map(({ name }) => name),
    ),
  )
    .filter(
      ({ loser, part, isAsked }) =>
        !isAsked && gained.some((each) => each.name === part.name || routeKey(each) === routeKey(loser)),
    )
    .map(overlapText);
  return firstMessages(warnings, overlapWarningsMax, "overlapping routes");
}

/** Whether the skep.http labels are unchanged from a stored spec in which they had no effect. */
function inheritsLabels(asked: ServiceSpec, stored: ServiceSpec | undefined): boolean {
  if (stored === undefined || stored.sites !== undefined) return false;
  return httpLabels.every((label) => label.textIn(asked) === label.textIn(stored));
}

/** In Compose, `labels` is an easy slip for `deploy.labels`. The deploy would succeed without a site, or leave it open. */
function refuseContainerLabel(spec: ServiceSpec, stored: ServiceSpec | undefined): void {
  for (const label of [httpRoutes, httpPassword, httpAllow, httpAuth]) {
    const textIn = (each: ServiceSpec | undefined): string | undefined => each?.task?.container?.labels[label.name];
    if (textIn(spec) === undefined || textIn(spec) === textIn(stored) || label.textIn(spec) !== undefined) continue;
    throw rpcError(
      "InvalidArgument",
      `the label ${label.name} belongs on the service, not on the container: use --${label.flag}, or put it under deploy.labels`,
    );
  }
}

/** Finds the whole names of what the labels name. A Compose file names a secret or config without the stack's prefix. */
function payloadNames(view: View, spec: ServiceSpec, stored: ServiceSpec | undefined): CheckedSites {
  const stack = stackOf(spec);
  const whole = (label: SkepLabel<string>, kind: PayloadKind, before: string | undefined): string | undefined => {
    const name = label.of(spec);
    if (!name) return undefined;
    if (stored && before && label.textIn(stored) === name && stackOf(stored) === stack) return before;
    return stack !== undefined && versionsOf(view, kind, `${stack}_${name}`).length > 0 ? `${stack}_${name}` : name;
  };
  const password = whole(httpPassword, "secret", stored?.sites?.password);
  const page = whole(httpPage, "config", stored?.sites?.page);
  const certificate = whole(httpCertificate, "secret", stored?.sites?.certificate) ?? "";
  return { certificate, ...(password && { password }), ...(page && { page }) };
}

/** Refuses a secret or config that the proxies could not use. */
export function checkSitePayloads(view: View, spec: ServiceSpec): void {
  for (const { label, kind, field } of sitePayloads) {
    const name = spec.sites?.[field];
    const fault = name && sitePayloadOf(view, kind, name).fault;
    if (fault) throw rpcError("InvalidArgument", `the label ${label.name} cannot use ${kind} ${name}: ${fault}`);
  }
}

/** The services with their passwords or their page in this secret or config, also after an automatic rollback. */
export function sitePayloadUsers(view: View, { kind, name }: { readonly kind: PayloadKind; readonly name: string }) {
  return [...view.table("service").all()].flatMap((service) =>
    revisionsInForce(view, service)
      .map((number) => revisionOf(view, service.id, number).spec)
      .flatMap((spec) => [...new Set([spec, heldSpecOf(view, service, spec)])])
      .map((spec) => ({ service, spec }))
      .filter(({ spec }) => sitePayloads.some((each) => each.kind === kind && spec.sites?.[each.field] === name)),
  );
}

function checkCertificate(view: View, spec: ServiceSpec, nowMs?: number): void {
  const names = siteClaimsOf(spec).flatMap(({ name, isPlain }) => (isPlain ? [] : name));
  if (spec.sites?.certificate) checkOwnCertificate(view, spec.sites.certificate, [...new Set(names)], nowMs);
}

function proxyPortOf({ endpoint }: ServiceSpec): number | undefined {
  return endpoint?.ports.find(
    ({ protocol, publishedPort }) => protocol === PortProtocol.TCP && proxyPorts.includes(publishedPort),
  )?.publishedPort;
}

function checkNoSites(view: View, serviceId: string, port: number): void {
  const [claim] = otherClaims(view, serviceId);
  if (claim === undefined) return;
  throw rpcError(
    "InvalidArgument",
    `port '${port}' is already in use by the swarm's sites, such as ${claim.name} of service '${claim.service.name}': use the label ${httpRoutes.name} instead, or publish another port`,
  );
}

function checkProxyPortsFree(view: View, serviceId: string): void {
  for (const service of servicesThatHad(view, "port", proxyPorts.map(String))) {
    if (service.id === serviceId) continue;
    for (const number of revisionsInForce(view, service)) {
      const port = proxyPortOf(revisionOf(view, service.id, number).spec);
      if (port === undefined) continue;
      const remedy = number === service.revision ? "remove that service or its port first" : "wait for its update";
      throw rpcError(
        "FailedPrecondition",
        `the label ${httpRoutes.name} needs ports 80 and 443 on every node, but service '${service.name}' publishes ${port}: ${remedy}`,
      );
    }
  }
}

/** Refuses another stack's route. Two services of one stack may have the same route, so that a deploy can move it. */
function checkRoutesFree(view: View, serviceId: string, spec: ServiceSpec): void {
  const stack = stackOf(spec);
  const names = siteClaimsOf(spec).map(({ name }) => name);
  const claiming = servicesThatHad(view, "site", names);
  const conflicts = otherClaims(view, serviceId, claiming).filter(
    (other) => stack === undefined || other.stack !== stack,
  );
  for (const claim of siteClaimsOf(spec)) {
    const conflict = conflicts.find((other) => claimsCollide(claim, other));
    if (conflict === undefined) continue;
    const served = siteNamed(view, claim.name)?.claims ?? [];
    const isOwn = (each: ServiceClaim): boolean =>
      each.service.id === serviceId &&
      each.stack === stack &&
      each.path === claim.path &&
      each.redirectTo === claim.redirectTo;
    // The service already serves this very route, so another's claim to it does not block the update.
    if (served.some(isOwn)) continue;
    const until = served.some(({ service }) => service === conflict.service) ? "" : " until its update has finished";
    throw rpcError(
      "AlreadyExists",
      `the site ${routeKey(claim)} belongs to service '${conflict.service.name}'${until}: remove it there first, or use another name`,
    );
  }
}

/**
 * Refuses to publish an internal port, through which the proxies reach a service. Every port that was ever handed out
 * stays reserved, because a proxy may still send requests to one that was freed.
 */
function checkInternalRange(view: View, serviceId: string, spec: ServiceSpec): void {
  const used = Math.min(ingressOf(view)?.hiddenPortsGiven ?? 0, internalPortCount);
  const own = view.table("service").get(serviceId)?.endpoint?.ports ?? [];
  for (const { protocol, publishMode, publishedPort: port } of spec.endpoint?.ports ?? []) {
    if (protocol !== PortProtocol.TCP || publishMode !== PublishMode.INGRESS) continue;
    if (port < firstInternalPort || port >= firstInternalPort + used) continue;
    if (own.some((each) => each.publishedPort === port && each.protocol === protocol)) continue;
    const range = `${firstInternalPort} to ${firstInternalPort + internalPortCount - 1}`;
    throw rpcError("InvalidArgument", `port '${port}' is reserved for the swarm's sites: use a port outside ${range}`);
  }
}

/** The current revision, and the one before it while a failure could roll the service back. */
function revisionsInForce(view: View, service: Service): readonly number[] {
  const { revision, previousRevision } = service;
  return previousRevision !== undefined && mayRollBack(view, service) ? [revision, previousRevision] : [revision];
}

function mayRollBack(view: View, service: Service): boolean {
  const state = service.updateStatus?.state;
  if (state !== undefined) return state === UpdateState.UPDATING || state === UpdateState.PAUSED;
  // The orchestrator may not have begun the update yet.
  const spec = specOf(view, service);
  for (const task of view.table("task").by("service", service.id)) {
    if (task.revision === service.revision || !isWanted(task)) continue;
    const old = taskSpecOf(view, task);
    if (replacesAllTasks(old, spec)) return true;
    if (task.revision === service.previousRevision && !deepEqual(old.task?.placement, spec.task?.placement))
      return true;
  }
  return false;
}
