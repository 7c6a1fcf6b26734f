// Tells what a create or an update would do, by trying it on a draft. The control API checks the request and writes it
// there, the orchestrator handles the service, and the scheduler says where its tasks would go. The draft is thrown
// away.

import type { Planned } from "../../../docker/index.ts";
import type { Service } from "../../../gen/skep/v1/objects.ts";
import type { ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import { findingText, httpRoutes, isJob, isWanted, jobRestartWarning, specWarnings } from "../../../model/index.ts";
import { buildNodeSetInSteps, type NodeSet } from "../../../scheduler/index.ts";
import {
  addressConflictWarnings,
  allSpecsOf,
  heldSpecOf,
  pinned,
  specOf,
  type Transaction,
  type View,
} from "../../../store/index.ts";
import {
  type Control,
  checkProtectionKept,
  firewallWarnings,
  lostProtectionWarning,
  overlapWarnings,
  plannedRouteWarnings,
  realNetworkWarnings,
  type ServiceRequest,
  unnamedLosses,
  zoneScalingWarnings,
} from "../../control/index.ts";
import { dryRun } from "../../orchestrator/index.ts";
import { type MoveFacts, noFacts } from "../../volumes/mover/index.ts";
import { adminSocketWarnings } from "../access.ts";
import { diskPressureWarnings, diskWaitWarnings } from "../disk-waits.ts";
import { modeName } from "../names.ts";
import { plannedNotes } from "../notes.ts";
import { type ServiceChange } from "../trial.ts";
import { anonymousPlanWarnings } from "../volumes/anonymous.ts";
import { noPlacements, planPlacements } from "./placing.ts";
import { rolloutOf } from "./rollout.ts";
import { diffTasks } from "./tasks-between.ts";

/** Resolves once other work had its turn. */
export type Turn = () => Promise<void>;

/**
 * Refuses what the change itself would refuse. With many tasks it works in turns, so that other work need not wait.
 */
export async function plan(
  control: Control,
  request: ServiceRequest,
  nowMs: number,
  turn: Turn,
  facts = noFacts,
): Promise<Planned> {
  using before = pinned(control.view);
  const { draft, id } = control.services.dryRun(request, (draft, id) => ({ draft, id }), before);
  const nodes = request.skipsPlacement ? undefined : await inTurns(buildNodeSetInSteps(before, nowMs), turn);
  const change = await inTurns(draftChange(before, draft, id, nowMs), turn);
  return await inTurns(planChange(request, { before, nodes, nowMs, facts }, draft, change), turn);
}

export async function inTurns<T>(steps: Generator<void, T>, turn: Turn): Promise<T> {
  for (;;) {
    const { done, value } = steps.next();
    if (done) return value;
    await turn();
  }
}

export interface PlanInputs {
  readonly before: View;
  /** Undefined: no task is placed. */
  readonly nodes: NodeSet | undefined;
  readonly nowMs: number;
  readonly facts: MoveFacts;
  /** A task without a node gets only its reason, and not the checks of each node. */
  readonly isBrief?: boolean;
}

/** Lets the orchestrator handle a service that the control API has written to the draft. */
export function* draftChange(
  before: View,
  draft: Transaction,
  id: string,
  nowMs: number,
  groups?: View,
): Generator<void, ServiceChange> {
  const service = serviceIn(draft, id);
  const spec = specOf(draft, service);
  yield* simulateReconcile(draft, service, spec, { nowMs, groups });
  const diff = diffTasks(before, draft, service);
  yield;
  return { service, spec, diff };
}

/** Afterwards `nodes` have the new tasks in place of the old tasks. */
export function* planChange(
  request: ServiceRequest,
  { before, nodes, nowMs, facts, isBrief }: PlanInputs,
  draft: Transaction,
  { service, spec, diff }: ServiceChange,
): Generator<void, Planned> {
  const previous = before.table("service").get(service.id);
  const rollout = diff.replaced.length === 0 ? undefined : rolloutOf(draft, { service, spec, diff }, nodes);
  const places = nodes
    ? yield* planPlacements(draft, { service, spec, diff }, { nodes, nowMs, facts, isBrief })
    : noPlacements;
  const isUpdate = previous !== undefined && !request.options.rollback;
  // The files in anonymous volumes that the update would lose.
  const Losses = isUpdate ? unnamedLosses(before, specOf(before, previous), spec).map(findingText) : [];
  const Notes = plannedNotes(draft, service, nowMs);
  // The specs as clients see them, with the labels of the access rules that are in force.
  const from = previous && heldSpecOf(before, previous);
  const to = heldSpecOf(draft, service, spec);
  const { annotations } = to;
  const final =
    annotations && request.finalLabels ? { ...to, annotations: { ...annotations, labels: request.finalLabels } } : to;
  // Refuse a first route that loses a restriction which it had behind Traefik. That is checked here because the control
  // API has not seen the final labels, and a later change of the same deploy may have a Traefik router for this
  // service.
  const getsSites =
    spec.sites !== undefined || final.annotations?.labels[httpRoutes.name] !== annotations?.labels[httpRoutes.name];
  if (getsSites && !request.options.rollback) checkProtectionKept([before, draft], final, from);
  const unprotected = lostProtectionWarning([before, draft], final, from);
  return {
    before: from,
    after: to,
    plan: {
      Action: previous === undefined ? "create" : request.options.rollback ? "rollback" : "update",
      Name: service.name,
      Mode: modeName(spec),
      Tasks: diff.counts,
      ...(rollout === undefined ? {} : { Rollout: rollout }),
      ...places,
      ...(Notes.length > 0 && { Notes }),
      ...(Losses.length > 0 && { Losses }),
      Warnings: [
        ...Losses,
        ...warningsOf(previous, service, spec),
        ...specWarnings(spec, {
          before: previous && specOf(before, previous),
          hasHome: (id) => !!before.table("volume").get(id)?.home,
          specs: () => allSpecsOf(draft),
          mayOverlap: request.options.data?.mayOverlap,
        }),
        ...adminSocketWarnings(spec),
        ...addressConflictWarnings(draft, service.id, spec),
        ...plannedRouteWarnings(draft, service, from),
        ...overlapWarnings(draft, service, from),
        ...realNetworkWarnings(draft, spec, from),
        ...firewallWarnings(draft, spec, from),
        ...zoneScalingWarnings(draft, service, from),
        ...anonymousPlanWarnings(before, draft, service),
        ...diskWaitWarnings(before, service, draft),
        ...diskPressureWarnings(before, service),
        ...places.Warnings,
        ...(unprotected ? [unprotected] : []),
      ],
    },
  };
}

/**
 * The orchestrator's next steps. For a job that is executed again they include those after the old tasks have stopped.
 */
function* simulateReconcile(
  draft: Transaction,
  { id }: Service,
  spec: ServiceSpec,
  given: { readonly nowMs: number; readonly groups: View | undefined },
): Generator<void, void> {
  let made = 0;
  const inputs = { ...given, newId: () => `planned-${id}-${(made += 1)}` };
  yield* dryRun(draft, id, inputs);
  if (!isJob(spec)) return;
  for (const task of [...draft.table("task").by("service", id)]) if (!isWanted(task)) draft.delete("task", task.id);
  yield* dryRun(draft, id, inputs);
}

function serviceIn(view: View, id: string): Service {
  const service = view.table("service").get(id);
  if (service === undefined) throw new Error(`service ${id} is in its own draft`);
  return service;
}

function warningsOf(previous: Service | undefined, { schedule }: Service, spec: ServiceSpec): readonly string[] {
  return previous !== undefined && isJob(spec) && schedule === undefined ? [jobRestartWarning] : [];
}
