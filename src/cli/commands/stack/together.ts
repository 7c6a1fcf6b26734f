// Has the leader plan all changes of a deploy together, so that each plan counts the room that the others take or free.

import {
  modelOf,
  type Plan,
  type PlanRequest,
  type Service,
  type StackPlan,
  type StackPlanRequest,
  toJson,
} from "../../../docker/index.js";
import { declaredRulesOf } from "../../../model/index.js";
import type { Client } from "../../client.js";
import { DaemonError, hasCode, ignoreCliError } from "../../errors.js";
import type { ServiceChange } from "./service-change.js";
import { withSiteNotesOf } from "./site-trial.js";
import { wholeSpecPrefix } from "./specs.js";

/** `changes` have the plans of each service alone. They stay if the leader cannot plan this stack as a whole. */
export async function planTogether(
  changes: readonly ServiceChange[],
  pruned: readonly Service[],
  Rotate: readonly string[],
  client: Client,
): Promise<{ readonly services: readonly ServiceChange[]; readonly dropped?: readonly string[] }> {
  const sent = changes.filter(({ action }) => action !== "keep");
  if (sent.length === 0) return { services: changes };
  const replaced = sent.flatMap(({ action, present }) => (action === "replace" && present ? present : []));
  const body: StackPlanRequest = {
    ...(Rotate.length > 0 && { Rotate }),
    Remove: [...pruned, ...replaced].map(({ ID }) => ID),
    Services: sent.map((change) => ({ ...change.request, After: awaitedServices(change) })),
  };
  try {
    const { Plans, Dropped = [] } = await requestPlans(body, client);
    const services = changes.map((change) => {
      const plan = Plans[sent.indexOf(change)];
      return plan
        ? { ...change, plan: { ...withSiteNotesOf(change.plan, plan), Changes: change.plan.Changes } }
        : change;
    });
    return { services, dropped: Dropped };
  } catch (error) {
    // Docker's own swarm (SKEP_ALLOW_ENGINE) lacks the route, and a large stack does not fit one request.
    if (!hasCode(error, "unknown-route") && !(error instanceof DaemonError && error.status === 413)) throw error;
    return { services: changes.map((change) => ({ ...change, mayFitLater: mayFitLater(change, changes, pruned) })) };
  }
}

/** Returns the plan for exactly this request, if it is known. */
export type KnownPlans = (request: object) => Plan | undefined;

/**
 * Finds the updates that change nothing, in one round trip. The others need a plan of their own. So do all updates after
 * an error, because only such a plan tells which service has caused it.
 */
export async function planUnchanged(Services: readonly PlanRequest[], client: Client): Promise<KnownPlans> {
  const response = Services.length > 1 ? await requestPlans({ Services }, client).catch(ignoreCliError) : undefined;
  const plans = new Map(Services.map((request, at) => [toJson(request), response?.Plans[at]]));
  return (request) => {
    const plan = plans.get(toJson(request));
    return plan?.Changes.length === 0 && !plan.Rollout ? plan : undefined;
  };
}

function requestPlans(body: StackPlanRequest, client: Client): Promise<StackPlan> {
  return client.post(`${wholeSpecPrefix}/skep/v1/stacks/plan`, { body });
}

/** The dependencies that must be healthy or complete. The deploy does not wait long for any other dependency. */
function awaitedServices({ dependencies }: ServiceChange): readonly string[] {
  return dependencies.flatMap(({ service, condition, isRequired }) =>
    isRequired && condition !== "service_started" ? service : [],
  );
}

/** Whether the plan of the service alone lacks only what the deploy provides: a new service, or freed reservations. */
function mayFitLater(change: ServiceChange, all: readonly ServiceChange[], pruned: readonly Service[]): boolean {
  const { action, present, spec, plan } = change;
  const rules = declaredRulesOf(modelOf(spec));
  const isNew = (name: string): boolean => all.some((other) => other.action === "create" && other.name === name);
  if (rules.some(({ kind, service }) => kind === "with" && isNew(service)) && lacksOnly("affinity", plan)) return true;
  const leaving = action === "replace" && present ? [present, ...pruned] : pruned;
  return leaving.some(reservesRoom) && lacksOnly("resources", plan);
}

function reservesRoom({ Spec, ServiceStatus }: Service): boolean {
  const isRunning = (ServiceStatus?.RunningTasks ?? 0) > 0;
  return isRunning && Object.keys(Spec.TaskTemplate.Resources?.Reservations ?? {}).length > 0;
}

/** Whether some node would take the tasks but for this filter. */
function lacksOnly(filter: string, { UnplacedWhy }: Plan): boolean {
  const nodes = UnplacedWhy?.Nodes ?? [];
  return nodes.some(({ Checks }) => Checks.every(({ Filter, Passes }) => Passes || Filter === filter));
}
