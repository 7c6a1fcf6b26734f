// The states of the copies in rows that earlier releases have stored. Such a row lists nodes, and has no `diverged`.

import { describe, expect, test } from "vitest";
import { wallTime } from "../../../src/base/index.ts";
import type { VolumeLists } from "../../../src/gen/skep/v1/migrations.ts";
import { Node } from "../../../src/gen/skep/v1/objects.ts";
import { type DeepPartial, Volume } from "../../../src/gen/skep/v1/volume.ts";
import { type Copy, copyTransitions, namedCopyOn, nodesToProtect, setAsideCopyOn } from "../../../src/model/index.ts";
import { copiesWith, listed } from "../../support/copies.ts";

const warning = { message: "something" };
const textOf = (copy: Copy | undefined) => (copy ? [copy.state, ...copy.causes].join(" ") : "none");

// The row, and the states of n2's copy under the volume's name and of its set-aside copies.
const rows: readonly (readonly [string, DeepPartial<Volume & VolumeLists>, string, string])[] = [
  ["a move from n2", { home: "n1", stale: ["n2"] }, "superseded", "superseded"],
  ["a move to n2", { home: "n2", stale: ["n1"] }, "home", "superseded"],
  ["a replica on n2", { home: "n1", stale: ["n2"], split: ["n2"] }, "diverged replica", "diverged replica"],
  ["a move onto that replica's copy", { home: "n2", stale: ["n1"], split: ["n2"] }, "home", "diverged replica"],
  ["a failover from n2", { home: "n1", stale: ["n2"], warning }, "diverged warning", "diverged warning"],
  ["a move back after that failover", { home: "n2", stale: ["n1"], warning }, "home", "diverged warning"],
  [
    "a restore while n2 is down",
    { home: "n1", stale: ["n2"], abandoned: [{ nodeId: "n2" }] },
    "unexamined",
    "unexamined",
  ],
  ["a restore onto an abandoned copy", { home: "n2", abandoned: [{ nodeId: "n2" }] }, "home", "unexamined"],
  ["a first start while n2 is down", { home: "n1", unasked: ["n2"] }, "unexamined", "unexamined"],
  [
    "newer writes on n2",
    { home: "n1", stale: ["n2"], newer: ["n2"], warning },
    "diverged loss warning",
    "diverged loss warning",
  ],
  ["a move onto those writes", { home: "n2", newer: ["n2"], warning }, "home", "diverged loss warning"],
  ["the removal of n2's named copy", { home: "n1", newer: ["n2"], warning }, "none", "diverged loss warning"],
];

test.each(rows)("after %s", (_, fields, named, setAside) => {
  const row = Volume.fromPartial({ id: "data", ...fields, copies: copiesWith(fields) });
  expect([namedCopyOn(row, "n2"), setAsideCopyOn(row, "n2", "data.skep-aside-1")].map(textOf)).toEqual([
    named,
    setAside,
  ]);
  expect(nodesToProtect(row).includes("n2")).toBe(setAside !== "superseded");
});

test("a restore examines all of a failed-over copy, also if its node has a set-aside one", () => {
  const all = ["n1", "n2", "n3"].map((id) => Node.fromPartial({ id }));
  const nodes = { get: (id: string) => all.find((node) => node.id === id), all: () => all };
  const diverged = [
    { nodeId: "n2", name: "data.skep-aside-1" },
    { nodeId: "n2", name: "data", at: wallTime(1_000) },
  ];
  const later = { ...warning, at: wallTime(3_000) };
  const row = Volume.fromPartial({
    id: "data",
    home: "n1",
    copies: copiesWith({ stale: ["n2"], diverged }),
    warning: later,
  });
  const change = { by: "restore", to: "n3", restoredMs: 2_000, isInstalled: true } as const;
  const { abandoned } = listed(copyTransitions.homeChanged(row, nodes, change));
  expect(abandoned.find(({ nodeId }) => nodeId === "n2")).toEqual({ nodeId: "n2", at: wallTime(0) });
});

describe("after 80 nodes have come and gone", () => {
  const home = Node.fromPartial({ id: "home" });
  const beside = (id: string) => {
    const all = [home, Node.fromPartial({ id })];
    return { get: (wanted: string) => all.find((node) => node.id === wanted), all: () => all };
  };
  type Step = (row: Volume, nodes: ReturnType<typeof beside>, id: string) => Volume;
  const { copyFound, copyExamined, copyRemoved, homeChanged, dismissed } = copyTransitions;
  const replica: Step = (row, nodes, id) => copyFound(row, nodes, [id], { state: "replica" });
  const loss: Step = (row, nodes, nodeId) => copyExamined(row, nodes, { of: "writes", nodeId, isDiverged: true });
  const setAside: Step = (row, nodes, nodeId) => {
    const renamed = copyRemoved(replica(row, nodes, nodeId), nodes, { nodeId, name: "data", mayHaveSetAside: true });
    return copyExamined(renamed, nodes, { of: "names", nodeId, names: [`data.skep-aside-${nodeId}`] });
  };
  const steps: Readonly<Record<string, Step>> = {
    replica,
    loss,
    "set-aside copy": setAside,
    failover: (row, nodes, to) =>
      homeChanged({ ...row, warning: { ...warning, at: wallTime(1) } }, nodes, { by: "failover", to }),
    restore: (row, nodes, to) => homeChanged(row, nodes, { by: "restore", to, restoredMs: 1, isInstalled: true }),
    date: (row, nodes, nodeId) => copyExamined(row, nodes, { of: "lastWrite", nodeId, at: wallTime(1) }),
  };
  const first = Volume.fromPartial({ id: "data", home: "home" });
  const after = (step: Step, start = first): Volume =>
    Array.from({ length: 80 }, (_, at) => `n${at}`).reduce((row, id) => step(row, beside(id), id), start);

  test.each(Object.entries(steps))("each with a %s, the row is small", (_, step) => {
    const lists = Object.values({ ...listed(after(step)), copies: [] }).filter(Array.isArray);
    expect(Math.max(...lists.map(({ length }) => length))).toBeLessThanOrEqual(34);
  });

  test("the row has the member's copy, the latest removed nodes, and the only copy of its kind", () => {
    const row = listed(after(replica, loss(first, beside("early"), "early")));
    expect(row.split.slice(-3)).toEqual(["n77", "n78", "n79"]);
    expect(textOf(namedCopyOn(row, "n79"))).toBe("diverged replica warning");
    expect(row.newer).toEqual(["early"]);
  });

  test("the first one's set-aside copy is still diverged when its host returns, until a user dismisses it", () => {
    const row = after(setAside);
    const stateIn = (each: Volume) => setAsideCopyOn(each, "returned", "data.skep-aside-n0").state;
    expect([stateIn(row), stateIn(dismissed(row, []))]).toEqual(["diverged", "superseded"]);
  });
});
