// Sent files are laid over a folder that tasks write.

import * as fs from "node:fs";
import { dirname, join } from "node:path";
import process from "node:process";
import fc from "fast-check";
import { describe, expect, test } from "vitest";
import { HostLaidFolders } from "../../../src/worker/host/index.js";
import { newFolder, owner, treeOf, writeTree } from "../../support/project-files.js";

const { signal } = new AbortController();

type Files = Readonly<Record<string, string>>;

function newNode() {
  const top = newFolder();
  const [path, outside, records] = [join(top, "srv/shop/conf"), join(top, "outside"), join(top, "records")];
  writeTree(outside, { a: "of the host" });
  let count = 0;
  const layFrom = (source: string) =>
    new HostLaidFolders(records).lay({ source, path, owner, onlyIfEmpty: false }, signal);
  /** A text is a single file. */
  const copyOf = (files: Files | string): string => {
    const source = join(top, `copy${++count}/files`);
    if (typeof files === "string") writeTree(dirname(source), { files });
    else writeTree(fs.mkdirSync(source, { recursive: true }) ? source : "", files);
    return source;
  };
  return {
    path,
    outside,
    records,
    copyOf,
    layFrom,
    lay: async (files: Files | string) => (await layFrom(copyOf(files))).map((each) => each.slice(path.length + 1)),
    write: (files: Files) => writeTree(path, files),
    texts: () => textsOf(path),
    isUnchanged: async () => (await new HostLaidFolders(records).describe(path))?.isUnchanged,
  };
}

function textsOf(folder: string): Files {
  const files = Object.entries(treeOf(folder)).filter(([, text]) => /^\d+ /.test(text));
  return Object.fromEntries(files.map(([name, text]) => [name, text.slice(4)]));
}

describe.runIf(process.platform === "linux")("laying files", () => {
  test("new content replaces old content, and a file that left the project goes", async () => {
    const node = newNode();
    await node.lay({ a: "1", "old/b": "1", same: "1" });
    expect(await node.lay({ a: "2", "new/c": "2", same: "1" })).toEqual([]);
    expect(Object.keys(treeOf(node.path))).toEqual(["a", "new", "new/c", "same"]);
    expect([node.texts()["a"], await node.isUnchanged()]).toEqual(["2", true]);
  });

  test("what a task wrote or deleted stays so, and only a conflict is named", async () => {
    const node = newNode();
    await node.lay({ both: "1", own: "1", left: "1", deleted: "1" });
    node.write({ both: "task", own: "task", left: "task", upload: "task", taken: "task" });
    fs.rmSync(join(node.path, "deleted"));
    expect(await node.lay({ both: "2", own: "1", deleted: "1", taken: "2" })).toEqual(["both", "taken"]);
    expect(node.texts()).toEqual({ both: "task", own: "task", left: "task", upload: "task", taken: "task" });
    expect(await node.isUnchanged()).toBe(false);
  });

  test("a conflict is named until both sides agree, and then the file follows the project again", async () => {
    const node = newNode();
    await node.lay({ a: "1" });
    node.write({ a: "task" });
    expect([await node.lay({ a: "2" }), await node.lay({ a: "2" }), await node.lay({ a: "task" })]).toEqual([
      ["a"],
      ["a"],
      [],
    ]);
    expect([await node.lay({ a: "3" }), node.texts()]).toEqual([[], { a: "3" }]);
  });

  test("modes and links arrive, and a new mode alone is a change", async () => {
    const node = newNode();
    const [first, second] = [node.copyOf({ run: "1" }), node.copyOf({ run: "1" })];
    fs.chmodSync(join(second, "run"), 0o755);
    fs.symlinkSync(node.outside, join(second, "link"));
    for (const source of [first, second]) await node.layFrom(source);
    expect(treeOf(node.path)).toEqual({ run: "755 1", link: `-> ${node.outside}` });
  });

  test("a link that a task puts in the place of a folder leads no write and no removal to the host", async () => {
    const node = newNode();
    await node.lay({ "d/a": "of the host" });
    act(node, "link", "d", "");
    expect([await node.lay({ "d/b": "2" }), treeOf(node.outside)]).toEqual([["d/b"], { a: "644 of the host" }]);
  });

  test("a single file takes the place of the empty folder that an engine made for it", async () => {
    const node = newNode();
    fs.mkdirSync(node.path, { recursive: true });
    for (const text of ["1", "2"]) await node.lay(text);
    expect([fs.readFileSync(node.path, "utf8"), await node.isUnchanged()]).toEqual(["2", true]);
    fs.writeFileSync(node.path, "task");
    expect([await node.lay("3"), fs.readFileSync(node.path, "utf8")]).toEqual([[""], "task"]);
  });

  test("a restored folder has no record, so each file that differs stays and is named", async () => {
    const node = newNode();
    await node.lay({ a: "2", b: "2" });
    fs.renameSync(node.path, `${node.path}.aside`);
    node.write({ a: "1" });
    expect([await node.lay({ a: "2", b: "2" }), node.texts()]).toEqual([["a"], { a: "1", b: "2" }]);
  });

  test("after a laying that broke off, a rollback still replaces the new files", async () => {
    const node = newNode();
    await node.lay({ a: "1", b: "1" });
    // The folder stands in the way of the next write in `sub`.
    fs.mkdirSync(join(node.path, "sub/.skep-unfinished"), { recursive: true });
    await expect(node.lay({ a: "2", b: "2", "sub/c": "2" })).rejects.toThrow(
      `writing the project's files to ${node.path} failed`,
    );
    expect(node.texts()).toEqual({ a: "2", b: "2" });
    expect([await node.lay({ a: "1", b: "1" }), node.texts()]).toEqual([[], { a: "1", b: "1" }]);
  });

  const name = fc.constantFrom("a", "d", "d/a", "d/e/a");
  const release = fc.dictionary(name, fc.constantFrom("1", "2", "3"), { minKeys: 2, maxKeys: 3 }).map((files) => {
    const isFolder = (each: string) => Object.keys(files).some((other) => other.startsWith(`${each}/`));
    return Object.fromEntries(Object.entries(files).filter(([each]) => !isFolder(each)));
  });
  const step = fc.oneof(
    { weight: 3, arbitrary: release.map((files) => ({ kind: "deploy", files }) as const) },
    { weight: 2, arbitrary: fc.record({ kind: fc.constantFrom("write", "write", "delete", "link"), name }) },
  );

  test("after any deploys and writes, a task's files stay, the host's stay, and the project's arrive or are named", async () => {
    const property = fc.asyncProperty(release, fc.array(step, { minLength: 4, maxLength: 9 }), async (first, steps) => {
      const node = newNode();
      /** The paths that a task has written, deleted or replaced. */
      const touched = new Set<string>();
      const isTouched = (each: string) =>
        [...touched].some((other) => `${each}/`.startsWith(`${other}/`) || other.startsWith(`${each}/`));
      const sent: Files[] = [first];
      await node.lay(first);
      for (const [at, next] of steps.entries()) {
        if (next.kind !== "deploy") {
          if (act(node, next.kind, next.name, `task ${at}`)) touched.add(next.name);
          continue;
        }
        const ofTask = (text: string) => /task|^->/.test(text);
        const written = Object.entries(treeOf(node.path)).filter(([, text]) => ofTask(text));
        const kept = await node.lay(next.files);
        const texts = node.texts();
        expect(treeOf(node.path)).toMatchObject(Object.fromEntries(written));
        expect(treeOf(node.outside)).toEqual({ a: "644 of the host" });
        for (const [each, text] of Object.entries(next.files)) {
          const isNamed = kept.some((other) => `${each}/`.startsWith(`${other}/`));
          // A task may have changed a file that the project has not.
          const mayDiffer = isTouched(each) && sent.some((files) => files[each] === text);
          if (!isNamed && !mayDiffer) expect([each, texts[each]]).toEqual([each, text]);
        }
        expect(kept.filter((each) => !isTouched(each))).toEqual([]);
        expect(
          Object.keys(texts).filter((each) => !(each in next.files) && !ofTask(texts[each] ?? "") && !isTouched(each)),
        ).toEqual([]);
        sent.push(next.files);
      }
    });
    await fc.assert(property, { seed: 1, numRuns: 25 });
  });
});

/** Acts as a task, whose links lead nowhere on the host. False: it did nothing. */
function act(node: ReturnType<typeof newNode>, kind: string, name: string, text: string): boolean {
  const tree = treeOf(node.path);
  if (Object.keys(tree).some((above) => name.startsWith(`${above}/`) && !tree[above]?.endsWith("/"))) return false;
  const path = join(node.path, name);
  fs.rmSync(path, { recursive: true, force: true });
  if (kind === "write") node.write({ [name]: text });
  if (kind === "link") {
    fs.mkdirSync(dirname(path), { recursive: true });
    fs.symlinkSync(node.outside, path);
  }
  return true;
}
