// `backup files`: what the leader allows, and what a download may do to the user's disk.

import { chmodSync, readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import * as fc from "fast-check";
import tar from "tar-stream";
import { describe, expect, test } from "vitest";
import { frameOf } from "../../../src/base/index.ts";
import { runCli } from "../../../src/cli/index.ts";
import { archiveFrames } from "../../../src/docker/index.ts";
import { findSavedPath } from "../../../src/manager/backups/recovery/saved-path.ts";
import { bytesOfPath, savedPathOf } from "../../../src/model/index.ts";
import { parseSavedFile, parseSavedNames } from "../../../src/restic/files.ts";
import { startSwarm } from "../../scenarios/previews/support.ts";
import { SeededRandom } from "../../simulator/index.ts";
import { newDirectory, writeTree } from "../../support/project-files.ts";
import { freshSeed } from "../../support/seeds.ts";
import { commandLineOf } from "../support/cluster.ts";
import { answer, daemon, fakeIo } from "../support/io.ts";

test("another stack's deployer cannot read a snapshot's files, and each download is audited", async () => {
  const { cluster, ok, skep, deployed, deployer } = await startSwarm({ hosts: 1, hasData: true });
  await deployed("shop", "services: {db: {image: db, volumes: [data:/data]}}\nvolumes: {data: {}}");
  await ok("backup init /mnt/backups");
  await ok("backup run -q shop_data");
  const directory = newDirectory();
  expect((await ok("backup files shop_data")).out).toMatch(/^TYPE .*PATH\nfile +644 +0:0 .* content\n$/);
  expect((await ok(`backup files -q shop_data /content -o ${directory}`)).out).toBe(`${directory}/content\n`);
  expect((await ok("audit --filter action=reveal --format {{.Name}}")).out).toContain("shop_data");
  const ci = await deployer("ci", ["blog"]);
  for (const [run, line, text] of [
    [ci.skep, "shop_data", "permission denied"],
    [ci.skep, `shop_data content -o ${directory}/new`, "permission denied"],
    [commandLineOf(cluster, { lacks: /files$/ }), "shop_data", "this command needs a newer Skep"],
    [skep, "shop_data data/content", 'has no "data/content": give a path from the root of the volume'],
    [skep, "shop_data a/../../b", 'without ".."'],
    [skep, "shop_data --at 9d", "the oldest snapshot"],
    [skep, "@state", "invalid volume name"],
    [skep, "shop_data -o .", "--output requires the PATH"],
    [skep, `shop_data content -o ${directory}`, "content already exists"],
    [skep, `shop_data content -o ${directory}/none/`, "no such file or directory"],
  ] as const)
    expect(await run(`backup files ${line}`), line).toMatchObject({ exit: 1, err: expect.stringContaining(text) });
  expect(readdirSync(directory)).toEqual(["content"]);

  const refuses = async (run: typeof skep, line: string, text: string) =>
    expect(await run(`backup restore ${line}`), line).toMatchObject({ exit: 1, err: expect.stringContaining(text) });
  await refuses(ci.skep, "shop_data content", "permission denied");
  // An older leader must not take the request for that of the whole volume.
  await refuses(commandLineOf(cluster, { lacks: /restore-path$/ }), "-y shop_data content", "needs a newer Skep");
  await refuses(skep, "shop_data nosuch", 'has no "nosuch"');
  await refuses(skep, "shop_data ../content", 'without ".."');
  await refuses(skep, "-y shop_data ", "must not be empty");
  await refuses(skep, "--as copy shop_data content", "--as applies to a whole volume");
  await refuses(skep, "--overwrite shop_data content", "--overwrite applies to a whole volume");
});

describe("a user's path", () => {
  const trees: Readonly<Record<string, readonly (readonly [name: string, type: string, linktarget?: string])[]>> = {
    "": [
      ["caf\\xe9", "dir"],
      ["x\\xe8", "file"],
      ["x\\xe9", "file"],
      ["y\\\\xe9", "file"],
      ["y\\xe9", "file"],
      ["etc", "symlink", "/etc"],
      ["out", "symlink", "../a"],
    ],
    "caf\udce9": [
      ["\\xe2\\x82\\n\\u00a0é", "file"],
      ["now", "symlink", "../v1/./"],
    ],
  };
  const find = (path: string) =>
    findSavedPath(path, "it", async (directory) =>
      parseSavedNames({ nodes: trees[directory]?.map(([name, type, linktarget]) => ({ name, type, linktarget })) }),
    );

  test.each([
    ["caf\ufffd", "636166e9"],
    ["caf\\xe9/\ufffd\n\u00a0é", "636166e92fe2820ac2a0c3a9"],
    ["x\\xe8", "78e8"],
    ["y\\xe9", "795c786539"],
  ])("%j finds its bytes", async (path, hex) => {
    expect(Buffer.from(bytesOfPath(await find(path))).toString("hex")).toBe(hex);
  });

  test.each([
    ["x\ufffd", /several names .* give one of .*xe8.*xe9/],
    ["caf\ufffd/now/a/b", "give the path v1/a/b"],
    ["etc/passwd", 'symlink to "/etc", and follows no symlink: give the real path'],
    ["out/b", "give the real path"],
    ["x\\xe8/a", "as a file, not as a directory"],
    ["caf", 'has no "caf"'],
  ])("%j is refused with advice that applies", (path, text) => expect(find(path)).rejects.toThrow(text));
});

test("no path of a user or of restic leaves the volume", async () => {
  const path = fc.array(fc.constantFrom("/", "..", ".", "a", "tree", "\0", " ")).map((parts) => parts.join(""));
  const isInside = (text: string, other: unknown): void => {
    const outcome = (): string => {
      try {
        return `/${savedPathOf(text)}/`;
      } catch (error) {
        return String(error).replace(/.*invalid path.*/s, "refused");
      }
    };
    expect(outcome()).toMatch(/^(refused|\/\/|(\/(?!\.\.?\/)[^/\0]+)+\/)$/);
    const file = parseSavedFile({ path: `/tree/${text}`, type: other, mtime: other, mode: other }, "a");
    expect(file?.path ?? "a").toMatch(/^a(\/|$)/);
    expect(new Date(file?.modifiedMs ?? 0).toISOString()).toBeTruthy();
  };
  await fc.assert(fc.property(path, fc.jsonValue(), isInside), { numRuns: 300 });
});

describe("the download of a directory", () => {
  const Snapshot = { ID: "ab".repeat(32), Time: "2026-01-02T00:00:00Z" };
  const File = { Path: "a/t", Type: "directory", Mode: 0o750, ModifiedAt: Snapshot.Time };
  const frame = (kind: keyof typeof archiveFrames, text: string | Buffer) =>
    frameOf(archiveFrames[kind], Buffer.from(text));

  async function download(
    headers: readonly Parameters<tar.Pack["entry"]>[0][],
    output: string,
    end = frame("result", "{}"),
  ) {
    const pack = tar.pack();
    for (const header of headers) pack.entry({ ...header }, header.type === "file" ? "new" : "");
    pack.finalize();
    const archive = frame("bytes", await buffer(pack));
    async function* body(isListing: boolean) {
      yield* isListing ? [frame("result", JSON.stringify({ Snapshot, File }))] : [archive, end];
    }
    const io = fakeIo({
      transport: daemon((_, path) => ({ ...answer(200, {}), body: body(path.includes("/files")) })),
    });
    return { exit: await runCli(["backup", "files", "-q", "data", "a/t", "-o", output], io), err: io.err() };
  }

  const files = [
    { name: "t/sub", type: "directory", mode: 0o500 },
    { name: "t/sub/f", type: "file", mode: 0o4755 },
  ] as const;

  test("has the saved modes without setuid", async () => {
    const directory = newDirectory();
    expect(await download(files, directory)).toEqual({ exit: 0, err: "" });
    // Only root could clean up a read-only directory.
    chmodSync(join(directory, "t/sub"), 0o700);
    expect(["t", "t/sub/f"].map((name) => statSync(join(directory, name)).mode & 0o7777)).toEqual([0o750, 0o755]);
  });

  test.each([
    ["fails after its last byte", files, frame("failure", "the repository is damaged"), "is damaged"],
    ["loses its connection", files, new Uint8Array(), "the connection was lost"],
    ["has one name twice", [...files, files[1]], undefined, "two names in the archive are both t/sub/f"],
  ])("that %s leaves nothing", async (_, headers, end, text) => {
    const directory = newDirectory();
    expect(await download(headers, directory, end)).toEqual({ exit: 1, err: expect.stringContaining(text) });
    expect(readdirSync(directory)).toEqual([]);
  });

  test("changes nothing outside its destination, whatever its names and links", async () => {
    const random = new SeededRandom(freshSeed(1));
    const one = <T>(items: readonly T[]): T => random.pick(items) as T;
    const base = writeTree(newDirectory(), { "outside/a": "old" });
    const outside = join(base, "outside");
    const names = ["t", "t/a", "t/a", "t/b", "t/a/a", "t/b/a", "t/../outside/a", "../outside", "..", outside];
    const entry = () => ({
      name: one(names),
      linkname: one([...names, `${outside}/a`]),
      type: one(["file", "directory", "symlink", "link", "fifo"] as const),
    });
    const state = () => [
      readdirSync(base).filter((name) => !/^\d+$/.test(name)),
      [outside, join(outside, "a")].map((path) => statSync(path).ctimeMs),
      readFileSync(join(outside, "a"), "utf8"),
    ];
    const before = state();
    const exits = new Set<number>();
    for (let round = 0; round < 100; round++) {
      const headers = [entry(), entry(), entry()].slice(round % 3);
      exits.add((await download(headers, join(base, String(round)))).exit);
      expect(state(), JSON.stringify(headers)).toEqual(before);
    }
    expect(exits).toEqual(new Set([0, 1]));
  });
});
