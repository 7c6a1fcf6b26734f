// Each entry of the list covers its fix, and no regression that is planted just outside it.

import { expect, test } from "vitest";
import { allowed } from "./allowed.js";
import { differencesOf, type Ran } from "./compare.js";
import { aService } from "./project.js";
import type { Step } from "./step.js";

/** A story is a list of steps. Its last step has the differences. */
type Story = readonly Ran[];

/** An empty fact is absent. */
function view(was: string, is = was, context?: Step["context"]): Ran {
  const outcome = (text: string) => ({ code: 0, facts: text.split(", ").filter(Boolean), output: "" });
  return {
    step: { kind: "view", line: "", stack: "shop", reads: "view", ...(context && { context }) },
    was: outcome(was),
    is: outcome(is),
  };
}

function contextOf(mounts = ["./conf:/conf:ro", ".:/app:ro"], place = "laptop"): Step["context"] {
  const project = { services: [aService("web", { mounts })], version: 4, generated: ["alice.key"] };
  return { project, workflow: { place } } as unknown as Step["context"];
}

const removal: Ran = { ...view(""), step: { kind: "stack rm", line: "skep stack rm shop", stack: "shop" } };
const conf = (version: number) => `web /conf/app.conf content=version ${version}`;
const app = (version: number) => `web /app/app.json content={ "version": ${version} }`;

function ran(line: string, was = 0, is = was): Ran {
  const outcome = (code: number) => ({ code, facts: [], output: "" });
  return { step: { kind: "run", line, stack: "shop" }, was: outcome(was), is: outcome(is) };
}

const upload = (service: string) => ran(`skep service exec ${service} touch /uploads/upload`);
const look = (was: number, is: number) =>
  ran("skep service run shop_web sh -c 'test -f /uploads/upload || code=$((code + 2)); exit $code'", was, is);

const cases: readonly { entry: string; fixes: readonly Story[]; planted: Readonly<Record<string, Story>> }[] = [
  {
    entry: "synced parent",
    fixes: [
      [removal, view(conf(3), conf(4), contextOf())],
      [removal, view(app(3), app(4), contextOf())],
      [removal, view("", "web /conf/alice.key mode=600", contextOf())],
    ],
    planted: {
      "a task gets older files": [removal, view(conf(4), conf(3), contextOf())],
      "the parent gets other files than were deployed": [removal, view(app(2), app(3), contextOf())],
      "a file is lost": [removal, view("web /conf/alice.key mode=600", "", contextOf())],
      "a revoked key returns": [removal, view("", "web /conf/bob.key mode=600", contextOf())],
      "files differ without a removal": [view(conf(3), conf(4), contextOf())],
      "files differ without a parent": [removal, view(conf(3), conf(4), contextOf(["./conf:/conf:ro"]))],
      "a checkout on the server is replaced": [removal, view(conf(3), conf(4), contextOf(undefined, "server"))],
    },
  },
  {
    entry: "next scan",
    fixes: [
      [upload("shop_web"), look(2, 0)],
      [upload("shop_web"), look(3, 1)],
    ],
    planted: {
      "a run loses an upload": [upload("shop_web"), look(0, 2)],
      "a run gets other settings too": [upload("shop_web"), look(2, 1)],
      "a run sees another service's upload": [upload("shop_db"), look(2, 0)],
    },
  },
];

/** For each difference of the story's last step, the entry that covers it. */
function entriesFor(story: Story): readonly (string | undefined)[] {
  const differences = differencesOf(story.at(-1) ?? expect.unreachable(), story.slice(0, -1));
  return [...new Set(differences.map((each) => allowed.find(({ covers }) => covers(each))?.wrongResult))];
}

test("each entry has a case", () => {
  expect(allowed.map(({ wrongResult }) => wrongResult)).toEqual(
    cases.map(({ entry }) => expect.stringContaining(entry)),
  );
});

test.each(cases)("the entry for $entry covers its fix", ({ entry, fixes }) => {
  expect(fixes.map(entriesFor)).toEqual(fixes.map(() => [expect.stringContaining(entry)]));
});

test.each(cases.flatMap(({ planted }) => Object.entries(planted)))("it is not allowed that %s", (_, story) => {
  expect(entriesFor(story)).toEqual([undefined]);
});

test("a replaced task is a difference of its own, unless the service differs anyway", () => {
  const kept = "web task started=0";
  const replaced = "web task started=1";
  expect(entriesFor([view(kept, replaced)])).toEqual([undefined]);
  const differences = differencesOf(view(`${kept}, web /conf/bob.key mode=644`, replaced), []);
  expect(differences.map(({ seen }) => seen?.subject)).toEqual(["/conf/bob.key"]);
});
