// Chooses what the rebalancer does next: one step, the requests that are over, and the services that wait for a node.
// It reads the store in steps and writes nothing.

import { humanDuration } from "../../base/index.ts";
import type { Service } from "../../gen/skep/v1/objects.ts";
import { isRebalancedAutomatically, nodeName } from "../../model/index.ts";
import type { NodeInfo, RebalanceStep, Subject } from "../../scheduler/index.ts";
import { specOf, type View } from "../../store/index.ts";
import type { Steadiness } from "./steadiness.ts";
import { blockerOf, followsData, steadyMsOf } from "./subjects.ts";
import { allSteps, nextStep, type Survey, subjectOf, survey } from "./survey.ts";
import { failedNodesOf } from "./write.ts";

/** The most steps that are worked out to say which services wait for a node. */
const forecastMax = 200;

export interface Facts {
  readonly view: View;
  readonly wallMs: number;
  /** Monotonic, like the times in `steadiness`. */
  readonly nowMs: number;
  readonly steadiness: Steadiness;
  /** The services with a step under way. A step moves one task to another node. */
  readonly busy: ReadonlySet<string>;
  /** How much longer the service must be left alone, after a change of its tasks or a failed step. */
  readonly restMs: (service: Service) => number;
}

export interface Choice {
  /** `revision`: the service's revision for which the step was chosen. */
  readonly begin?: { readonly step: RebalanceStep; readonly revision: number } | undefined;
  readonly endedRequests?: readonly string[];
  /** Why a service waits. Absent: that was not worked out. */
  readonly waits?: ReadonlyMap<string, string>;
  /** When time alone may change the choice. */
  readonly againInMs?: number;
}

/**
 * Returns the next choice, and yields only to let other work run. Users' requests come first, and do not wait for a
 * node to become stable.
 */
export function* choose(facts: Facts, ids: readonly string[]): Generator<void, Choice> {
  const services = ids.toSorted().flatMap((id) => facts.view.table("service").get(id) ?? []);
  const requested = services.filter(({ rebalance }) => rebalance?.isRequested);
  return yield* requested.length > 0 ? chooseRequested(facts, requested) : chooseAutomatic(facts, services);
}

function* chooseRequested(facts: Facts, requested: readonly Service[]): Generator<void, Choice> {
  const found = yield* survey(facts.view, facts.wallMs);
  const free = yield* subjectsOf(facts, found, requested);
  const begin = yield* beginning(facts, found, free, true);
  const isOver = begin === undefined && !requested.some(({ id }) => facts.busy.has(id));
  // A request ends if its service is blocked, and all end once no step is under way or can begin.
  const going = new Set(isOver ? [] : free.map(({ service }) => service.id));
  return { begin, endedRequests: requested.map(({ id }) => id).filter((id) => !going.has(id)) };
}

function* chooseAutomatic(facts: Facts, services: readonly Service[]): Generator<void, Choice> {
  const { view, steadiness, nowMs } = facts;
  const found = yield* survey(view, facts.wallMs);
  const all = (yield* subjectsOf(facts, found, services)).flatMap((each) => {
    // Without automatic rebalancing, a task moves only to get into the zone of its stack's data.
    if (each.isAutomatic) return each;
    return each.followsData ? { ...each, subject: { ...each.subject, isOnlyForZone: true } } : [];
  });
  const rested = all.filter(({ service }) => facts.busy.has(service.id) || facts.restMs(service) === 0);
  const remainingMs = (info: NodeInfo, steadyMs: number): number => steadiness.remainingMs(info.id, steadyMs, nowMs);
  // A node is a target only once it has been stable for the service's `steadyMs`.
  const steady = rested.map((each) => {
    const isTarget = (info: NodeInfo): boolean => remainingMs(info, each.steadyMs) === 0 && each.subject.isTarget(info);
    return { ...each, subject: { ...each.subject, isTarget } };
  });
  // Updates distort the nodes' task counts, so the load is evened out only while there are none.
  const begin = yield* beginning(facts, found, steady, !found.hasUpdates);
  if (begin !== undefined || facts.busy.size > 0) return { begin };
  const ready = [...found.nodes.all()].filter(({ isReady }) => isReady);
  const nodeWaits = [...new Set(all.map(({ steadyMs }) => steadyMs))]
    .flatMap((steadyMs) => ready.map((info) => remainingMs(info, steadyMs)))
    .filter((ms) => ms > 0);
  const rests = all.map(({ service }) => facts.restMs(service)).filter((ms) => ms > 0);
  const againInMs = [...nodeWaits, ...rests].reduce((a, b) => Math.min(a, b), Number.POSITIVE_INFINITY);
  return { waits: nodeWaits.length === 0 ? new Map() : yield* waitsForNodes(facts, found, all), againInMs };
}

function* waitsForNodes(
  { steadiness, nowMs }: Facts,
  found: Survey,
  all: readonly Candidate[],
): Generator<void, ReadonlyMap<string, string>> {
  const candidates = new Map(all.map((each) => [each.subject, each]));
  const waits = new Map<string, string>();
  for (const { subject, to } of yield* allSteps(found, [...candidates.keys()], forecastMax)) {
    const { serviceId } = subject.group;
    const steadyMs = candidates.get(subject)?.steadyMs ?? 0;
    if (waits.has(serviceId) || steadiness.remainingMs(to.id, steadyMs, nowMs) === 0) continue;
    const waitMs = steadiness.waitMs(to.id, steadyMs);
    const why = waitMs > steadyMs ? ", because it went down several times" : "";
    waits.set(
      serviceId,
      `A task moves to ${nodeName(to.node)} once that node has been stable for ${humanDuration(waitMs).toLowerCase()}${why}.`,
    );
  }
  return waits;
}

interface Candidate {
  readonly service: Service;
  readonly subject: Subject;
  readonly isAutomatic: boolean;
  readonly followsData: boolean;
  readonly steadyMs: number;
}

/** The services that no blocker keeps back, as they are now. */
function* subjectsOf({ view, busy }: Facts, found: Survey, services: readonly Service[]): Generator<void, Candidate[]> {
  const candidates: Candidate[] = [];
  for (const { id } of services) {
    yield;
    const service = view.table("service").get(id);
    if (service === undefined || (!busy.has(id) && blockerOf(view, service))) continue;
    const spec = specOf(view, service);
    const failed = failedNodesOf(service);
    const subject = subjectOf(view, found, service, (info) => !failed.includes(info.id));
    const isAutomatic = isRebalancedAutomatically(spec, view.cluster);
    candidates.push({
      service,
      subject,
      isAutomatic,
      followsData: followsData(view, spec),
      steadyMs: steadyMsOf(spec),
    });
  }
  return candidates;
}

function* beginning(
  { busy }: Facts,
  found: Survey,
  candidates: readonly Candidate[],
  evensLoad: boolean,
): Generator<void, Choice["begin"]> {
  // The scheduler still counts the old task of a step, so a rule could refuse a node that the survey shows as free.
  const hasRules = candidates.some(({ service, subject }) => busy.has(service.id) && subject.group.needs.affinity);
  const mayBegin = ({ group }: Subject): boolean => !busy.has(group.serviceId) && !(hasRules && group.needs.affinity);
  const subjects = candidates.map(({ subject }) => subject);
  const step = yield* nextStep(found, subjects, { mayBegin, evensLoad });
  const chosen = candidates.find(({ subject }) => subject === step?.subject);
  return step && chosen && { step, revision: chosen.service.revision };
}
