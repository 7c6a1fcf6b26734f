// Only `sourceRoleOf` decides what is data, and only `dataUsesOf` asks it about a service's mounts.
// A second definition would disagree with it sooner or later.
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { readSources, type SourceFile, sourceFile } from "./source.ts";

/** Asks whether a mount is writable. */
const testsWritable = /![\w.?]*\b[rR]eadOnly\b|\b[rR]eadOnly\)? (\|\||===|!==)/;

/** These ask it for another purpose than data. */
const others: Readonly<Record<string, string>> = {
  "model/volumes/uses.ts": "passes a mount to the rule",
  "model/volumes/data.ts": "merges the uses of one volume, which dataUsesOf has found",
  "compose/convert/pre-start.ts": "a warning about a Compose file, which has no stored spec yet",
  "compose/convert/groups.ts": "the groups of a Compose file, which has no stored spec yet",
  "model/volumes/unnamed.ts": "the volume that can take the files of an anonymous volume",
  "worker/container/role-socket.ts": "the container's root file system",
  "manager/control/previews/rules.ts": "a preview may write no path of a host, also one that holds no data",
  "cli/flags/mount.ts": "the options of a flag",
};
/** Docker's engine and Docker's swarm have their own rules. */
const independent = /^(gen|engine|migration)\//;

function secondDefinitions(files: readonly SourceFile[]): readonly string[] {
  return files
    .filter(({ path, code }) => testsWritable.test(code) && !independent.test(path) && !Object.hasOwn(others, path))
    .map(({ path }) => path);
}

const files = readSources("src");

test("no other file picks the writable mounts", () => {
  expect(secondDefinitions(files)).toEqual([]);
});

test("each exception is still needed", () => {
  const needed = files.filter(({ path, code }) => Object.hasOwn(others, path) && testsWritable.test(code));
  expect(needed.map(({ path }) => path).sort()).toEqual(Object.keys(others).sort());
});

test.each([
  ["model/volumes/other.ts", "mounts.filter(({ readOnly }) => !readOnly)"],
  ["manager/engine/a.ts", "if (mount.readOnly || isSocket(mount)) continue;"],
  ["cli/flags/mounts.ts", "Mounts.filter((each) => each.Type === 'bind' && !each.ReadOnly)"],
])("a second definition in %s is found", (path, text) => {
  expect(secondDefinitions([sourceFile(path, text)])).toEqual([path]);
});

/** Restates the rule of `sourceRoleOf`: asks in one expression whether a source is written or a file, and is no system path. */
const restatesRule =
  /\b(isWritten|isFile|[rR]eadOnly)\b[^;{}]*(&&|\|\|) !?isDataSource\(|isDataSource\([^;{}]*\b(isWritten|isFile|[rR]eadOnly)\b/;

test("no other file restates the rule for a path's role", () => {
  const planted = [
    sourceFile("scheduler/a.ts", "return isWritten && isBindDirectory(id) && isDataSource(id);"),
    sourceFile("store/b.ts", "if (!isDataSource(copy.name) || copy.isFile) return false;"),
  ];
  const found = [...files, ...planted].filter(({ path, code }) => restatesRule.test(code) && !independent.test(path));
  expect(found.map(({ path }) => path)).toEqual(planted.map(({ path }) => path));
});

/** A row of the `revision` table lacks the retained anonymous volumes, which `revisionOf` and `specOf` add. */
function unresolvedReaders(sources: readonly { path: string; text: string }[]): readonly string[] {
  const asksForData =
    /\b(allMountsOf|dataUsesOf|(written|local|shared|dumpable)DataOf|singleWriter\w+|hasLocalMounts|volumesToMove|dataUserForSpec|oneOffSpec)\(/;
  return sources
    .filter(({ text }) => text.includes('table("revision")') && asksForData.test(text))
    .map(({ path }) => path);
}

test("code that asks for a service's data never reads a stored revision directly", () => {
  const harmless = [
    // It finds the stack of a retained volume in the volume's row.
    "manager/control/access/limited/sight.ts",
    // It looks only at bind mounts.
    "manager/control/volumes/mounted-directories.ts",
  ];
  const planted = { path: "scheduler/other.ts", text: 'localDataOf(view.table("revision").get(id).spec, id, 1)' };
  const texts = files.map(({ path }) => ({ path, text: readFileSync(`src/${path}`, "utf8") }));
  expect(unresolvedReaders([...texts, planted]).toSorted()).toEqual([...harmless, planted.path]);
});
