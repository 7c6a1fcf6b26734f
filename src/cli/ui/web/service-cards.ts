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
  // `own` is a card made from the service's explanation. `listed` are its cards in the leader's list of problems.
  const own = serviceProblem({ ...service, Explanation }, board.atMs);
  const listed = problemsOf(board, "service", service.ID);
  // There is no `details` card if nothing needs explaining, or during a healthy rollout, whose short waits would make
  // the page jump.
  if (own.reasons.length === 0 || (hasRollout && own.health === "busy"))
    return { problems: listed.filter(({ code }) => !(hasRollout && code === "update-paused")), details: undefined };
  // `details` absorbs the problems that it explains better, and those with the same title, whose reasons it keeps.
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
