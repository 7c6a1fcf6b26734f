// What a deploy does when a mount of the file differs from the mount in the swarm.

import { expect, test } from "vitest";
import type { CommandContext } from "../../../src/cli/command.js";
import { folderChanges, judgeFolderChange } from "../../../src/cli/commands/stack/folder-changes.js";
import { withKeptFolders } from "../../../src/cli/commands/stack/folders.js";
import type { FolderContent, Service } from "../../../src/docker/index.js";
import { folderKey } from "../../../src/model/index.js";
import { load } from "../../compose/support.js";
import { fakeWorld } from "../support/world.js";

async function stackIn(user: string, mounts: string, key = "db") {
  const [HOME, PWD] = [`/${user}`, `/${user}/app`];
  const file = `services: {${key}: {image: db, volumes: [${mounts}]}}\nvolumes: {data: }`;
  return (await load(file, { name: "demo", workingFolder: PWD, env: { HOME, PWD } })).stack();
}

async function changesOf(before: string, after: string, key?: string) {
  const members = (await stackIn("alice", before)).services.map(({ spec }) => ({ Spec: spec }) as Service);
  return folderChanges(await stackIn("bob", after, key), members, []);
}

test.each([
  ["./data:/d", "./data:/d", ["checkout /alice/app/data"]],
  ["./data:/d", "./data-$COMPOSE_PROJECT_NAME:/d", ["deeper /alice/app/data"]],
  ["./data:/d", "./data:/other", ["checkout /alice/app/data"]],
  ["../data:/d", "../data:/d", ["checkout /alice/data"]],
  ["~/data:/d", "~/data:/d", ["checkout /alice/data"]],
  ["$PWD/data:/d", "$PWD/data:/d", ["checkout /alice/app/data"]],
  ["./data:/d, ./x/data:/x", "./data:/d, ./x/data:/x", ["checkout /alice/app/data", "checkout /alice/app/x/data"]],
  ["./data:/d", "./data/shop:/d", ["deeper /alice/app/data"]],
  ["./data:/d", "data:/d", ["volume /alice/app/data"]],
  ["./data:/d", "/mnt/data:/d", []],
  ["./data:/d", "./other:/d", []],
  [".:/app", ".:/app", []],
  ["'./html:/d:ro'", "'./html:/d:ro'", []],
  ["./a.conf:/etc/a.conf", "./a.conf:/etc/a.conf", []],
])("%s from one checkout, and then %s from another", async (before, after, expected) => {
  expect((await changesOf(before, after)).map(({ kind, from }) => `${kind} ${from}`)).toEqual(expected);
});

test("a service with a new key finds the folder of the old key", async () => {
  expect(await changesOf("./data:/d", "./data:/d", "postgres")).toMatchObject([{ from: "/alice/app/data" }]);
});

test.each([
  ["files", "missing", "keep"],
  ["files", "blank", "keep"],
  ["unknown", "unknown", "keep"],
  ["missing", "missing", "keep"],
  ["missing", "files", "change"],
  ["files /shared", "files /shared", "change"],
  ["files /a", "files /b", "refuse"],
  ["unknown", "files /b", "refuse"],
])("an old folder with '%s' and a new folder with '%s': %s", async (old, next, expected) => {
  const contentOf = (text: string) => ({ Content: text.split(" ")[0], RealPath: text.split(" ")[1] }) as FolderContent;
  const [change] = await changesOf("./data:/d", "./data:/d");
  const verdict = change && judgeFolderChange(change, [contentOf(old), contentOf(next)]);
  expect(typeof verdict === "object" ? "refuse" : verdict).toBe(expected);
});

test.each([
  ["env_file: .env", 1],
  ["env_file: [.env, staging.env]", 0],
  ["env_file: .env, environment: [URL]", 0],
])("--env-file beside '%s' gives %i warnings", async (keys, count) => {
  const files = {
    "compose.yaml": `services: {a: {image: a, ${keys}}}`,
    ".env": "SAME=1\nURL=a",
    "staging.env": "SAME=1\nURL=b",
  };
  const { warnings } = await load(files, { envFiles: ["staging.env"] });
  expect(warnings.all).toEqual(
    Array(count).fill(expect.stringContaining(".env:2: URL: the containers get this value")),
  );
});

test("a folder's backups keep their name, and similar paths get different names", () => {
  expect(folderKey("/srv/shop/data")).toMatchInlineSnapshot(`"_srv-shop-data-4b8f64fc478f"`);
  expect(folderKey("/srv/shop-data")).not.toBe(folderKey("/srv/shop/data"));
});

test("a suggested command quotes a path with a space", async () => {
  const [change = expect.unreachable()] = await changesOf("./my data:/d", "data:/d");
  const verdict = judgeFolderChange(change, [
    { Name: change.from, Content: "files" },
    { Name: change.to, Content: "missing" },
  ]);
  expect(verdict).toEqual({ refusal: expect.stringContaining('skep volume convert "/alice/app/my data" ') });
});

test.each([
  [undefined, true],
  ["shop_data", false],
])("a deploy on a folder converted to %s recommends a conversion: %s", async (ConvertedTo, recommends) => {
  const world = fakeWorld({ transport: () => expect.unreachable() });
  const client = {
    negotiate: async () => ({ isSkep: true }),
    get: async () => [{ Name: "/alice/app/data", ConvertedTo }],
  };
  await withKeptFolders(await stackIn("alice", "./data:/d"), [], { client, world } as unknown as CommandContext);
  expect(world.err().includes("volume convert")).toBe(recommends);
});
