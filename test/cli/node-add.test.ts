// What `node add` checks before it installs anything, on scripted hosts.
import { createHash } from "node:crypto";
import { expect, test } from "vitest";
import { runCli } from "../../src/cli/index.ts";
import { answer, fakeIo } from "./support/io.ts";

const name = "skep-0.11.0-linux-amd64.tar.gz";
const files = { [`r/${name}`]: "x", "r/SHA256SUMS": `${createHash("sha256").update("x").digest("hex")}  ${name}\n` };
const build = JSON.stringify({ version: "0.11.0", arch: "amd64", node: "26.0.0", digest: "d" });

test.each([
  ["0.9.0", false, /^The package for ssh:\/\/new is Skep 0.11.0, but .* 0.9.0. They cannot .*\nNothing was changed/],
  ["0.13.0", false, /They cannot share a swarm/],
  ["1.11.0", false, /They cannot share a swarm/],
  ["0.10.0", true, /^WARNING: The package .* the manager runs 0.10.0/],
  ["0.11.0", true, /^(?!WARNING)/],
])("with a manager of %s, node add installs 0.11.0: %s", async (Version, installs, printed) => {
  const io = await add(Version, ["new"]);
  expect([io.out().includes("installing"), io.err()]).toEqual([installs, expect.stringMatching(printed)]);
});

test.each([
  [["new"], []],
  [["down"], []],
  [["ready", "new"], ["ready"]],
  [["new.a", "new.b"], ["new.b"]],
])("node add of %j warns about the hostname of %j, and continues", async (hosts, warned) => {
  const io = await add("0.11.0", hosts);
  expect([...io.err().matchAll(/^WARNING: ssh:\/\/(\S+) .*hostnamectl/gm)].map(([, host]) => host)).toEqual(warned);
  expect(io.out()).toContain("installing");
});

/** A host's name is the first label of its address. Each of the swarm's nodes is named after its state. */
async function add(Version: string, hosts: readonly string[]) {
  const nodes = ["ready", "down"].map((State) => ({ ID: State, Description: { Hostname: State }, Status: { State } }));
  const manager = {
    Node: { Version },
    Swarm: { NodeID: "m" },
    JoinTokens: { Worker: "w", Manager: "m" },
    ManagerStatus: { Addr: "m:2377" },
  };
  const io = fakeIo({
    files,
    transport: async (address, { path }) => {
      if (path.endsWith("/nodes")) return answer(200, nodes);
      if ("target" in address && address.target.host === "m") return answer(200, manager);
      throw Object.assign(new Error("absent"), { code: "ENOENT" });
    },
    runProgram: async (target, _command, options) => ({
      // The command ends at its first change.
      code: options?.name?.startsWith("installing") ? 1 : 0,
      stdout:
        options?.name === "uname"
          ? `${target?.host.split(".")[0]}\n`
          : options?.name?.startsWith("unpacking")
            ? build
            : "system=Linux\nmachine=x86_64\npid=0\n",
      stderr: "",
    }),
  });
  await runCli(
    [..."-H ssh://m node add --skip-checks --release r".split(" "), ...hosts.map((host) => `ssh://${host}`)],
    io,
  );
  return io;
}
