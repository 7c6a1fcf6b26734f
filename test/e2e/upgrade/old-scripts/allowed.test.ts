// Plants breaks into each step of many scripts. No entry of the list may be wide enough to cover one.

import { expect, test } from "vitest";
import { allowed } from "./allowed.js";
import { type Step, scriptOf } from "./script.js";

const success = { code: 0, stdout: "ID  NAME\n", stderr: "" };
const failure = { code: 1, stdout: "", stderr: "a planted refusal\n" };

/** The steps up to the script's first mistake or removal, after which a failure may be right. */
function soundStepsOf(seed: number): readonly Step[] {
  const script = scriptOf(seed);
  const end = script.findIndex(
    ({ kind, deploys }) => kind === "stack rm" || /wrong tag|crash/.test(deploys?.edit ?? ""),
  );
  return end < 0 ? script : script.slice(0, end);
}

test.each([
  { planted: "a new refusal of a deploy", kind: "deploy", is: failure },
  { planted: "a new refusal of a rollback", kind: "stack rollback", is: failure },
  { planted: "a lost file", kind: "data", is: failure },
  { planted: "a login that no longer works", kind: "login", is: failure },
  { planted: "a new column", kind: "table", is: { ...success, stdout: "ID  NAME  STACK\n" } },
])("the list does not allow $planted", ({ kind, is }) => {
  const differences = Array.from({ length: 100 }, (_, at) => soundStepsOf(at + 1)).flatMap((steps) => {
    const ran = steps.map((step) => ({ step, was: success, is: success }));
    return ran.flatMap((each, at) => (each.step.kind === kind ? [{ ...each, is, earlier: ran.slice(0, at) }] : []));
  });
  expect(differences.length).toBeGreaterThan(10);
  expect(allowed.filter(({ covers }) => differences.some(covers)).map(({ wrongResult }) => wrongResult)).toEqual([]);
});
