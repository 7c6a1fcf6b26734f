// Words a service's convergence status for its line in the progress of a deploy.

import { escapeControls } from "../../base/index.ts";
import { type Activity, type Convergence, isJob } from "../../docker/index.ts";
import type { ServiceLine } from "./service-lines.ts";

/** A log follows a large service in this many steps. */
const loggedStepsMax = 10;

/** Whether a service has reached its goal. Canaries that wait are the goal of their deploy. */
export function isDeployed(convergence: Convergence | undefined): boolean {
  return convergence?.State === "converged" || (convergence?.State === "waiting" && convergence.Reason === "canaries");
}

/**
 * What the service does now. `live` is for a terminal, and `logged` for other output, such as a CI log. That gets no
 * error here, because the deploy's last lines have it.
 */
export function progressLine(name: string, convergence: Convergence): ServiceLine {
  const { State, Reason, Update, Done, Total, Error, Activity } = convergence;
  const isDone = isDeployed(convergence);
  if (State === "failed") return { name, live: statusText(convergence), logged: "failed", states: ["failed"], isDone };
  const isFailing = Reason === "restarting" && State !== "verifying";
  const doing = Activity ? `, ${escapeControls(Activity.Text)}` : "";
  const detail = Activity?.Detail ? `: ${escapeControls(Activity.Detail)}` : "";
  if (Update?.State === "rollback_started") {
    const text = "the update failed, and is being rolled back";
    return { name, live: `${text}${doing}`, logged: text, states: [text], isDone };
  }
  const fixed = fixedText(convergence);
  if (fixed !== undefined) return { name, live: `${fixed}${doing}${detail}`, logged: fixed, states: [fixed], isDone };
  const counts = countText(convergence);
  const isWaiting = Activity?.Step === "waiting";
  // A key that changes with each tenth of the tasks, and with the phase. A log gets a line for each new key in
  // `states`.
  const step = `${Math.floor((loggedStepsMax * Done) / Math.max(1, Total))} ${State === "verifying" ? State : isDone}`;
  // Each try of a failing task goes through the same steps.
  if (isFailing && !isWaiting) {
    const live = `${counts}${doing}${Error ? ` (${escapeControls(Error)})` : ""}`;
    return { name, live, logged: `${counts}, a task has failed`, states: ["failing"], isDone };
  }
  const text = `${counts}${doing}${detail}`;
  return { name, live: text, logged: text, states: Activity ? [step, stateOf(Activity)] : [step], isDone };
}

/** Leaves out the figures and the nodes, which change within one state. */
function stateOf({ Step, Text, Detail }: Activity): string {
  if (Step === "waiting") return Text.replaceAll(/\d+/g, "");
  return Step === "starting" && Detail ? "not ready" : Step;
}

/** `2/3 running`, with the reason why the other tasks do not run. */
export function statusText(convergence: Convergence): string {
  const { Error, Activity } = convergence;
  const doing = Activity && [Activity.Text, Activity.Detail ?? []].flat().join(": ");
  const why = `${doing ? `, ${doing}` : ""}${Error && !doing?.includes(Error) ? ` (${Error})` : ""}`;
  return fixedText(convergence) ?? `${countText(convergence)}${escapeControls(why)}`;
}

/** The text of a state in which the number of tasks says nothing. */
function fixedText({ State, Reason, Update, Error }: Convergence): string | undefined {
  if (Reason === "port-closed" || Reason === "slow-start") return escapeControls(Error ?? "");
  if (Reason === "held") return "held by the migration from Docker Swarm: run 'skep move start' to start it in Skep";
  if (Reason === "update-paused" || Update?.Canary || Update?.State === "rollback_started")
    return escapeControls(Update?.Message ?? "");
  if (State === "failed" && Update?.State === "rollback_completed")
    return `the update failed and was rolled back${escapeControls(/: .*/.exec(Update.Message ?? "")?.[0] ?? "")}`;
  if (Reason === "scheduled") return "scheduled";
  if (Reason === "tasks-ended") return State === "failed" ? `failed: ${escapeControls(Error ?? "")}` : "completed";
  return undefined;
}

function countText({ State, Mode, Done, Total }: Convergence): string {
  const counts = `${Done}/${Total} ${isJob({ Mode }) ? "completed" : "running"}`;
  return State === "verifying" ? `${counts}, verifying` : counts;
}
