// The page of the kinds of problems, from their declarations.

import { problemKinds } from "../../src/manager/insight/index.ts";
import { code, page, table } from "./markdown.ts";

export function problemsPage(): string {
  const sections = Object.entries(problemKinds).flatMap(([object, kinds]) => {
    const rows = Object.entries<{ readonly about: string }>(kinds).map(([kind, { about }]) => [code(kind), about]);
    return [`## Problems of a ${object}`, table(["kind", "meaning"], rows)];
  });
  return page(
    "Problems",
    "The leader maintains a single list of current problems. `skep system status`, `top`, `ui`, `doctor` and `service explain` show it. " +
      "`GET /skep/v1/problems` returns each problem with its ID, object, start time, message and suggested fixes. " +
      "The metric `skep_problems` counts them by kind. " +
      "`skep doctor` exits with 1 only for failures that concern a node.",
    ...sections,
  );
}
