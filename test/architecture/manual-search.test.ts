// A reader who searches the manual for a standard term finds the guide to that subject first.

import { readdirSync, readFileSync } from "node:fs";
import { expect, test } from "vitest";

const paths = readdirSync("docs", { recursive: true, encoding: "utf8" });
const manual = Object.fromEntries(
  paths
    .filter((path) => /^(learn|guides|reference)\/.+\.md$/.test(path))
    .map((path) => [path, readFileSync(`docs/${path}`, "utf8")]),
);

test.each([
  ["persistent volume", "storage"],
  ["bind mount", "storage"],
  ["stateful", "storage"],
  ["incremental backup", "backups"],
  ["latency", "monitoring"],
  ["timeout", "troubleshooting"],
  ["health check", "services"],
  ["load balancing", "networks"],
  ["high availability", "operating"],
  ["disaster recovery", "recovery"],
  ["RBAC", "access"],
  ["dashboard", "monitoring"],
])("a search for %j ranks the guide %s first", (term, guide) => {
  expect(search(manual, term)[0]).toBe(`guides/${guide}.md`);
});

test("the search ranks titles above headings above text, and finds no paraphrase or link target", () => {
  const pages = {
    paraphrase: "# Response time\nSee [this page](latency.md).",
    text: "# Sites\nLatency, latency and latency.",
    subheading: "# Sites\n### Latency",
    heading: "# Sites\n## Latency",
    title: "# Latency",
  };
  expect(search(pages, "latency")).toEqual(["title", "heading", "subheading", "text"]);
});

/** Ranks the matching pages as a documentation site does: by their highest matching heading, then by matching lines. */
function search(pages: Readonly<Record<string, string>>, term: string): readonly string[] {
  const textLevel = 7;
  return Object.entries(pages)
    .map(([path, text]) => {
      const prose = text.replace(/```.*?```|\]\([^)]*\)/gs, "").toLowerCase();
      const lines = prose.split("\n").filter((line) => line.includes(term.toLowerCase()));
      const level = Math.min(...lines.map((line) => /^#+/.exec(line)?.[0].length ?? textLevel));
      return { path, level, matches: lines.length };
    })
    .filter(({ matches }) => matches > 0)
    .sort((a, b) => a.level - b.level || b.matches - a.matches)
    .map(({ path }) => path);
}
