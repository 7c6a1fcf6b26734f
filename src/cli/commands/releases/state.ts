// The last lines of a failed deploy: which services run which release, whether each site answers, and the way back.

import { escapeControls, plural } from "../../../base/index.js";
import type { Convergence, ServiceRelease, SiteRoute, StackHistory } from "../../../docker/index.js";
import type { CommandContext } from "../../command.js";
import { ignoreCliError } from "../../errors.js";
import { ConvergencePoller } from "../../progress/convergence.js";
import { readStackHistory } from "./path.js";

/** Empty if the managers do not answer, so that the deploy's own error is not lost. */
export async function stateLines(stack: string, context: CommandContext): Promise<readonly string[]> {
  const history = await readStackHistory(stack, context.client).catch(ignoreCliError);
  const verdicts = history && (await new ConvergencePoller({ stack }, context).poll().catch(ignoreCliError));
  if (!history?.Releases.length || verdicts === undefined) return [];
  return [
    `The state of ${stack} now:`,
    ...history.Services.map((service) => `  ${service.Name}: ${serviceText(service, verdicts.get(service.ID))}`),
    ...siteLines(verdicts).map((line) => `  ${line}`),
    ...wayBack(stack, history),
  ];
}

/** `2 tasks of release 11, no task of release 12` */
export function serviceText(
  { Release, Running, RunsOnce }: ServiceRelease,
  verdict: Convergence | undefined,
  lack = "no task",
): string {
  const of = (number: number): string => (number === 0 ? "a change without a release" : `release ${number}`);
  if (verdict?.Reason === "stopped") return `stopped with ${of(Release)}`;
  if (verdict?.Reason === "scheduled") return `scheduled with ${of(Release)}`;
  if (RunsOnce && Running.length === 0)
    return `${verdict?.State === "converged" ? "completed" : "not completed"} in ${of(Release)}`;
  const missing = Running.some((each) => each.Release === Release) ? [] : [`${lack} of ${of(Release)}`];
  return [...Running.map((each) => `${plural(each.Tasks, "task")} of ${of(each.Release)}`), ...missing].join(", ");
}

/** A route that two services have gets the line of the service that serves it. */
export function siteLines(verdicts: ReadonlyMap<string, Convergence>): readonly string[] {
  const routes = [...verdicts.values()].flatMap(({ Sites = [] }) => Sites);
  const served = new Set(routes.flatMap(({ URL, Fault }) => (Fault?.Kind === "conflict" ? [] : URL)));
  return routes
    .filter(({ URL, Fault }) => Fault?.Kind !== "conflict" || !served.has(URL))
    .map((route) => `${route.URL} ${siteText(route)}`);
}

function siteText({ State, Fault }: SiteRoute): string {
  const words = {
    ready: "answers",
    degraded: "answers in part",
    pending: "is not ready",
    failed: "does not answer",
    stopped: "is stopped",
  };
  return `${words[State]}${Fault ? `: ${escapeControls(Fault.Reason)}` : ""}`;
}

function wayBack(stack: string, { Releases, Services }: StackHistory): readonly string[] {
  const good = Releases.find(({ Result }) => Result === "converged");
  if (good === undefined) return ["No release has converged yet, so there is none to go back to."];
  if (good === Releases[0]) return [];
  const isBack = ({ RunsOnce, Release, Running }: ServiceRelease): boolean =>
    RunsOnce || [{ Release }, ...Running].every((each) => each.Release === good.Number);
  const isUndone = (number: number): boolean =>
    Releases.some(
      (each) => each.Result === "converged" && number < each.Number && number >= (each.RollbackTo ?? each.Number),
    );
  // A release may converge, and fail later.
  const earlier = Releases.find(
    ({ Result, Number: number }) => Result === "converged" && number < good.Number && !isUndone(number),
  );
  const further = earlier
    ? [`To see a way further back, run: skep stack rollback --plan --to ${earlier.Number} ${stack}`]
    : [];
  return good.Current && Services.every(isBack)
    ? [`The stack is on release ${good.Number}, the last that converged.`, ...further]
    : [`To go back to release ${good.Number}, run: skep stack rollback ${stack}`];
}
