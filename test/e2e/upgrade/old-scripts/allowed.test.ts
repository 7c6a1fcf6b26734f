// Plants breaks into each step of many scripts. No entry of the list may be wide enough to cover one.

import { expect, test } from "vitest";
import { allowed } from "./allowed.js";
import { operationsOf } from "./operations.js";
import { type Step, scriptOf } from "./script.js";
import { viewChanges } from "./view.js";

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

const operations = operationsOf(2).map((step) => ({ step, was: success, is: success }));

/** Whether an entry covers this change in the last view, in which 0.6 had made /conf root's and private. */
function coversView(key: string, was: string, is: string, earlier = operations): boolean {
  const damaged = "web /conf mode=700\nweb /conf/key owner=0:0\nweb /conf/app.conf owner=0:0";
  const [seen = expect.unreachable()] = viewChanges(`${key}=${was}`, `${key}=${is}`);
  const last = operations.at(-1) ?? expect.unreachable();
  return allowed.some(({ covers }) => covers({ ...last, was: { ...success, stdout: damaged }, earlier, seen }));
}

test.each([
  ["web /conf/key content", "unreadable", "test-only", true],
  ["web /conf/key content", "test-only", "unreadable", false],
  ["web /conf/key content", "unreadable", "absent", false],
  ["web /conf/key owner", "0:0", "1001:1001", false],
  ["web /conf/key mode", "600", "644", false],
  ["web /conf/app.conf content", "unreadable", "version 1", false],
  ["web task image", "nonroot:1", "nonroot:2", false],
  ["wiki /uploads/upload mode", "644", "absent", false],
])("%s changes from %s to %s: allowed is %s", (key, was, is, isAllowed) => {
  expect(coversView(key, was, is)).toBe(isAllowed);
});

test("a mode may differ only after a daemon restart", () => {
  const noRestart = operations.filter(({ step }) => step.kind !== "daemon restart");
  const results = [operations, noRestart].map((earlier) =>
    coversView("web /conf/app.conf mode", "600", "644", earlier),
  );
  expect(results).toEqual([true, false]);
});

test("a file may appear only where the release did not send it", () => {
  const unsent = operations.map((ran) => ({ ...ran, was: { ...success, stderr: "./app.json is not sent" } }));
  const content = '{ "version": 1 }';
  expect([
    coversView("web /app.json content", "absent", content, unsent),
    coversView("web /app.json content", "absent", content),
    coversView("web /app.json content", content, "absent", unsent),
    coversView("web /app.json mode", "755", "666", unsent),
  ]).toEqual([true, false, false, false]);
});

test("no operation may start to fail", () => {
  const differences = operations.map((each, at) => ({ ...each, is: failure, earlier: operations.slice(0, at) }));
  expect(allowed.filter(({ covers }) => differences.some(covers))).toEqual([]);
});

test("a service rollback may change nothing only after a failed deploy", () => {
  const stayed = { ...success, stderr: "the service remains on its current revision" };
  const ran = (kind: string, was = success, is = was) => ({ step: { kind, line: "", stack: "prod" }, was, is });
  const coversAfter = (deploy: typeof success, rollback: typeof success) => {
    const earlier = [ran("deploy", deploy), ran("service rollback", success, rollback)];
    return allowed.some(({ covers }) => covers({ ...ran("settings", failure, success), earlier }));
  };
  expect([coversAfter(failure, stayed), coversAfter(success, stayed), coversAfter(failure, success)]).toEqual([
    true,
    false,
    false,
  ]);
});
