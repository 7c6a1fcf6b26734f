// Evaluates each route from its tasks, its certificate, the nodes' proxies and the answers that they counted.
//
// Each check of a route gives an assessment, or none if it finds no fault. The route gets the most urgent state among
// them: stopped, failed, pending, degraded. Among equals the earlier check wins, so `#route` lists causes
// before their effects. A route without an assessment is ready, or stopped if it shows the maintenance page.
//
// For example, a new site's certificate is pending, and its only task has crashed. The route is `failed` because of its
// tasks. Once a task runs, it is `pending` because of its certificate, and then `ready`.
//
// A redirect has no tasks to check. It takes the state of the service's first route, which is its target.

import { listSome, plural } from "../../../base/index.ts";
import { type SiteFault, type SiteRoute, stallLimitMs } from "../../../docker/index.ts";
import { type Node, NodeState, type Service, type Task, TaskState } from "../../../gen/skep/v1/objects.ts";
import {
  type AbsentProxy,
  type CertificateState,
  hasLostPath,
  httpRedirectPaths,
  isActive,
  isStaged,
  isStopped,
  isWanted,
  nodeName,
  type ProxyFacts,
  type ProxyState,
  parseSignIn,
  replicasOf,
  routeFor,
  routeKey,
  routeUrl,
  siteClaimsOf,
  stackOf,
  stateOf,
  statusAtMs,
} from "../../../model/index.ts";
import {
  certificateStateOf,
  issuedNameOf,
  type Overlap,
  overlapsOf,
  type ServiceClaim,
  type Site,
  sitesOf,
  specOf,
  taskSpecOf,
  type View,
} from "../../../store/index.ts";
import { isTaskRunning } from "../../control/index.ts";
import { timeText } from "../names.ts";
import { closedRouteOf } from "./notes.ts";
import { ProtectionEvaluator } from "./protection.ts";

/** Consecutive failed requests before a site is marked as failed. */
const failedInARowMax = 3;
/** Failed requests in 20 s after which a site is degraded, if they are at least half of all. */
const recentErrorsMax = 10;
const recentMs = 20_000;
/** For this long after the start of a task, a report may still have the requests of the task that it replaced. */
const handOverMs = 4_000;
/** For this long after the start of a service's first task, a node may not know the task yet. */
const spreadMs = 10_000;
const exceptionsMax = 10;

interface Assessment {
  readonly State: SiteRoute["State"];
  readonly Fault?: SiteFault;
}

/** The sites of one state of the swarm. Make a new evaluator for each state. */
export class SiteEvaluator {
  readonly #view: View;
  readonly #proxies: ProxyFacts | undefined;
  readonly #nowMs: number;
  #sites: ReadonlyMap<string, Site> | undefined;
  #protection: ProtectionEvaluator | undefined;
  #overlaps: ReadonlyMap<ServiceClaim, readonly Overlap[]> | undefined;
  #nodes: readonly Node[] | undefined;
  #absent: readonly AbsentProxy[] | undefined;

  /** Without `proxies` no route is ready, because only the leader hears from the nodes. */
  constructor(view: View, proxies: ProxyFacts | undefined, nowMs: number) {
    this.#view = view;
    this.#proxies = proxies;
    this.#nowMs = nowMs;
  }

  /** In the order of the service's labels. */
  routesOf(service: Service): readonly SiteRoute[] {
    const routes: SiteRoute[] = [];
    for (const asked of siteClaimsOf(specOf(this.#view, service))) {
      const site = this.#allSites.get(asked.name);
      const isAsked = (each: ServiceClaim): boolean => each.service.id === service.id && each.path === asked.path;
      // A claim is one service's route on a site. It is shadowed if another service has the same route and gets its
      // requests.
      const claim = site?.claims.find(isAsked) ?? site?.shadowed.find(isAsked);
      if (site && claim) routes.push(this.#route(site, claim, routes[0]));
    }
    return routes;
  }

  get protection(): ProtectionEvaluator {
    return (this.#protection ??= new ProtectionEvaluator(this.#view, this.#allSites.values()));
  }

  get #allSites(): ReadonlyMap<string, Site> {
    return (this.#sites ??= new Map(sitesOf(this.#view).map((site) => [site.name, site])));
  }

  #route(site: Site, claim: ServiceClaim, first: SiteRoute | undefined): SiteRoute {
    const { name, path, service, port, redirectTo, isPlain } = claim;
    this.#nodes ??= this.#proxies?.proxyNodes();
    this.#absent ??= this.#proxies?.absentNodes() ?? [];
    const states = this.#nodes && this.#proxies?.statesOf(name, this.#nodes, path);
    const certificate = isPlain ? undefined : certificateStateOf(this.#view, site, this.#nowMs);
    const PathRedirects = (httpRedirectPaths.of(specOf(this.#view, service)) ?? [])
      .filter(({ from }) => routeFor(site.claims, from) === claim)
      .map(({ from, to }) => ({ From: from, To: to }));
    this.#overlaps ??= Map.groupBy(overlapsOf([...this.#allSites.values()]), ({ loser }) => loser);
    const overlaps = this.#overlaps.get(claim) ?? [];
    // The parts of this route whose requests go elsewhere, with those that no label asks for first.
    const Exceptions = overlaps
      .toSorted((a, b) => Number(a.isAsked) - Number(b.isAsked))
      .slice(0, exceptionsMax)
      .map(({ part, winner }) => ({
        URL: routeUrl({ ...part, isPlain: (winner ?? claim).isPlain }),
        ...(winner && { ServiceName: winner.service.name }),
      }));
    const isRedirect = redirectTo !== undefined;
    const guards = isRedirect ? {} : this.protection.guardsOf(service, claim);
    const closure = this.protection.closureOf(service, claim);
    const assessments = [
      conflictOf(site, claim),
      closure && fault("failed", "closed", closure.reason, closure.remedy),
      certificate && certificateAssessment(certificate),
      states?.length === 0 ? noProxyAssessment(this.#absent) : proxyAssessment(states),
      ...(isRedirect ? [targetAssessment(first)] : this.#serviceAssessments(service, states ?? [])),
      isRedirect ? undefined : this.#signInAssessment(claim),
      absenceAssessment(this.#absent, Object.keys(guards).length > 0),
    ].filter((each) => each !== undefined);
    const worst = byUrgency.flatMap((state) => assessments.filter(({ State }) => State === state))[0];
    // A proxy has a `reach` only while it does not reach the tasks. That is not its fault if there are no tasks.
    const excusesReach = worst?.Fault?.Kind === "tasks";
    const isServing = ({ state, reach }: ProxyState): boolean =>
      state === "serving" && (excusesReach || reach === undefined);
    const recent = isRedirect ? undefined : this.#proxies?.requests.recentOf(service.id);
    const withoutFault: Assessment = guards.Guards?.includes("maintenance")
      ? maintenanceAssessment(name)
      : { State: "ready" };
    return {
      Name: name,
      Path: path,
      URL: routeUrl(claim),
      ServiceID: service.id,
      ServiceName: service.name,
      Port: port,
      ...(claim.speaksTls && !isRedirect && { TLS: true }),
      ...(!isRedirect && PathRedirects.length > 0 && { PathRedirects }),
      ...(Exceptions.length > 0 && { Exceptions }),
      ...(overlaps.length > exceptionsMax && { ExceptionsLeftOut: overlaps.length - exceptionsMax }),
      ...(isRedirect && { RedirectTo: redirectTo }),
      ...(worst ?? withoutFault),
      ...guards,
      ...(certificate && { Certificate: this.#certificateOf(site, certificate) }),
      Nodes: { Serving: states?.filter(isServing).length ?? 0, Wanted: (states?.length ?? 0) + this.#absent.length },
      ...(recent && {
        Requests: { PerSecond: recent.perSecond, ErrorShare: recent.errors / Math.max(1, recent.requests) },
      }),
    };
  }

  #certificateOf({ name, secret }: Site, { status, notAfterMs }: CertificateState) {
    const issuedName = issuedNameOf(this.#view, name);
    const isWildcard = secret === undefined && issuedName !== name;
    return {
      Status: status,
      ...(notAfterMs !== undefined && { NotAfter: timeText(notAfterMs) }),
      ...(secret !== undefined && { Secret: secret }),
      ...(isWildcard && { Wildcard: issuedName }),
    };
  }

  #serviceAssessments(service: Service, states: readonly ProxyState[]): readonly (Assessment | undefined)[] {
    const view = this.#view;
    const { id, name } = service;
    if (isStopped(service))
      return [fault("stopped", "tasks", `${name} is stopped`, `'skep stack start ${stackOf(specOf(view, service))}'`)];
    if (replicasOf(specOf(view, service)) === 0)
      return [fault("stopped", "tasks", `${name} has 0 replicas`, `'skep service scale ${name}=1'`)];
    const serving = [...view.table("task").by("service", id)].filter(
      (task) => isWanted(task) && isTaskRunning(view, task) && taskSpecOf(view, task).sites !== undefined,
    );
    if (serving.length === 0 && this.#isStarting(service))
      return [fault("pending", "tasks", `a task of ${name} is starting`, `'skep service explain ${name}'`)];
    if (serving.length === 0)
      return [fault("failed", "tasks", `no task of ${name} serves it`, `'skep service explain ${name}'`)];
    const isNew = serving.every((task) => this.#nowMs - statusAtMs(task) < spreadMs);
    const homes = [...new Set(serving.map(({ nodeId }) => nodeId))].flatMap((id) => view.table("node").get(id) ?? []);
    return [reachAssessment(name, states, homes, isNew), this.#answerAssessment(service, serving)];
  }

  /** A route admits nobody while its sign-in service has no task. */
  #signInAssessment(claim: ServiceClaim): Assessment | undefined {
    const address = parseSignIn(this.protection.signInOf(claim.service, claim) ?? "");
    const signIn = address && routeFor(this.#allSites.get(address.name)?.claims ?? [], address.path);
    const assessments = signIn ? this.#serviceAssessments(signIn.service, []) : [];
    // Only the lack of tasks counts here. The sign-in service's own route reports its other faults.
    const { State, Fault } = assessments.find((each) => each !== undefined) ?? {};
    if (Fault?.Kind !== "tasks") return undefined;
    const reason = `its sign-in service ${signIn?.service.name} is not running`;
    return fault(State === "pending" ? State : "failed", "sign-in", reason, Fault.Remedy);
  }

  /** Whether a task is on its first try, and nothing holds it up. */
  #isStarting(service: Service): boolean {
    // The task waits for something, follows a failed one, or is unhealthy or cannot be probed.
    const isHeldUp = ({ wait, restart, status }: Task) => wait || restart?.backoffMs || status?.container?.health;
    const isOnItsWay = (task: Task): boolean => {
      if (!isActive(task) || stateOf(task) >= TaskState.RUNNING || isHeldUp(task)) return false;
      const isNodeDown = this.#view.table("node").get(task.nodeId)?.status?.state === NodeState.DOWN;
      return !isNodeDown && this.#nowMs - statusAtMs(task) < stallLimitMs;
    };
    if (isStaged(service) || closedRouteOf(this.#view, service, this.#nowMs)?.isOverdue) return false;
    return [...this.#view.table("task").by("service", service.id)].some(isOnItsWay);
  }

  /** Assesses the responses that the proxies have counted, which show a task that runs but does not work. */
  #answerAssessment({ id, name }: Service, serving: readonly Task[]): Assessment | undefined {
    const requests = this.#proxies?.requests;
    // Errors from before the newest task say nothing about the tasks that run now.
    const newestMs = serving.reduce((most, task) => Math.max(most, statusAtMs(task)), 0);
    const inARow = requests?.failedInARow(id, newestMs + handOverMs / 2) ?? 0;
    const remedy = `'skep service logs ${name}', and check that the route's port speaks plain HTTP, or TLS with /tls`;
    if (inARow >= failedInARowMax)
      return fault("failed", "answers", `the last requests to ${name} all got a 5xx or no response`, remedy);
    const withinMs = Math.min(recentMs, this.#nowMs - newestMs - handOverMs);
    const { errors = 0, requests: all = 0 } = requests?.recentOf(id, withinMs, newestMs) ?? {};
    const haveAllFailed = errors > 0 && errors >= all;
    const haveManyFailed = errors >= recentErrorsMax && 2 * errors >= all;
    if (!haveAllFailed && !haveManyFailed) return undefined;
    return fault("degraded", "errors", `most requests to ${name} get a 5xx or no response`, remedy);
  }
}

/** A wait comes before a degraded state, so that a deploy does not end before it. */
const byUrgency: readonly SiteRoute["State"][] = ["stopped", "failed", "pending", "degraded"];

function fault(State: SiteRoute["State"], Kind: SiteFault["Kind"], Reason: string, Remedy?: string): Assessment {
  return { State, Fault: { Kind, Reason, ...(Remedy !== undefined && { Remedy }) } };
}

/** It counts only for a route without a fault, so a deploy behind the page is still evaluated. */
function maintenanceAssessment(name: string): Assessment {
  return fault("stopped", "maintenance", "it shows the maintenance page", `'skep site maintenance off ${name}'`);
}

/** Undefined: the route belongs to this service. Otherwise another service's claim shadows it. */
function conflictOf({ claims }: Site, claim: ServiceClaim): Assessment | undefined {
  if (claims.includes(claim)) return undefined;
  const conflict = (claims.find(({ path }) => path === claim.path) ?? claims[0])?.service.name;
  const remedy = `remove ${routeKey(claim)} from the labels of ${conflict} or of ${claim.service.name}`;
  return fault("failed", "conflict", `the service ${conflict} has the same route, and gets its requests`, remedy);
}

function certificateAssessment({ status, failure, isRetried, delay }: CertificateState): Assessment | undefined {
  const isBeingRenewed = status === "expired" && isRetried;
  if (status === "pending" || isBeingRenewed)
    return fault("pending", "wait", `waiting for its certificate${delay ? `: ${delay.reason}` : ""}`, delay?.remedy);
  if (status !== "failed" && status !== "expired") return undefined;
  const state = status === "failed" ? "it has no certificate" : "its certificate has expired";
  const remedy = failure?.remedy ?? "'skep system status'";
  return fault("failed", "certificate", failure ? `${state}: ${failure.reason}` : state, remedy);
}

/** No proxy reports. That of a suspended node, such as one whose daemon restarts, usually still serves. */
function noProxyAssessment(absent: readonly AbsentProxy[]): Assessment {
  const silent = absent.filter(({ cause }) => cause === "silent");
  const suspended = silent.filter(({ node: { status } }) => status?.suspended && !status.isShuttingDown);
  if (suspended.length > 0) return fault("pending", "wait", `waiting for the proxy on ${namesOf(suspended)}`);
  if (silent.length > 0) {
    const names = namesOf(silent);
    const reason =
      silent.length === 1 ? `its only proxy, on ${names}, is down` : `all its proxies, on ${names}, are down`;
    return fault("failed", "no-proxy", reason, "'skep node ls'");
  }
  const remedy =
    "'skep system status' shows why a node has no overlay networks; also look for the node label skep.http=off";
  return fault("failed", "no-proxy", "no node can run the proxy", remedy);
}

function proxyAssessment(states: readonly ProxyState[] | undefined): Assessment | undefined {
  if (states === undefined) return fault("pending", "wait", "only the leader knows the status of the proxies");
  const waiting = states.filter(({ state }) => state === "waiting" || state === "stale");
  if (waiting.length > 0) return fault("pending", "wait", `waiting for the proxy on ${namesOf(waiting)}`);
  const failed = states.filter(({ state }) => state === "failed");
  if (failed[0] === undefined) return undefined;
  const reason = `the proxy is failing on ${plural(failed.length, "node")} (${namesOf(failed)}): ${failed[0].fault}`;
  const state = failed.length === states.length ? "failed" : "degraded";
  return fault(state, "proxy", reason, proxyOffRemedy(failed[0].node));
}

/** `homes`: the nodes of the present tasks. A proxy's own status may still be about earlier tasks. */
function reachAssessment(
  service: string,
  states: readonly ProxyState[],
  homes: readonly Node[],
  isNew: boolean,
): Assessment | undefined {
  const hasNoPath = ({ node }: ProxyState): boolean => homes.every((home) => hasLostPath(node, home));
  const cannotConnect = ({ reach }: ProxyState): boolean => reach === "unreachable" && !isNew;
  const cut = states.filter((state) => cannotConnect(state) || hasNoPath(state));
  if (cut[0] !== undefined) {
    const reason = `the proxy on ${namesOf(cut)} cannot connect to the tasks of ${service}`;
    const remedy = `'skep doctor' on ${nodeName(cut[0].node)}, and 'skep service logs ${service}'`;
    return fault(cut.length === states.length ? "failed" : "degraded", "unreachable", reason, remedy);
  }
  const waiting = states.filter(({ reach }) => reach !== undefined);
  if (waiting.length === 0) return undefined;
  return fault("pending", "wait", `waiting for the proxy on ${namesOf(waiting)} to reach ${service}`);
}

/** Nodes that should run the proxy, but are silent or cannot run it. Clients may still be sent to them. */
function absenceAssessment(absent: readonly AbsentProxy[], isGuarded: boolean): Assessment | undefined {
  const silent = absent.filter(({ cause }) => cause === "silent");
  const unable = absent.filter(({ cause }) => cause === "unable");
  const node = (silent[0] ?? unable[0])?.node;
  if (node === undefined) return undefined;
  const outdated = isGuarded ? "the site without its latest access rules" : "old routes or none";
  const reasons = [
    silent.length > 0 && `${namesOf(silent)} did not confirm the configuration, and may serve ${outdated}`,
    unable.length > 0 && `${namesOf(unable)} cannot run the proxy, which needs overlay networks`,
  ];
  const remedy = `'skep node ls' shows what is wrong with ${nodeName(node)}; ${proxyOffRemedy(node)}`;
  return fault("degraded", "unconfirmed", reasons.filter(Boolean).join("; "), remedy);
}

function namesOf(some: readonly { readonly node: Node }[]): string {
  return listSome(some.map(({ node }) => nodeName(node)).sort(), 3);
}

export function proxyOffRemedy(node: Node): string {
  return `if no site's domain name resolves to ${nodeName(node)}: 'skep node update --label-add skep.http=off ${nodeName(node)}'`;
}

function targetAssessment(target: SiteRoute | undefined): Assessment | undefined {
  if (target === undefined || target.State === "ready" || target.Fault?.Kind === "unconfirmed") return undefined;
  return fault(target.State, "target", `it redirects to ${target.URL}, which is not ready`, target.Fault?.Remedy);
}
