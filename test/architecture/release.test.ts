// `npm run release` refuses a Node that would not run on a host. test/e2e/install/packages.long.test.ts installs its files.

import { spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { transformSync } from "esbuild";
import { afterAll, expect, onTestFinished, test } from "vitest";

const directory = mkdtempSync(join(tmpdir(), "skep-release-"));
afterAll(() => rmSync(directory, { recursive: true }));

/** An ELF file that has only a header, its strings and the list of its libraries. */
function elf(machine: number, libraries: readonly string[]): Buffer {
  const strings = Buffer.from(`\0${libraries.join("\0")}\0`);
  const bytes = Buffer.alloc(1_024);
  bytes.write("\x7fELF\x02\x01", "latin1");
  bytes.writeUInt16LE(machine, 0x12);
  bytes.writeUInt16LE(64, 0x28);
  bytes.writeUInt16LE(64, 0x3a);
  bytes.writeUInt16LE(2, 0x3c);
  const sections = [
    { type: 3, start: 256, size: strings.length },
    { type: 6, start: 512, size: 16 * libraries.length },
  ];
  for (const [at, { type, start, size }] of sections.entries()) {
    bytes.writeUInt32LE(type, 64 * (at + 1) + 4);
    bytes.writeUInt32LE(start, 64 * (at + 1) + 0x18);
    bytes.writeUInt32LE(size, 64 * (at + 1) + 0x20);
  }
  strings.copy(bytes, 256);
  for (const [at, name] of libraries.entries()) {
    bytes.writeUInt32LE(1, 512 + 16 * at);
    bytes.writeUInt32LE(strings.indexOf(name), 512 + 16 * at + 8);
  }
  return bytes;
}

const header = (major: number, minor: number): string =>
  `#define NODE_MAJOR_VERSION ${major}\n#define NODE_MINOR_VERSION ${minor}\n#define NODE_PATCH_VERSION 1\n`;
const amd64 = 62;
const arm64 = 183;
const good = {
  "bin/node": elf(amd64, ["libc.so.6"]),
  LICENSE: "Node.js",
  "include/node/node_version.h": header(26, 4),
};

test.each([
  [
    "another architecture",
    { "bin/node": elf(arm64, []) },
    "is a program for arm64, and cannot go into the files for amd64",
  ],
  [
    "further libraries",
    { "bin/node": elf(amd64, ["libc.so.6", "libuv.so.1"]) },
    "needs libuv.so.1, which hosts may lack",
  ],
  ["an archive", { "bin/node": "\x1f\x8b" }, "is no 64-bit Linux program"],
  ["a file that is cut off", { "bin/node": elf(amd64, []).subarray(0, 100) }, "is no 64-bit Linux program"],
  ["an old version", { "include/node/node_version.h": header(26, 3) }, "is Node 26.3.1, and Skep needs >=26.4"],
  ["another program's licence", { LICENSE: "MIT" }, "Node's licence is missing"],
])("a Node with %s makes no release", (name, changes, message) => {
  const home = lay(join(directory, name), { ...good, ...changes });
  const flags = ["--node-amd64", home, "--out", join(home, "out")];
  const { status, stderr } = spawnSync(process.execPath, ["scripts/release.mjs", ...flags], { encoding: "utf8" });
  expect(stderr).toContain(message);
  expect(status).toBe(1);
  expect(readdirSync(home)).not.toContain("out");
});

const restic = (machine: number, words = "restic stdin-from-command", libraries: readonly string[] = []): Buffer =>
  Buffer.concat([elf(machine, libraries), Buffer.from(words)]);

test.each([
  ["another architecture", { restic: restic(arm64) }, "is no Linux program for amd64"],
  ["an old version", { restic: restic(amd64, "restic") }, "is not restic 0.17 or newer"],
  ["libraries", { restic: restic(amd64, undefined, ["libc.so.6"]) }, "needs libc.so.6"],
  ["another program's licence", { restic: restic(amd64) }, "restic's licence is missing"],
])("a restic with %s makes no release", (name, files, message) => {
  const home = lay(join(directory, `restic with ${name}`), { ...good, ...files });
  const flags = ["--node-amd64", home, "--restic-amd64", home, "--out", join(home, "out")];
  const { status, stderr } = spawnSync(process.execPath, ["scripts/release.mjs", ...flags], { encoding: "utf8" });
  expect([status, stderr]).toEqual([1, expect.stringContaining(message)]);
});

function lay(home: string, files: Readonly<Record<string, string | Buffer>>): string {
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(dirname(join(home, path)), { recursive: true });
    writeFileSync(join(home, path), content);
  }
  return home;
}

/** Runs as far as the choice of the Nodes, because the restic is missing. */
function chooseNodes(flags: readonly string[], env = {}): string {
  const words = ["scripts/release.mjs", ...flags, "--restic-amd64", join(directory, "none")];
  return spawnSync(process.execPath, words, { encoding: "utf8", env: { ...process.env, ...env } }).stderr;
}

/** Runs a script at the start of this day. */
const on = (day: string) => ({
  NODE_OPTIONS: `--import "data:text/javascript,Date = class extends Date { constructor(at = '${day}') { super(at) } }"`,
});

test.each([
  [26, "2029-04-30", false],
  [26, "2029-05-01", true],
  [27, "2029-05-01", false],
])("Node %i gets a warning on %s: %s", (major, day, isWarned) => {
  const home = lay(join(directory, `node ${major}`), { ...good, "include/node/node_version.h": header(major, 19) });
  const said = chooseNodes(["--node-amd64", home], on(day));
  expect(said).toContain("none does not exist");
  expect(said.includes(`WARNING: the files for amd64 get Node ${major}.19.1`)).toBe(isWarned);
});

test("--fetch-node takes the newest release of the pinned major version for both architectures, and checks the downloads", () => {
  const major = /"nodeVersion": "(\d+)/.exec(readFileSync("packaging/contents.json", "utf8"))?.[1];
  // This stand-in for curl reads the files of the mirror.
  const bin = join(directory, "bin");
  const curl = 'for url; do [ "$before" != --output ] || exec >"$url"; before=$url; done; cat "$url"';
  mkdirSync(bin);
  writeFileSync(join(bin, "curl"), `#!/bin/sh\n${curl}\n`, { mode: 0o755 });
  const env = { PATH: `${bin}:${process.env["PATH"]}`, NODEJS_ORG_MIRROR: join(directory, "mirror") };
  const source = join(env.NODEJS_ORG_MIRROR, `latest-v${major}.x`);
  const sums = Object.entries({ x64: amd64, arm64 }).map(([arch, machine]) => {
    const name = `node-v0.0.${process.pid}-linux-${arch}`;
    onTestFinished(() => rmSync(join(".cache/packed", name), { recursive: true, force: true }));
    lay(join(source, name), { ...good, "bin/node": elf(machine, []), "include/node/node_version.h": header(26, 9) });
    spawnSync("tar", ["-czf", `${name}.tar.gz`, name], { cwd: source });
    const sum = createHash("sha256").update(readFileSync(join(source, `${name}.tar.gz`)));
    return `${sum.digest("hex")}  ${name}.tar.gz\n`;
  });
  lay(source, { "SHASUMS256.txt": sums.join("").replace(/^\w+/, "0".repeat(64)) });
  expect(chooseNodes(["--fetch-node"], env)).toContain("linux-x64.tar.gz does not match its checksum");
  lay(source, { "SHASUMS256.txt": sums.join("") });
  const said = chooseNodes(["--fetch-node"], { ...env, ...on("2030-01-01") });
  expect(said).toMatch(/for amd64 get Node 26.9.1.*for arm64 get Node 26.9.1/s);
  expect(readFileSync(".github/workflows/packages.yml", "utf8")).toMatch(/\.ci\/packages .* --fetch-node/);
});

test("the Dockerfile installs each program that the .deb depends on", () => {
  const needed = /^Depends: (.*)/m.exec(readFileSync("scripts/release/archives.mjs", "utf8"))?.[1]?.split(", ");
  const installed = /apt-get install ([^&]*)/.exec(readFileSync("Dockerfile", "utf8"))?.[1]?.split(/\s+/);
  expect(needed?.filter((name) => !installed?.includes(name))).toEqual([]);
});

const { engines, scripts } = JSON.parse(readFileSync("package.json", "utf8"));
const versionMin: string = engines.node.replace(">=", "");
const [majorMin = 0, minorMin = 0] = versionMin.split(".").map(Number);

test("the packages and the Dockerfile require the Node of package.json", () => {
  expect(readFileSync("packaging/units.sh", "utf8")).toContain(`node_min=${versionMin}\n`);
  expect(readFileSync("Dockerfile", "utf8")).toContain(`BASE=node:${majorMin}-`);
});

test.each(["bin/skep --version", "bin/skep daemon --help", scripts.build, scripts.prepare])(
  "on an older Node, `%s` names the version that it needs",
  (line) => {
    const older = `Object.defineProperty(process.versions, 'node', { value: '${line === scripts.build ? `${majorMin - 1}.9` : `${majorMin}.${minorMin - 1}`}.0' })`;
    const env = { ...process.env, NODE_OPTIONS: `--import "data:text/javascript,${older}"` };
    const { status, stdout, stderr } = spawnSync("sh", ["-c", line], { encoding: "utf8", env });
    const sentence = new RegExp(`^Skep needs Node.js ${versionMin} or newer, but .*\\.\n$`);
    expect([status, stdout, stderr]).toEqual([1, "", expect.stringMatching(sentence)]);
  },
);

test.each(["bin/skep.js", "bin/node-version.js"])("Node 8 can parse %s", (path) => {
  const codeFor = (target: string) => transformSync(readFileSync(path, "utf8"), { target }).code;
  expect(codeFor("node8")).toBe(codeFor("esnext"));
});
