// `swarm upgrade` against hosts in memory. test/e2e/install/node-add.long.test.ts runs it on real hosts.
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { describe, expect, it } from "vitest";
import { runCli } from "../../src/cli/index.ts";
import { exampleOf, missingLines } from "../support/manual.ts";
import { answer, fakeIo } from "./support/io.ts";

/** The package's own release, for as long as that is below 1.0. */
const lastOfMajor0 = /^0\.\d+/.exec(JSON.parse(readFileSync("package.json", "utf8")).version)?.[0];
const tarball = "skep-2.0.0-linux-amd64.tar.gz";
const files = { [`r/${tarball}`]: "", "r/SHA256SUMS": `${createHash("sha256").digest("hex")}  ${tarball}\n` };
const build = (version: string) => JSON.stringify({ version, arch: "amd64", node: "26.0.0", digest: version });

function hostOf(name: string) {
  const flaws = { isDown: false, isConnected: true, crashes: false, isStale: false, lag: 0, id: name };
  return { name, isManager: name.startsWith("m"), version: "1.0.0", pid: 7, Notices: [] as string[], ...flaws };
}
type Host = ReturnType<typeof hostOf>;

/** Names that begin with m are managers, and m1 leads. `after` runs after each installation. */
function swarmOf(names: string, after: (name: string) => void = () => {}) {
  const hosts: Record<string, Host> = Object.fromEntries(names.split(" ").map((name) => [name, hostOf(name)]));
  const hostNamed = (name: string) => hosts[name] as Host;
  const swarm = { leader: "m1", release: "2.0.0", installed: [] as string[], host: hostNamed, upgrade };
  const nodeOf = ({ name, isManager, isDown, Notices }: Host) => ({
    ID: name,
    Spec: { Role: isManager ? "manager" : "worker" },
    Description: { Hostname: name, Overlay: { Notices } },
    Status: { State: isDown ? "down" : "ready", Addr: name },
    ManagerStatus: isManager
      ? { Leader: name === swarm.leader, Reachability: isDown ? "unreachable" : "reachable", Addr: `${name}:2377` }
      : undefined,
  });
  const respond = (host: Host, path: string): unknown => {
    if (path === "/nodes") return Object.values(hosts).map(nodeOf);
    if (path.startsWith("/nodes/")) return nodeOf(swarm.host(path.slice(7)));
    if (path === "/info") return { Swarm: { NodeID: host.id } };
    if (path !== "/skep/v1/status") return [];
    const Node = { NodeID: host.id, Version: host.version, State: "active", IsConnected: host.isConnected, Engine: {} };
    return {
      Node,
      Swarm: { Leader: {}, Raft: { AppliedIndex: 9 - host.lag } },
      Warnings: [],
      Problems: [],
    };
  };
  const run = (host: Host, name = ""): string => {
    if (name.startsWith("unpacking")) return build(swarm.release);
    if (name.startsWith("installing")) {
      host.version = swarm.release;
      swarm.installed.push(host.name);
      after(host.name);
    }
    if (host.crashes) host.pid++;
    const program = `/opt/skep/bin/node${host.isStale ? " (deleted)" : ""}`;
    return `system=Linux\nmachine=x86_64\n/opt/skep=${build(host.version)}\npid=${host.pid}\nprogram=${program}\n`;
  };
  async function upgrade(flags = "", stdin = "") {
    const io = fakeIo({
      files,
      stdin,
      transport: async (address, { path }) => {
        const host = swarm.host("target" in address ? address.target.host : "");
        const response = answer(200, respond(host, path.replace(/^\/v[\d.]+|\?.*/g, "")));
        return { ...response, headers: { ...response.headers, "skep-version": host.version } };
      },
      runProgram: async (target, _, options) => ({
        code: 0,
        stdout: run(swarm.host(target?.host ?? ""), options?.name),
        stderr: "",
      }),
    });
    const argv = `-H ssh://m1 swarm upgrade --release r --timeout 5s ${flags}`.trim().split(" ");
    return { code: await runCli(argv, io), out: io.out(), err: io.err() };
  }
  return swarm;
}

describe("swarm upgrade", () => {
  it("prints what the example of its guide shows", async () => {
    const swarm = swarmOf("m1 m2 m3");
    for (const { command, shown } of exampleOf("upgrading").steps) {
      const flags = command.replace("skep -H ssh://root@h1 swarm upgrade --release ./release", "");
      const { code, out } = await swarm.upgrade(flags.trim());
      const renamed = out
        .replace(/\bm(?=\d)/g, "h")
        .replaceAll("1.0.0", "0.10.0")
        .replaceAll("2.0.0", "0.11.0");
      expect([code, missingLines(shown, renamed)], renamed).toEqual([0, []]);
    }
    expect(swarm.installed).toHaveLength(3);
  });

  it("takes followers, then the leader, then workers, and nothing in a second run", async () => {
    const workers = Array.from({ length: 11 }, (_, at) => `w${at + 1}`);
    const swarm = swarmOf(`${workers.toReversed().join(" ")} m1 m3 m2`);
    expect(await swarm.upgrade()).toMatchObject({ code: 0, err: "" });
    expect((await swarm.upgrade()).out).toContain("Nothing to upgrade.");
    expect(swarm.installed).toEqual(["m2", "m3", "m1", ...workers]);
  });

  it.each([
    ["0.1.0", "0.11.0", "0.10"],
    ["0.9.9", "0.11.0", "0.10"],
    ["0.10.0", "0.11.0", undefined],
    ["0.10.2", "0.11.1-rc.1", undefined],
    ["0.10.0", "0.12.0", "0.11"],
    ["0.10.0", "1.0.0", lastOfMajor0],
    [`${lastOfMajor0}.3`, "1.0.0", undefined],
    [`${lastOfMajor0}.3`, "1.1.0", "1.0"],
    [`${lastOfMajor0}.3`, "2.0.0", "1.0"],
  ])("from %s to %s needs a step to %s first", async (version, release, step) => {
    const swarm = Object.assign(swarmOf("m1 m2 m3"), { release });
    for (const name of ["m1", "m2", "m3"]) swarm.host(name).version = version;
    const { code, err } = await swarm.upgrade();
    expect([code, /Upgrade all nodes to (\S+)/.exec(err)?.[1]]).toEqual([step ? 1 : 0, step]);
    expect(swarm.installed.includes("m3")).toBe(!step);
  });

  it.each([
    ["0.9.0", "0.11.0", /^w1 runs Skep 0.9.0, which cannot run beside 0.11.0. Upgrade all nodes to 0.10 first/],
    ["0.11.0", "0.9.0", /^w1 runs Skep 0.11.0, which cannot run beside 0.9.0/],
  ])("changes no node of 0.10 if a worker runs %s and the package is %s", async (version, release, message) => {
    const swarm = Object.assign(swarmOf("m1 m2 m3 w1"), { release });
    for (const name of ["m1", "m2", "m3"]) swarm.host(name).version = "0.10.0";
    swarm.host("w1").version = version;
    const { code, err } = await swarm.upgrade("--yes --allow-downgrade");
    expect([code, swarm.installed, err]).toEqual([1, [], expect.stringMatching(message)]);
  });

  it("follows a change of the leader", async () => {
    const swarm = swarmOf("m1 m2 m3 w1", () => (swarm.leader = "m3"));
    await swarm.upgrade();
    expect(swarm.installed).toEqual(["m2", "m1", "m3", "w1"]);
  });

  it("restarts a daemon that is older than its installed files", async () => {
    const swarm = swarmOf("m1 w1", () => (swarm.host("w1").isStale = false));
    for (const name of ["m1", "w1"]) swarm.host(name).version = "2.0.0";
    swarm.host("w1").isStale = true;
    await swarm.upgrade();
    expect(swarm.installed).toEqual(["w1"]);
  });

  it.each([
    [{ isDown: true }, "it is down"],
    [{ isConnected: false }, "it is not connected to a manager"],
    [{ lag: 1 }, "it has not caught up with the leader's Raft log"],
    [{ crashes: true }, "its daemon does not stay running"],
    [{ isStale: true }, "skep.service is not running the newly installed binary"],
  ])("stops at a node that is %j afterwards", async (flaw, reason) => {
    const swarm = swarmOf("m1 m2 m3 w1", (name) => Object.assign(swarm.host(name), flaw));
    const { code, err } = await swarm.upgrade();
    expect([code, swarm.installed]).toEqual([1, ["m2"]]);
    expect(err).toContain(`m2 did not become ready after the upgrade: ${reason}`);
    expect(err).toContain("Unchanged: m3, m1, w1.");
  });

  it.each([
    ["m1", "", true],
    ["m1 m2", "", true],
    ["m1 m2 m3", "", false],
    ["m1 m2 m3", "m3", true],
    ["m1 m2 m3 m4", "m3", true],
    ["m1 m2 m3 m4 m5", "m3", false],
  ])("with %s, of which '%s' is down, asks about the quorum: %s", async (names, down, asks) => {
    const swarm = swarmOf(names);
    if (down) swarm.host(down).isDown = true;
    const flags = down && `--skip ${down}`;
    expect((await swarm.upgrade(flags)).out.includes("loses quorum")).toBe(asks);
    expect(swarm.installed.length === 0).toBe(asks);
    expect((await swarm.upgrade(flags, "y")).code).toBe(0);
    expect(swarm.installed).toContain("m1");
  });

  it.each([
    ["", "m5: it is down."],
    ["--skip m5", "The swarm would lose its quorum while m3 restarts."],
  ])("stops when other managers fail meanwhile, also with --yes %s", async (flags, reason) => {
    const swarm = swarmOf("m1 m2 m3 m5", () => (swarm.host("m5").isDown = true));
    expect((await swarm.upgrade(`--yes ${flags}`)).err).toContain(reason);
    expect(swarm.installed).toEqual(["m2"]);
  });

  it.each([
    [{ isDown: true }, "", "w1: it is down. Fix the node, or add --skip w1"],
    [{ isConnected: false }, "", "w1: it is not connected to a manager"],
    [{ id: "other" }, "", "w1: ssh://w1 connects to a different node. Specify its SSH address with --ssh w1="],
    [{ pid: 0 }, "", "w1: systemd does not run its daemon"],
    [{ version: "10.0.0" }, "", "w1 runs 10.0.0, which is newer than 2.0.0"],
    [{ Notices: ["network back has a bridge"] }, "--yes", "Then drain w1 until"],
    [{}, "--skip w9", "--skip: node w9 not found"],
    [{}, "--ssh w9=ssh://x", "--ssh: node w9 not found"],
    [{}, "--plan", ""],
  ])("changes no node if the last is %j, or with '%s'", async (flaw, flags, message) => {
    const swarm = swarmOf("m1 m2 m3 w1");
    Object.assign(swarm.host("w1"), flaw);
    const { code, err } = await swarm.upgrade(flags);
    expect([code, swarm.installed]).toEqual([message === "" ? 0 : 1, []]);
    expect(err).toContain(message);
  });
});
