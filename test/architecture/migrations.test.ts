// Only store/migrations knows how earlier releases shaped their rows. The compiler keeps a retired field from every other
// file, because the row's type lacks it. These tests cover the other ways to tell an old row.

import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { oldestRunningLevel } from "../../src/store/index.ts";
import { readSources, type SourceFile, sourceFile } from "./source.ts";

const owner = /^(store\/migrations|gen)\//;

/** The files that register every table, or convert rows as they are encoded and decoded. */
const exceptions = [
  "manager/control/access/confinement/guard.ts: leftGuards",
  "store/change.ts: leftGuards",
  "store/change.ts: store/migrations/rows.ts",
  "store/format.ts: store/migrations/rows.ts",
  "store/index.ts: store/migrations/index.ts",
  "store/schema.ts: leftGuards",
];

function knowledgeIn({ path, code, imports }: SourceFile): readonly string[] {
  const imported = imports.map(({ target }) => target).filter((target) => /\bmigrations(\/|\.ts)/.test(target));
  const names =
    code.match(/\b(leftGuards|isFillingProtection)\b|\._unknownFields\b|\bservice\??\.maintenance\b/g) ?? [];
  const levels = [...code.matchAll(/\b(?:clusterLevel\([^()]*\)|cluster\??\.level) *[<>=!]=*? *(\d+)/g)]
    .filter(([, level]) => Number(level) <= oldestRunningLevel)
    .map(([text]) => text);
  return [...new Set([...imported, ...names, ...levels])].map((what) => `${path}: ${what}`);
}

test("no other file imports a migration, reads what only they use, or asks for an old level", () => {
  const files = readSources("src").filter(({ path }) => !owner.test(path));
  expect(files.flatMap(knowledgeIn).toSorted()).toEqual(exceptions);
});

test.each([
  'import { VolumeLists } from "../gen/skep/v1/migrations.ts";',
  'import { upgraded } from "../store/migrations/rows.ts";',
  "const old = row._unknownFields;",
  "if (view.cluster?.isFillingProtection) return;",
  "if (clusterLevel(view.cluster) < 6) return;",
  "if (cluster.level >= 2) return;",
])("%s is found", (text) => {
  expect(knowledgeIn(sourceFile("manager/loop.ts", text))).toHaveLength(1);
});

test("each field of migrations.proto is reserved in the row that had it", () => {
  const proto = (name: string) => readFileSync(`proto/skep/v1/${name}.proto`, "utf8");
  const bodyOf = (name: string, text: string) => new RegExp(`^message ${name} \\{.*?^\\}`, "ms").exec(text)?.[0] ?? "";
  const numbersIn = (text: string) => (text.match(/\d+(?=[,;])/g) ?? []).map(Number);
  const retired = [...proto("migrations").matchAll(/`(\w+)` up to level.*\nmessage (\w+)/g)];
  expect(retired.length).toBeGreaterThanOrEqual(3);
  for (const [, row = "", name = ""] of retired) {
    const reserved = bodyOf(row, proto("objects") + proto("volume")).match(/reserved \d.*/g) ?? [];
    expect(numbersIn(reserved.join()), name).toEqual(
      expect.arrayContaining(numbersIn(bodyOf(name, proto("migrations")))),
    );
  }
});
