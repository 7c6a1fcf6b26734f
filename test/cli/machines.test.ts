import { spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { BoundSocket, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as fc from "fast-check";
import { describe, expect, it, onTestFinished } from "vitest";
import { singleChunk } from "../../src/base/index.ts";
import { runProcess } from "../../src/cli/host/process.ts";
import { shellLine } from "../../src/cli/host/ssh/quote.ts";
import { ensureDaemon } from "../../src/cli/machines/install.ts";
import { machineAt, machineBeside } from "../../src/cli/machines/machine.ts";
import { Releases } from "../../src/cli/machines/releases.ts";
import { installPackage, readBuild } from "../../src/cli/machines/send-package.ts";
import { listenOn } from "../../src/cli/machines/web-ports.ts";
import { parseSshUrl, sshUrl } from "../../src/cli/ssh-url.ts";
import { needs, programPath } from "../support/programs.ts";
import { fakeIo } from "./support/io.ts";

const noDaemon = () => Promise.reject(Object.assign(new Error("absent"), { code: "ENOENT" }));
const here = machineAt(
  undefined,
  fakeIo({ transport: noDaemon, runProgram: (_, command, options) => runProcess(command, options) }),
);
const text = fc.string({ unit: fc.constantFrom(..."ab1 \t\n'\"\\$`!*?~;&|<>(){}[]#%=-@:/.ü".split("")) });

describe("a program on a host", () => {
  for (const shell of ["bash", "zsh", "fish"] as const) {
    it(...needs([shell], `gets its arguments unchanged through ${shell}`), async () => {
      const words = await fc.sample(text, { numRuns: 300 });
      const { stdout } = spawnSync(programPath(shell), ["-c", shellLine(["/usr/bin/printf", "%s\\0", ...words])]);
      expect(stdout.toString().split("\0").slice(0, -1)).toEqual(words);
    });
  }

  it("has input, output and an exit code", async () => {
    const command = ["sh", "-c", 'cat; echo "$0" >&2; exit 3', "$(id)"];
    expect(await here.run(command, { input: "in", mayFail: true })).toEqual({
      code: 3,
      stdout: "in",
      stderr: "$(id)\n",
    });
    await expect(here.run(command)).rejects.toThrow("sh failed on this host: $(id)");
    expect((await here.run(["no-such-program"], { mayFail: true })).code).toBe(127);
  });

  it("may end before it has read its input", async () => {
    expect((await here.run(["true"], { input: singleChunk(new Uint8Array(8 << 20)) })).code).toBe(0);
  });

  it("ends at its timeout, and when its input fails", async () => {
    await expect(here.run(["sleep", "100"], { timeoutMs: 10 })).rejects.toThrow("sleep timed out after 0.01 s");
    const broken = (async function* () {
      yield new Uint8Array(1);
      throw new Error("unreadable");
    })();
    await expect(here.run(["cat"], { input: broken })).rejects.toThrow("unreadable");
  });
});

describe("an ssh address", () => {
  it("never gives ssh an option or a character of the shell, and survives being written", async () => {
    let accepted = 0;
    for (const rest of await fc.sample(text, { numRuns: 3000 })) {
      let target;
      try {
        ({ target } = parseSshUrl(`ssh://${rest}`));
      } catch {
        continue;
      }
      accepted++;
      for (const word of [target.host, target.user ?? "x"]) expect(word).toMatch(/^(?!-)[\w.:@+-]+$/);
      expect(parseSshUrl(sshUrl(target)).target).toEqual(target);
    }
    expect(accepted).toBeGreaterThan(10);
  });

  it("is not made from a node's strange name or address", () => {
    const io = fakeIo({ transport: noDaemon });
    expect(() => machineBeside(undefined, "-oProxyCommand=x", io)).toThrow("ssh cannot connect to the address");
    expect(machineBeside(undefined, "10.0.0.1", io, "$(x)").ssh?.alias).toBe("10.0.0.1");
  });
});

describe("choosing a package", () => {
  const names = ["skep-1.0.0-linux-amd64.tar.gz", "skep-1.0.0-linux-arm64.tar.gz", "skep_1.0.0_amd64.deb"];
  const sum = (name: string) => createHash("sha256").update(name).digest("hex");
  const directory = (listed = names, end = "\n") => ({
    ...Object.fromEntries(listed.map((name) => [`r/${name}`, name])),
    "r/SHA256SUMS": listed.map((name) => `${sum(name)}  ${name}${end}`).join(""),
  });
  const choose = (path: string | undefined, arch: string, kind?: string, files: Record<string, string> = directory()) =>
    new Releases(path, fakeIo({ transport: noDaemon, files })).packageFor("h", {
      arch,
      release: kind && { kind },
    } as never);

  it.each([
    ["r", "amd64", undefined, names[0]],
    ["r/", "arm64", "tarball", names[1]],
    ["r", "amd64", "deb", names[2]],
    [`r/${names[2]}`, "amd64", undefined, names[2]],
  ])("%s gives a host with %s and %s the file %s", async (path, arch, kind, name) => {
    expect((await choose(path, arch, kind)).name).toBe(name);
    for (const end of ["\r\n", " \t\n"])
      expect((await choose(path, arch, kind, directory(names, end))).name).toBe(name);
  });

  it.each([
    [`r/${names[0]}`, "arm64", undefined, directory(), "h needs skep-VERSION-linux-arm64.tar.gz, which is not in r/"],
    ["r", "arm64", "deb", directory(), "h needs skep_VERSION_arm64.deb"],
    [undefined, "amd64", undefined, directory(), "specify the package or its directory with --release"],
    ["r", "amd64", undefined, {}, "--release needs the release's checksums: open r/SHA256SUMS"],
    ["r/other.deb", "amd64", undefined, directory(), "has no checksum for a package named other.deb"],
    ["r", "amd64", undefined, { ...directory(), [`r/${names[0]}`]: "cut" }, "does not match its checksum"],
    ["r", "amd64", undefined, directory([...names, "skep-1.1.0-linux-amd64.tar.gz"]), "several packages for amd64"],
  ])("refuses %s for %s and %s", async (path, arch, kind, files, message) => {
    await expect(choose(path, arch, kind, files)).rejects.toThrow(message);
  });

  it("is verified again on the host", async () => {
    const asUser = {
      ...here,
      run: (command: readonly string[], options = {}) => here.run(command, { ...options, asRoot: false }),
    };
    const found = { name: "x", kind: "tarball", bytes: new Uint8Array(1), sha256: sum("other") } as const;
    await expect(readBuild(asUser, found)).rejects.toThrow("the package arrived damaged");
  });
});

describe.skipIf(existsSync("/usr/lib/skep/release.json"))("the first installation of a .deb", () => {
  /** `answers`: the lines of a `case` over the number of the call and its verb. Returns the calls of apt-get. */
  async function install(answers: string): Promise<readonly string[]> {
    const bin = mkdtempSync(join(tmpdir(), "skep-apt-"));
    onTestFinished(() => rmSync(bin, { recursive: true }));
    const apt = `echo "$*" >> ${bin}/calls; case "$(wc -l < ${bin}/calls) $1" in ${answers} esac`;
    for (const [name, script] of Object.entries({ "apt-get": apt, sleep: ":" }))
      writeFileSync(join(bin, name), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
    const run = (command: readonly string[], options = {}) =>
      here.run(["env", `PATH=${bin}:${process.env["PATH"]}`, ...command], { ...options, asRoot: false });
    const sha256 = createHash("sha256").update("deb").digest("hex");
    await installPackage({ ...here, run }, { name: "x", kind: "deb", bytes: Buffer.from("deb"), sha256 });
    return readFileSync(join(bin, "calls"), "utf8").trim().split("\n");
  }

  it("updates the package lists first, and waits for every lock", async () => {
    const calls = await install('[12]" update" | "4 install") echo "E: Could not get lock /var/lib/x"; exit 100;;');
    expect(calls.map((call) => call.split(" ")[0])).toEqual(["update", "update", "update", "install", "install"]);
    expect(calls.at(-1)).toContain("-o DPkg::Lock::Timeout=600");
  });

  it("needs no mirror, but names a failed update if the installation fails", async () => {
    const noMirror = '*update) echo "E: Failed to fetch"; exit 100;;';
    expect(await install(noMirror)).toHaveLength(2);
    await expect(install(`${noMirror} *) echo "E: Unmet dependencies"; exit 100;;`)).rejects.toThrow(
      "E: Failed to fetch\nE: Unmet dependencies",
    );
  });
});

describe("a host without a daemon", () => {
  it.each([
    ["system=Linux\n", {}, "has no systemd to start Skep. Install Skep there, start 'skep daemon'"],
    ["system=Linux\ncommand=yes\n", {}, "has no systemd to start Skep. Start 'skep daemon'"],
    ["system=Linux\npid=0\n", { "no-install": true }, "Skep is not installed on ssh://h"],
    [
      "system=Linux\ncommand=yes\nLoadState=not-found\npid=0\n",
      { "no-install": true },
      "Skep is not installed on ssh://h",
    ],
    ["system=Darwin\n", {}, "runs Darwin, but Skep's daemon needs Linux"],
  ])("that says %j is refused", async (stdout, flags, message) => {
    const io = fakeIo({ transport: noDaemon, runProgram: async () => ({ code: 0, stdout, stderr: "" }) });
    await expect(ensureDaemon(machineAt("ssh://h", io), flags, io)).rejects.toThrow(message);
  });
});

describe.runIf(process.getuid?.() === 0)("the listener for the test of the web ports", () => {
  const host = "127.0.0.1";
  const bind = (port = 0) => new BoundSocket({ host, port });

  it("names the ports in use, holds the others until the next call, and reports an error", async () => {
    const busy = bind();
    const free = bind();
    const busyPort = busy.address().port;
    const freePort = free.address().port;
    const server = createServer().listen(busy);
    onTestFinished(() => void server.close());
    free.close();
    // The second call replaces the listener of an interrupted test.
    for (let times = 0; times < 2; times++)
      expect(await listenOn(here, host, [busyPort, freePort])).toEqual([busyPort]);
    expect(() => bind(freePort)).toThrow("EADDRINUSE");
    expect(await listenOn(here, host, [])).toEqual([]);
    bind(freePort).close();
    await expect(listenOn(here, "192.0.2.1", [freePort])).rejects.toThrow("EADDRNOTAVAIL");
  });
});
