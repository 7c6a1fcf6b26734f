// The part of install.sh that installs missing programs. Its PATH has only stand-ins, also for the package manager.

import { spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { needed } from "../../src/cli/doctor/rules/host.ts";

const script = "packaging/programs.sh";
const rows = [...readFileSync(script, "utf8").matchAll(/([\w.-]+) (required|optional) ([\w-]+) ([\w-]+)/g)];

/** `manager` is the name and the code of the package manager. In it, `provide` makes the missing programs appear. */
function install(kind: string, missing: readonly string[], manager?: readonly [string, string]) {
  const bin = mkdtempSync(join(tmpdir(), "skep-programs-"));
  onTestFinished(() => rmSync(bin, { recursive: true }));
  const place = (name: string, code = ""): void =>
    writeFileSync(join(bin, name), `#!/bin/sh\n${code}\n`, { mode: 0o755 });
  for (const [, name = ""] of rows) if (!missing.includes(name)) place(name);
  place("sleep");
  place("ldd", `[ -e ${bin}/libatomic.so.1 ] || echo "\tlibatomic.so.1 => not found"`);
  place("tail", '/usr/bin/tail "$@"');
  const provide = `provide() { for name in ${missing.join(" ")}; do /bin/cp sleep $name; done; }`;
  if (manager) place(manager[0], `cd ${bin}; ${provide}; echo "$*" >> calls; ${manager[1]}`);
  const line = `set -eu; . ./${script}; install_libraries node; install_programs ${kind}`;
  const { status, stderr } = spawnSync("/bin/sh", ["-c", line], { env: { PATH: bin }, encoding: "utf8" });
  return { status, stderr, calls: readFileSync(join(bin, "calls"), { encoding: "utf8", flag: "a+" }) };
}

test("knows each program of doctor and each package that the .deb depends on", () => {
  const lines = rows.map(([, name, , apt, dnf]) => `${name} ${apt} ${dnf}`);
  for (const { names, apt, dnf = apt } of needed)
    for (const name of names) expect(lines).toContain(`${name} ${apt} ${dnf}`);
  const depends = /^Depends: (.*)/m.exec(readFileSync("scripts/release/archives.mjs", "utf8"))?.[1];
  expect(depends).toContain("wireguard-tools");
  for (const name of String(depends).split(", ")) expect(rows.map(([, , , apt]) => apt)).toContain(name);
});

test("leaves a complete host alone", () => {
  expect(install("install", [], ["apt-get", ""])).toEqual({ status: 0, stderr: "", calls: "" });
});

test.each([
  [
    "apt-get",
    /^--quiet update .*\n--quiet install --yes --no-install-recommends --no-remove iproute2 haproxy conntrack\n$/,
  ],
  ["dnf", /^install --assumeyes .* iproute haproxy conntrack-tools\n$/],
])("installs only what is missing with %s", (name, calls) => {
  const result = install(
    "install",
    ["ip", "bridge", "haproxy", "conntrack"],
    [name, 'case "$*" in *install*) provide; esac'],
  );
  expect(result).toEqual({ status: 0, stderr: "", calls: expect.stringMatching(calls) });
});

test.each([
  ["apt-get", /^--quiet update .*\n--quiet install .* libatomic1\n$/],
  ["dnf", /^install .* libatomic\n$/],
])("an upgrade installs the library of Node.js with %s", (name, calls) => {
  const result = install("upgrade", ["libatomic.so.1"], [name, 'case "$*" in *install*) provide; esac']);
  expect(result).toEqual({ status: 0, stderr: "", calls: expect.stringMatching(calls) });
});

test("installs btrfs-progs, but does not warn on a system that has no such package", () => {
  const result = install("install", ["btrfs"], ["dnf", "exit 1"]);
  expect(result).toEqual({ status: 0, stderr: "", calls: expect.stringMatching(/ btrfs-progs\n$/) });
});

test("waits for the lock of apt, but not for ever", () => {
  const locked = 'echo "E: Could not get lock /var/lib/x"; exit 100';
  const once = `[ "$2" = install ] || exit 0; [ -e tried ] || { : > tried; ${locked}; }; provide`;
  expect(install("install", ["haproxy"], ["apt-get", once])).toMatchObject({ status: 0, stderr: "" });
  const { status, calls } = install("install", ["haproxy"], ["apt-get", `[ "$2" = install ] || exit 0; ${locked}`]);
  expect([status, calls.match(/ install /g)?.length]).toEqual([1, 301]);
});

test.each([
  [
    "install",
    ["haproxy", "wg"],
    "apt-get",
    1,
    /no mirror\n.*not installed. Run: apt-get install haproxy wireguard-tools\n$/,
  ],
  ["install", ["nft", "perl"], "dnf", 1, /not installed. Run: dnf install nftables perl-interpreter\n$/],
  ["install", ["haproxy"], undefined, 1, /not installed. Install the packages: haproxy\n$/],
  ["install", ["wg"], "dnf", 0, /WARNING: .* Run: dnf install wireguard-tools\n$/],
  ["upgrade", ["libatomic.so.1"], "dnf", 1, /not installed. Run: dnf install libatomic\n$/],
  ["upgrade", ["haproxy"], "apt-get", 0, /WARNING: .* Run: apt-get install haproxy\n$/],
])("an %s without %j, which %s cannot install, ends with %i", (kind, missing, name, status, text) => {
  const result = install(kind, missing, name === undefined ? undefined : [name, "echo no mirror; exit 100"]);
  expect(result).toMatchObject({ status, stderr: expect.stringMatching(text) });
});
