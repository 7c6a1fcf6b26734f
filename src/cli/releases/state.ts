// The last lines of a failed deploy: which services run which release, whether each site answers, and the way back.

import { escapeControls, plural } from "../../base/index.ts";
import type { Convergence, ServiceRelease, SiteRoute, StackHistory } from "../../docker/index.ts";
import { dataRollbackText } from "../../model/index.ts";
import type { CommandContext } from "../command.ts";
import { ignoreCliError } from "../errors.ts";
import { ConvergencePoller } from "../progress/convergence.ts";
import { isDeployed } from "../progress/status.ts";
import { readStackHistory } from "./path.ts";

type Convergences = ReadonlyMap<string, Convergence>;

/** Service status lines printed after a failed deploy. */
const serviceLinesMax = 3;
const siteLinesMax = 2;

interface StackState {
  readonly lines: readonly string[];
  /** The command that returns to a release that worked. */
  readonly wayBack?: string;
  /** Why there is no such command. */
  readonly standing?: string;
  /** For a user who is not content with the release that works. */
  readonly further?: string;
  /** The command that also undoes what the failed release has done to the data. */
  readonly withData?: string;
}

/** The state with all ways back, for a user who has asked for a rollback. */
export async function stateLines(stack: string, context: CommandContext): Promise<readonly string[]> {
  const { lines, ...ways } = await readState(stack, "", context);
  return [...lines, ...[ways.wayBack, ways.standing, ways.further].flatMap((line) => line ?? [])];
}

/**
 * `said` is the deploy's error text, whose causes are not repeated. If the managers do not respond, this returns no
 * lines instead of throwing, so that the deploy's error is not lost.
 */
export async function readState(stack: string, said: string, context: CommandContext): Promise<StackState> {
  const history = await readStackHistory(stack, context.client).catch(ignoreCliError);
  const convergences = history && (await new ConvergencePoller({ stack }, context).poll().catch(ignoreCliError));
  if (!history?.Releases.length || convergences === undefined) return { lines: [] };
  const Services = history.Services.filter(({ Placeholder }) => !Placeholder);
  const lines = [...serviceLines(Services, convergences), ...fewSiteLines(convergences, said)];
  return {
    lines: [`Current state of ${stack}:`, ...lines.map((line) => `  ${line}`)],
    ...wayBack(stack, { ...history, Services }, convergences),
    ...wayBackWithData(stack, history),
  };
}

/** Offers to roll the data back too, if the last deploy changed something and failed, and all its backups succeeded. */
function wayBackWithData(stack: string, { Releases }: StackHistory): Pick<StackState, "withData"> {
  const {
    Number: number = 0,
    Result,
    Changed = [],
    RestorePoints = [],
  } = Releases.find((each) => !each.RollbackTo) ?? {};
  const good = Releases.find((each) => each.Number < number && each.Result === "converged");
  const isSaved = RestorePoints.length > 0 && RestorePoints.every(({ State }) => State !== "failed");
  const hasFailed = Result !== "converged" && Changed.length > 0;
  return good && isSaved && hasFailed ? { withData: dataRollbackText(stack, good.Number) } : {};
}

/** In a large stack, the services that lack their tasks get the lines. */
function serviceLines(services: readonly ServiceRelease[], convergences: Convergences): readonly string[] {
  const lineOf = (service: ServiceRelease) => `${service.Name}: ${serviceText(service, convergences.get(service.ID))}`;
  if (services.length <= serviceLinesMax) return services.map(lineOf);
  const isWell = ({ ID }: ServiceRelease): boolean => isDeployed(convergences.get(ID));
  const shown = services.filter((each) => !isWell(each)).slice(0, serviceLinesMax - 1);
  const others = services.filter((each) => !shown.includes(each));
  const counts = [...Map.groupBy(others, ({ Release }) => Release)]
    .sort(([a], [b]) => b - a)
    .map(([release, group]) => `${group.length} on ${releaseText(release)}`);
  return [...shown.map(lineOf), `${others.length} ${shown.length > 0 ? "more " : ""}services: ${counts.join(", ")}`];
}

function fewSiteLines(convergences: Convergences, said: string): readonly string[] {
  const routes = routesOf(convergences).toSorted((a, b) => Number(a.State === "ready") - Number(b.State === "ready"));
  const lines = routes.map((route) => siteLine(route, said));
  if (lines.length <= siteLinesMax) return lines;
  const others = routes.slice(siteLinesMax - 1);
  const ready = others.filter(({ State }) => State === "ready").length;
  return [...lines.slice(0, siteLinesMax - 1), `${others.length} more routes, of which ${ready} are available`];
}

function releaseText(number: number): string {
  return number === 0 ? "a change without a release" : `release ${number}`;
}

/** `2 tasks of release 11, no task of release 12` */
export function serviceText(
  { Release, Running, RunsOnce }: ServiceRelease,
  convergence: Convergence | undefined,
  lack = "no task",
): string {
  if (convergence?.Reason === "stopped") return `stopped with ${releaseText(Release)}`;
  if (convergence?.Reason === "scheduled") return `scheduled with ${releaseText(Release)}`;
  if (RunsOnce && Running.length === 0)
    return `${convergence?.State === "converged" ? "completed" : "not completed"} in ${releaseText(Release)}`;
  const missing = Running.some((each) => each.Release === Release) ? [] : [`${lack} of ${releaseText(Release)}`];
  return [...Running.map((each) => `${plural(each.Tasks, "task")} of ${releaseText(each.Release)}`), ...missing].join(
    ", ",
  );
}

export function siteLines(convergences: Convergences): readonly string[] {
  return routesOf(convergences).map((route) => siteLine(route));
}

/** A route that two services have counts for the service that serves it. */
function routesOf(convergences: Convergences): readonly SiteRoute[] {
  const routes = [...convergences.values()].flatMap(({ Sites = [] }) => Sites);
  const served = new Set(routes.flatMap(({ URL, Fault }) => (Fault?.Kind === "conflict" ? [] : URL)));
  return routes.filter(({ URL, Fault }) => Fault?.Kind !== "conflict" || !served.has(URL));
}

function siteLine({ URL, State, Fault }: SiteRoute, said = ""): string {
  const words = {
    ready: "is available",
    degraded: "is partly available",
    pending: "is not ready",
    failed: "is unavailable",
    stopped: "is stopped",
  };
  const reason = escapeControls(Fault?.Reason ?? "");
  return `${URL} ${words[State]}${said.includes(reason) ? "" : `: ${reason}`}`;
}

function wayBack(
  stack: string,
  { Releases, Services }: StackHistory,
  convergences: Convergences,
): Omit<StackState, "lines"> {
  const good = Releases.find(({ Result }) => Result === "converged");
  if (good === undefined) return { standing: "No release has converged yet." };
  // Releases are listed newest first, so the latest one worked, and there is nothing to undo.
  if (good === Releases[0]) return {};
  // Whether the service's spec and all of its tasks are from that release. A job that runs once is never rolled back.
  const isBack = ({ RunsOnce, Release, Running }: ServiceRelease): boolean =>
    RunsOnce || [{ Release }, ...Running].every((each) => each.Release === good.Number);
  // Whether a later rollback has gone back to this release or past it, so that it is not worth offering.
  const isUndone = (number: number): boolean =>
    Releases.some(
      (each) => each.Result === "converged" && number < each.Number && number >= (each.RollbackTo ?? each.Number),
    );
  // A release may converge, and fail later.
  const earlier = Releases.find(
    ({ Result, Number: number }) => Result === "converged" && number < good.Number && !isUndone(number),
  );
  if (!good.Current || !Services.every(isBack))
    return { wayBack: `To roll back to release ${good.Number}, run: skep stack rollback ${stack}` };
  const standing = `The stack is on release ${good.Number}, the last that converged.`;
  const works = [...convergences.values()].every(
    (convergence) => isDeployed(convergence) || convergence.State === "verifying",
  );
  if (earlier === undefined) return { standing };
  const further = `To preview a rollback to an earlier release, run: skep stack rollback --plan --to ${earlier.Number} ${stack}`;
  return works ? { standing, further } : { wayBack: `${standing} ${further}` };
}
