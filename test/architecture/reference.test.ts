// The generated pages of docs/reference say what the code says.

import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { findLimits } from "../../scripts/docs/limits.ts";
import { explainLogLines } from "../../scripts/docs/log-lines.ts";
import { findMetrics } from "../../scripts/docs/metrics.ts";
import { generatedPages } from "../../scripts/docs/pages.ts";
import { nouns, topVerbs } from "../../src/cli/commands/index.ts";
import { anchorOf } from "../support/manual.ts";

test.each(Object.entries(generatedPages))(
  "%s is current; `npm run docs` writes it",
  (path, generate) => expect(readFileSync(path, "utf8")).toBe(generate()),
  120_000,
);

test("each flag of a command is in its section, or in one that the section links to", () => {
  const sections = readFileSync("docs/reference/commands.md", "utf8").split(/^#+ /m);
  const sectionOf = (anchor: string) => sections.find((text) => anchorOf(text.split("\n", 1).join()) === anchor) ?? "";
  const commands = [
    ...[...nouns, ...topVerbs].map(({ name, flags }) => ({ name, flags })),
    ...nouns.flatMap((noun) => noun.verbs.map(({ name, flags }) => ({ name: `${noun.name} ${name}`, flags }))),
  ];
  const missing = commands.flatMap(({ name, flags = {} }) => {
    const own = sectionOf(anchorOf(`skep ${name}`));
    const sets = own.match(/(?<=\(#)flags-of-[\w-]+/g)?.map(sectionOf) ?? [];
    const labels = own.includes("(labels.md)") ? readFileSync("docs/reference/labels.md", "utf8") : "";
    const listed = new Set([own, ...sets, labels].join().match(/(?<=`(?:-\w, )?--)[\w-]+/g));
    return Object.keys(flags).flatMap((flag) => (listed.has(flag) ? [] : `${name} --${flag}`));
  });
  expect(commands.length).toBeGreaterThan(100);
  expect(missing).toEqual([]);
});

const aSource = (...lines: string[]) => ({ path: "src/a.ts", text: lines.join("\n") });

describe("a limit", () => {
  test.each([
    ["export const idleMs = 10 * 60_000;", "10 min"],
    ["const waitMs = 90_000;", "90 s"],
    ["const callMsMax = 30_000;", "30 s"],
    ["const fileMegabytes = 20;", "20"],
    ["  segmentBytes: 8 * mib,", "8 MiB"],
    ["const lineBytesMax = 1 << 10;", "1 KiB"],
    ["const secretBytesMax = 1_000;", "1,000 bytes"],
    ["const rowsMax = 2 * 2 ** 10;", "2,048"],
  ])("%s is shown as %s", (line, value) => {
    const source = aSource(
      "const mib = 1024 * 1024;",
      "/**",
      " * Why.",
      " * @limit Nodes: a long",
      " * text",
      " */",
      line,
    );
    expect(findLimits(source)).toEqual([{ section: "Nodes", what: "a long text", value }]);
  });

  test.each([
    ["/** @limit no section */", "const aMax = 1;"],
    ["/** @limit Nodes: a call */", "const aMax = cores();"],
    ["/** @limit Nodes: no constant */", "function f() {}"],
  ])("%s above %s is refused with the file's name", (...lines) => {
    expect(() => findLimits(aSource(...lines))).toThrow("src/a.ts");
  });
});

test("a metric has the help and the labels of its call, and what its tag adds", () => {
  const source = aSource(
    'const help = "Rows.";',
    'metrics.gauge("skep_rows", help, ["table"]);',
    "// @metric {node} Only on",
    "// the leader.",
    'metrics.collected("skep_moves_total", "Moves.", read);',
  );
  expect(findMetrics(source)).toEqual([
    { name: "skep_rows", type: "gauge", labels: ["table"], meaning: "Rows." },
    { name: "skep_moves_total", type: "counter", labels: ["node"], meaning: "Moves. Only on the leader." },
  ]);
});

test("a warning needs an explanation, and an explanation needs a warning", () => {
  const tag = "// @log Free some space.";
  const call = 'log.warn("disk full", { path });';
  expect([...explainLogLines([aSource(tag, call), aSource(call)])]).toEqual([["disk full", "Free some space."]]);
  expect(() => explainLogLines([aSource(call)])).toThrow('src/a.ts: "disk full"');
  expect(() => explainLogLines([aSource(tag, "run();")])).toThrow("no warning or error follows");
});
