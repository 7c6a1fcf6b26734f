// The package that a CLI from npm makes of its own files and two downloads.

import { createHash } from "node:crypto";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { gunzipSync } from "node:zlib";
import tar from "tar-stream";
import { expect, onTestFinished, test } from "vitest";
import { ownOffers } from "../../src/cli/machines/own-package.ts";
import { writeTree } from "../support/project-files.ts";
import { fakeIo } from "./support/io.ts";

const pinned = () => JSON.parse(readFileSync("packaging/contents.json", "utf8"));

/** Each file contains its own name, unless `serve` changes a download. */
function cliWith(serve = (name: string) => name) {
  const root = mkdtempSync(join(tmpdir(), "skep-own-"));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const contents = pinned();
  const { amd64, arm64 } = contents.architectures;
  for (const each of [amd64.node, amd64.restic, arm64.node, arm64.restic])
    each.sha256 = createHash("sha256").update(basename(each.url)).digest("hex");
  const paths = [...contents.programs, ...contents.files, ...contents.topLevelFiles, amd64.addon, arm64.addon];
  writeTree(root, Object.fromEntries(paths.map((path) => [path, path])));
  writeTree(root, { "packaging/contents.json": JSON.stringify(contents) });
  const urls: string[] = [];
  const io = fakeIo({
    env: { HOME: root, SKEP_DOWNLOAD_MIRROR: "https://ann:secret@mirror.test/skep/" },
    sleepsInRealTime: true,
    transport: () => expect.unreachable(),
    async runProgram(_target, _command, options) {
      const url = /"(.*)"/.exec(options?.input as string)?.[1] ?? "";
      urls.push(url);
      return { code: 0, stdout: serve(basename(url)), stderr: "" };
    },
  });
  const load = async (arch: string) => {
    const offers = await ownOffers(root, { ...io, exists: async (path) => existsSync(path) });
    return offers.find((offer) => offer.arch === arch)?.load() ?? expect.unreachable();
  };
  return { load, urls, io, cache: join(root, ".cache/skep/downloads") };
}

function filesIn(bytes: Uint8Array): Promise<Record<string, string>> {
  const files: Record<string, string> = {};
  const archive = tar.extract().on("entry", ({ name }, content, next) => {
    files[name] = "";
    content
      .on("data", (chunk) => {
        files[name] += String(chunk);
      })
      .on("end", next);
  });
  return new Promise((resolve) => archive.on("finish", () => resolve(files)).end(gunzipSync(bytes)));
}

test.each([
  ["amd64", "x64"],
  ["arm64", "arm64"],
])("the package for %s has that architecture's programs", async (arch, nodeName) => {
  const { bytes, build } = await cliWith().load(arch);
  const files = await filesIn(bytes);
  expect(files).toMatchObject({
    "skep/node.tar.gz": `node-linux-${nodeName}-${build?.node}.tgz`,
    "skep/bin/restic.bz2": expect.stringContaining(`linux_${arch}`),
    "skep/install.sh": "packaging/install.sh",
    "skep/release.json": `${JSON.stringify({ ...build, arch })}\n`,
  });
  expect(Object.keys(files).filter((name) => name.includes("prebuilds"))).toEqual([
    `skep/dist/prebuilds/linux-${nodeName}`,
  ]);
});

test.each(["node", "restic"])("a wrong download of %s is refused and not cached", async (program) => {
  const { load, cache, io, urls } = cliWith((name) => (name.startsWith(program) ? "other" : name));
  await expect(load("amd64")).rejects.toThrow(new RegExp(`^https://mirror.test/skep/${program}.* does not match`));
  expect(existsSync(join(cache, basename(urls.at(-1) ?? "")))).toBe(false);
  expect(io.err()).not.toContain("secret");
});

test("a cached file is downloaded again only if it is damaged", async () => {
  const { load, urls, cache } = cliWith();
  await load("amd64");
  const [node = "", restic] = urls;
  writeFileSync(join(cache, basename(node)), "cut");
  await load("amd64");
  expect(urls).toEqual([node, restic, node]);
});

test("the pinned Node has the major version that Skep requires", () => {
  const [major] = pinned().nodeVersion.split(".");
  expect(JSON.parse(readFileSync("package.json", "utf8")).engines.node).toMatch(`>=${major}.`);
});
