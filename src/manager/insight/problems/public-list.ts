// The list of problems for a reader outside the swarm, who may see what a viewer sees. A broken preview
// wakes nobody.

import type { Problem } from "../../../docker/index.ts";
import { withPublicError, withPublicMessages } from "../../../model/index.ts";
import { atOnce, mappedView } from "../../../store/index.ts";
import { isOfPreview } from "../previews.ts";
import { pathsText } from "../sites/error-warning.ts";
import { type ProblemSource, trackerOf } from "./tracker.ts";

export function publicProblems(source: ProblemSource, nowMs: number, ageMaxMs = 0): readonly Problem[] {
  return atOnce(publicSteps(source, nowMs, ageMaxMs));
}

/** The same for the leader's loops. */
export function publicProblemsInTurns(source: ProblemSource, nowMs: number, ageMaxMs = 0): Promise<readonly Problem[]> {
  return source.turns.finish(publicSteps(source, nowMs, ageMaxMs));
}

function* publicSteps(source: ProblemSource, nowMs: number, ageMaxMs: number): Generator<void, readonly Problem[]> {
  const visible = mappedView(source.view, { service: withPublicMessages, task: withPublicError });
  const all = yield* trackerOf(source).plainList(nowMs, visible, ageMaxMs);
  return all.filter((problem) => !isOfPreview(source.view, problem));
}

/** An admin has chosen the webhook, so it also gets the patterns of a site's failing paths, which viewers do not. */
export async function webhookProblems(source: ProblemSource, nowMs: number): Promise<readonly Problem[]> {
  return (await publicProblemsInTurns(source, nowMs)).map((problem) => {
    const service = problem.Kind === "site-errors" && source.view.table("service").get(problem.Object.ID);
    return service ? { ...problem, Message: `${problem.Message}${pathsText(service)}` } : problem;
  });
}
