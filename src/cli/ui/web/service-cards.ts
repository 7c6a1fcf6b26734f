// The cards on the page of a service. Its problems and its explanation overlap, and each fact gets one card.

import type { ServiceOverview } from "../../../docker/index.ts";
import type { Board } from "../../board/board.ts";
import { type Problem, serviceProblem } from "../../board/health.ts";
import { problemsOf } from "../../board/problems.ts";

/** The explanation tells these problems in more detail. */
const explained = ["tasks-failing", "tasks-unschedulable", "data-unavailable", "update-paused"];

/**
 * `details` says why tasks wait or fail, and has the fixes of the problems that it replaces.
 * `hasRollout`: the page shows an update's own card, which also says why it is paused.
 */
export function serviceCards(board: Board, service: ServiceOverview, hasRollout: boolean) {
  const { Update: _, Notes: __, ...Explanation } = service.Explanation;
  const own = serviceProblem({ ...service, Explanation }, board.atMs);
  const listed = problemsOf(board, "service", service.ID);
  // The short waits of a healthy rollout would make the page jump.
  if (own.reasons.length === 0 || (hasRollout && own.health === "busy"))
    return { problems: listed.filter(({ code }) => !(hasRollout && code === "update-paused")), details: undefined };
  const replaced = listed.filter(({ code = "" }) => explained.includes(code));
  const alike = listed.filter((each) => each.title === own.title && !replaced.includes(each));
  const merged = [...replaced, ...alike];
  const details: Problem = {
    ...own,
    reasons: [...alike.flatMap(({ reasons }) => reasons), ...own.reasons],
    wouldHelp: listed.length > 0 ? [...new Set(merged.flatMap(({ wouldHelp }) => wouldHelp))] : own.wouldHelp,
  };
  return { problems: listed.filter((each) => !merged.includes(each)), details };
}
