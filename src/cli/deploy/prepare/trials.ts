// Has the leader dry-run each change of a deploy, and then all changes together, so that any refusal comes before the
// first real change.

import {
  modelOf,
  type Plan,
  type PlanRequest,
  type Service,
  type StackPlan,
  type StackPlanRequest,
  toJson,
} from "../../../docker/index.ts";
import { declaredRulesOf } from "../../../model/index.ts";
import type { Client } from "../../client.ts";
import type { CommandContext } from "../../command.ts";
import { DaemonError, hasCode, ignoreCliError } from "../../errors.ts";
import { allInOrder } from "../../parallel.ts";
import { ConvergencePoller } from "../../progress/convergence.ts";
import { draftChange, type Provided, plainUpdateOf, type Trial, withPlan } from "../decide/draft.ts";
import { type Candidate, type Resources } from "../decide/facts.ts";
import { withSiteNotesOf } from "../decide/site-trial.ts";
import { wholeSpecPrefix } from "../decide/specs.ts";
import { withErrorOrigin } from "../origin.ts";
import type { DeployRequest } from "../request.ts";

export async function tryAlone(
  stack: string,
  candidates: readonly Candidate[],
  provided: Provided,
  request: DeployRequest,
  context: CommandContext,
): Promise<readonly Trial[]> {
  const { client } = context;
  const updates = candidates.flatMap((each) => plainUpdateOf(each, provided) ?? []);
  // The poll comes this late, because uploads and look-ups may take minutes.
  const [convergences, unchanged] = await allInOrder([
    new ConvergencePoller({ stack }, context).poll(),
    planUnchanged(updates, client),
  ]);
  const earlier = new Map<string, Trial>();
  for (const candidate of candidates) {
    const draft = draftChange(candidate, { ...provided, request, convergences, earlier });
    const { action, present, alone, causes } = draft;
    if (action === "replace" && present) await withErrorOrigin(draft, requireRightToRemove(present, client));
    // A spec that is sent again needs its own plan, because the batch omits the refusals that protect data.
    const known = action === "update" && causes.length === 0 ? unchanged.get(toJson(alone)) : undefined;
    // The plan of the whole stack places the tasks. It leaves out the services that only host a run.
    const ask = () => requestPlan({ ...alone, SkipPlacement: !onlyHostsRun(draft) }, client);
    earlier.set(draft.name, withPlan(draft, known ?? (await withErrorOrigin(draft, ask()))));
  }
  return [...earlier.values()];
}

/**
 * Gives each change a plan that counts the capacity that the others take or free. The plans of each service alone stay
 * if the leader cannot plan this stack as a whole. `dropped`: warnings about changes by hand that the deploy undoes.
 */
export async function tryTogether(
  alone: readonly Trial[],
  pruned: readonly Service[],
  { payloads }: Resources,
  client: Client,
): Promise<{ readonly trials: readonly Trial[]; readonly dropped: readonly string[] }> {
  for (const orphan of pruned) await requireRightToRemove(orphan, client);
  const sent = alone.filter((trial) => trial.action !== "keep" && !onlyHostsRun(trial));
  if (sent.length === 0) return { trials: alone, dropped: [] };
  const Rotate = payloads.flatMap(({ action, name }) => (action === "rotate" ? name : []));
  const replaced = sent.flatMap(({ action, present }) => (action === "replace" && present ? present : []));
  const body: StackPlanRequest = {
    ...(Rotate.length > 0 && { Rotate }),
    Remove: [...pruned, ...replaced].map(({ ID }) => ID),
    Services: sent.map((trial) => ({ ...trial.request, After: awaitedServices(trial) })),
  };
  try {
    const { Plans, Dropped = [] } = await requestPlans(body, client);
    const trials = alone.map((trial) => {
      const plan = Plans[sent.indexOf(trial)];
      return plan ? withPlacement(trial, plan) : trial;
    });
    return { trials, dropped: Dropped };
  } catch (error) {
    // Docker's own swarm (SKEP_ALLOW_ENGINE) lacks the route, and a large stack does not fit one request.
    if (!hasCode(error, "unknown-route") && !(error instanceof DaemonError && error.status === 413)) throw error;
    const trials: Trial[] = [];
    for (const trial of alone) {
      const placed = sent.includes(trial) ? withPlacement(trial, await requestPlan(trial.alone, client)) : trial;
      trials.push({ ...placed, mayFitLater: mayFitLater(placed, alone, pruned) });
    }
    return { trials, dropped: [] };
  }
}

/**
 * Finds the updates that change nothing, in one round trip, and returns their plans by the request's JSON. The others
 * need a plan of their own. So do all updates after an error, because only such a plan tells which service caused it.
 */
async function planUnchanged(Services: readonly PlanRequest[], client: Client): Promise<ReadonlyMap<string, Plan>> {
  const response = Services.length > 1 ? await requestPlans({ Services }, client).catch(ignoreCliError) : undefined;
  return new Map(
    Services.flatMap((request, at) => {
      const plan = response?.Plans[at];
      return plan?.Changes.length === 0 && !plan.Rollout ? [[toJson(request), plan] as const] : [];
    }),
  );
}

/** Checks the right to remove a service by asking for a plan, which needs the same rights. */
async function requireRightToRemove({ ID }: Service, client: Client): Promise<void> {
  await client.post("/skep/v1/services/plan", { body: { Service: ID } }).catch((error: unknown) => {
    if (!(error instanceof DaemonError) || error.status === 403) throw error;
  });
}

/** Whether the service exists, and is selected only so that a one-off command can run from its spec. */
function onlyHostsRun({ role, present }: Pick<Trial, "role" | "present">): boolean {
  return role === "run" && present !== undefined;
}

function withPlacement(trial: Trial, plan: Plan): Trial {
  const { Name, Changes } = trial.plan;
  return { ...trial, plan: { ...withSiteNotesOf(trial.plan, plan), Name, Changes } };
}

function requestPlan(body: PlanRequest, client: Client): Promise<Plan> {
  return client.post(`${wholeSpecPrefix}/skep/v1/services/plan`, { body });
}

function requestPlans(body: StackPlanRequest, client: Client): Promise<StackPlan> {
  return client.post(`${wholeSpecPrefix}/skep/v1/stacks/plan`, { body });
}

/** The dependencies that must be healthy or complete. The deploy does not wait long for any other dependency. */
function awaitedServices({ dependencies }: Trial): readonly string[] {
  return dependencies.flatMap(({ service, condition, isRequired }) =>
    isRequired && condition !== "service_started" ? service : [],
  );
}

/** Whether the plan of the service alone lacks only what the deploy provides: a new service, or freed reservations. */
function mayFitLater(change: Trial, all: readonly Trial[], pruned: readonly Service[]): boolean {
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
