// Only model/volumes/copies writes the home and the copies of a volume's row, and only it reads their states.
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { readSources, type SourceFile, sourceFile } from "./source.ts";

const owner = /^(model\/volumes\/copies|store\/migrations|gen)\//;
const stateFields = "hasReplicaWrites|hasLostWrites|failover|examination|isUnasked|setAsideName";
const listFields = `${stateFields}|staleWrites|oldCopies|lostCopy`;

/** These objects are no rows. */
const others: Readonly<Record<string, string>> = {
  "manager/volumes/mover/arrival.ts": "home",
  "manager/volumes/mover/facts.ts": "copies",
  "scheduler/homes/replica-tracker.ts": "copies",
};

function handlesRows({ imports }: SourceFile, text: string): boolean {
  return (
    imports.some(({ target }) => target === "gen/skep/v1/volume.ts") ||
    /\.table\("(volume|replicaCopies)"\)|\("(volume|replicaCopies)", /.test(text)
  );
}

/** The text of each pair of braces without the brackets inside it, and what surrounds the pair. */
function bracesIn(code: string): readonly { before: string; inside: string; after: string }[] {
  const open: { at: number; inside: string }[] = [];
  const found = [];
  for (let at = 0; at < code.length; at++) {
    const char = code.charAt(at);
    const closed = "}])".includes(char) ? open.pop() : undefined;
    const innermost = open.at(-1);
    if ("{[(".includes(char)) open.push({ at, inside: "" });
    else if (innermost) innermost.inside += char;
    if (closed && char === "}")
      found.push({ ...closed, before: code.slice(0, closed.at).slice(-30), after: code.slice(at + 1, at + 30) });
  }
  return found;
}

/** The fields that an object literal sets, or that the code reads although they store a state. */
function misusedFields({ code }: SourceFile): readonly string[] {
  const keysIn = (inside: string, names: string) =>
    [...inside.matchAll(new RegExp(`(?:^|,)\\s*(${names})\\s*(?=[,:]|$)`, "g"))].map(([, key = ""]) => key);
  const inBraces = bracesIn(code).flatMap(({ before, inside, after }) => {
    if (inside.includes(";") || /(im|ex)port (type )?$/.test(before)) return [];
    const isPattern = /^\s*(=[^=]|:\s*[A-Z]|of\b|(,[\w\s,]*)?\)\s*(:[^=;]*)?=>)/.test(after);
    if (isPattern) return keysIn(inside, stateFields);
    const isRow = inside.includes("...") || /Volume\.(fromPartial|create)\($/.test(before);
    return keysIn(inside, isRow ? `${listFields}|home|copies` : listFields);
  });
  const read = [...code.matchAll(new RegExp(`[^.]\\.(${stateFields})\\b(?!\\()`, "g"))].map(([, key = ""]) => key);
  return [...new Set([...inBraces, ...read])];
}

function violations(files: readonly (readonly [SourceFile, string])[]): readonly string[] {
  return files
    .filter(([file, text]) => !owner.test(file.path) && handlesRows(file, text))
    .flatMap(([file]) => misusedFields(file).map((field) => `${file.path}: ${field}`));
}

test("no other file writes the home or the copies, or reads their states", () => {
  const files = readSources("src").map((file) => [file, readFileSync(`src/${file.path}`, "utf8")] as const);
  expect(violations(files)).toEqual(Object.entries(others).map(([path, field]) => `${path}: ${field}`));
});

test.each([
  ["home", 'tx.put("volume", { ...row, home: to });'],
  ["home", 'tx.put("volume", Volume.fromPartial({ id, home }));'],
  ["copies", 'tx.put("volume", { ...row, move: { to }, copies });'],
  ["oldCopies", 'const fields = { oldCopies: [] }; tx.put("volume", { ...row, ...fields });'],
  ["hasReplicaWrites", 'view.table("volume").get(id)?.copies[0].hasReplicaWrites;'],
  ["copies", 'tx.put("replicaCopies", { ...row, copies: [] });'],
  ["failover", 'const { failover } = view.table("volume").get(id).copies[0];'],
])("a use of %s is found in %s", (field, text) => {
  expect(violations([[sourceFile("manager/other.ts", text), text]])).toEqual([`manager/other.ts: ${field}`]);
});
