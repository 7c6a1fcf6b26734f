// `start`, `restart` and `stop` from start to end: read the stack, decide and apply. The commands of `skep compose` and
// `skep stack` differ only in their request.

import type { CommandContext } from "../command.ts";
import { CliError } from "../errors.ts";
import { warn } from "../io.ts";
import { allInOrder } from "../parallel.ts";
import { StoppedMeanwhile } from "./apply/deployment.ts";
import { applyStart, applyStop, changeStack } from "./apply/state.ts";
import type { ProjectState } from "./decide/facts.ts";
import { chooseMembers, type Outline } from "./decide/keys.ts";
import { planStart, type StartPlan } from "./decide/start.ts";
import { planStop } from "./decide/stop.ts";
import { loanFor, withLoan } from "./loan.ts";
import { findMembers, objectName } from "./read/members.ts";
import { readHistory, readState } from "./read/state.ts";
import type { StartRequest } from "./request.ts";

export async function startServices(project: Outline, request: StartRequest, context: CommandContext): Promise<void> {
  const makePlan = async () => planStart(project, request, await readState(project, request, context));
  const state = await readState(project, request, context);
  const plan = planStart(project, request, state);
  const [refusal] = plan.refusals;
  if (refusal !== undefined) throw new CliError(refusal);
  warn(plan.warnings, context.io);
  if (request.until === "submitted") {
    await startAtOnce(plan, [], context);
    if (plan.failures.length > 0) throw new CliError(plan.failures.join("\n"));
    return;
  }
  // A service that was only created has yet to pull its image, for which the leader borrows the user's registry login.
  const created = request.command === "compose" ? createdSpecs(plan, request, state) : [];
  const loan = await loanFor(project.name, created, context);
  await withLoan(loan, context, (lending) => applyStart(plan, request, lending)).catch(async (error: unknown) => {
    // After a failure, the other services are started without waiting, because a stopped service raises no alarm. The
    // exceptions, `gated`, are unfinished `pre_start` steps and their services: a failed step is reported as a problem.
    if (request.command === "stack" && request.verb === "start" && !(error instanceof StoppedMeanwhile)) {
      const rest = plan.gated.length > 0 ? await makePlan() : plan;
      await startAtOnce(rest, rest.gated, context);
    }
    throw error;
  });
}

/** The services that have never had a container. For `restart`, the state has no tasks, so any stopped one may be such. */
function createdSpecs({ operations }: StartPlan, { verb }: StartRequest, { tasks }: ProjectState) {
  const started = new Set(
    tasks.flatMap(({ ServiceID, Status }) => (Status.ContainerStatus?.ContainerID ? ServiceID : [])),
  );
  return operations.flatMap(({ present, spec }) =>
    (verb === "start" || present.Stopped) && !started.has(present.ID) ? spec : [],
  );
}

async function startAtOnce({ name, operations }: StartPlan, except: readonly string[], context: CommandContext) {
  const names = operations.map((each) => each.name).filter((each) => !except.includes(each));
  if (names.length > 0) await changeStack("start", name, names, context);
}

/** `keys`: as on the command line of `skep compose`. Undefined: the whole stack. */
export async function stopServices(
  project: Outline,
  keys: readonly string[] | undefined,
  context: CommandContext,
): Promise<void> {
  const { name } = project;
  const [members, history] = await allInOrder([findMembers(name, context.client), readHistory(name, context)]);
  if (keys === undefined && members.length === 0) throw new CliError(`nothing found in stack: ${name}`);
  const only = keys && chooseMembers(project, members, keys).map(objectName);
  await applyStop(name, planStop(history, only), context);
}
