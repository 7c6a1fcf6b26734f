// The cards of a dashboard: the leader's problems, and then the objects that only change.

import { plural } from "../../base/index.ts";
import type { Problem as Listed } from "../../docker/index.ts";
import { startText, withoutParts } from "../problems.ts";
import type { Board } from "./board.ts";
import { type Problem, serviceHealth, serviceProblem, volumeProblem } from "./health.ts";
import { byName } from "./select.ts";
import { volumeHealth } from "./volumes.ts";

const types = ["swarm", "node", "service", "volume", "registry"];

/** The worst problems come first. Objects that only start, roll out or move come last, as `busy`. */
export function listProblems(board: Board): readonly Problem[] {
  const { services, volumes, atMs } = board;
  const all = [
    // A problem that another one sums up gets no card of its own.
    ...cardsOf(board, withoutParts([...board.problems.values()])),
    ...byName([...services.values()].filter((service) => serviceHealth(service) === "busy")).map((service) =>
      serviceProblem(service, atMs),
    ),
    ...byName([...volumes.values()].filter((volume) => volumeHealth(volume) === "busy")).map(volumeProblem),
  ];
  return worstFirst(all);
}

function worstFirst(all: readonly Problem[]): readonly Problem[] {
  return ["failed", "warning", "busy"].flatMap((wanted) => all.filter(({ health }) => health === wanted));
}

/** The problems of one object, or of all objects of a type. */
export function problemsOf(board: Board, type: Problem["kind"], id?: string): readonly Problem[] {
  const own = [...board.problems.values()].filter(({ Object: { Type, ID } }) => Type === type && ID === (id ?? ID));
  return worstFirst(cardsOf(board, own));
}

/** `2 services`, or `1 service and 1 volume`. */
export function changingText(problems: readonly Problem[]): string {
  const countOf = (wanted: string): number => problems.filter(({ kind }) => kind === wanted).length;
  return ["service", "volume"]
    .flatMap((kind) => (countOf(kind) === 0 ? [] : plural(countOf(kind), kind)))
    .join(" and ");
}

function cardsOf({ volumes, atMs }: Board, problems: readonly Listed[]): readonly Problem[] {
  const rank = ({ Object: { Type } }: Listed): number => types.indexOf(Type);
  return byName(problems.map((problem) => ({ ID: problem.ID, Name: problem.Object.Name, problem })))
    .map(({ problem }) => problem)
    .sort((a, b) => rank(a) - rank(b))
    .map((problem) => {
      const { Severity, Object: object, Message, Remedies } = problem;
      // The first sentence is the title, except for the long sentences about volumes.
      const volume =
        object.Type === "volume" && !problem.Kind.startsWith("backup-") ? volumes.get(object.ID) : undefined;
      const end = volume ? 0 : Message.indexOf(". ") + 1 || Message.length;
      return {
        kind: object.Type,
        id: object.ID,
        code: problem.Kind,
        health: Severity === "failure" ? "failed" : "warning",
        title: volume ? volumeProblem(volume).title : Message.slice(0, end),
        reasons: [`${Message.slice(end)} ${startText(problem, atMs)}`.trim()],
        wouldHelp: Remedies,
      };
    });
}
