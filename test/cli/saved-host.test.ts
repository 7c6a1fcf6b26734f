// Which daemon a command reaches after `swarm init ssh://…` has saved a host.

import { createHash } from "node:crypto";
import { expect, test } from "vitest";
import { chooseClient, savedHostUse } from "../../src/cli/context.ts";
import { runCli } from "../../src/cli/index.ts";
import { sshAddressOf } from "../../src/cli/machines/address.ts";
import { answer, fakeIo } from "./support/io.ts";

const saved = { "/home/.config/skep/host": "ssh://root@saved\n" };
/** Each endpoint says what runs there. */
const contexts = {
  "desktop-linux": "unix:///engine",
  colima: "unix:///stopped-engine",
  orbstack: "unix:///engine-in-swarm",
  rootless: "unix:///skep",
  second: "unix:///stopped-skep",
  production: "ssh://skep",
  down: "tcp://stopped-skep:1",
  builder: "ssh://engine",
};

function laptop(files: Record<string, string>, currentContext = "default", env = {}) {
  const metas = Object.entries(contexts).map(([name, Host]) => [
    `/home/.docker/contexts/meta/${createHash("sha256").update(name).digest("hex")}/meta.json`,
    JSON.stringify({ Endpoints: { docker: { Host } } }),
  ]);
  return fakeIo({
    env: { HOME: "/home", SKEP_ALLOW_ENGINE: "", ...env },
    files: { ...files, ...Object.fromEntries(metas), "/home/.docker/config.json": JSON.stringify({ currentContext }) },
    async transport(address, { path }) {
      const name = address.kind === "unix" ? address.path : address.kind === "ssh" ? address.target.host : address.host;
      if (/stopped|^\/run/.test(name)) throw Object.assign(new Error("absent"), { code: "ENOENT" });
      const Swarm = { LocalNodeState: name.includes("swarm") ? "active" : "inactive" };
      return answer(200, path.endsWith("/info") ? { Swarm } : [], /engine/.test(name) ? {} : { "skep-version": "1" });
    },
  });
}

test("in every combination, the saved host replaces only an endpoint at which the command has no swarm", async () => {
  const flags = [{}, { host: ["ssh://skep"] }, { host: [""] }, { context: "default" }, { context: "desktop-linux" }];
  const variables = [
    ...[{}, { SKEP_HOST: "ssh://skep" }, { DOCKER_HOST: "unix:///engine" }, { SKEP_ACCESS: "" }],
    ...[{ DOCKER_CONTEXT: "default" }, { SKEP_ALLOW_ENGINE: "1" }],
  ];
  const daemons = [{}, { "/run/skep/skep.sock": "" }, { "/run/skep": "" }, { "/var/lib/skep": "" }];
  const setups = flags.flatMap((flag) => variables.flatMap((env) => daemons.map((files) => ({ flag, env, files }))));
  const changed: string[] = [];
  for (const context of ["default", "removed", ...Object.keys(contexts)])
    for (const [command, anyEngine] of Object.entries({ "stack rm": false, info: true, "move start": true }))
      for (const { flag, env, files } of setups) {
        const use = { savedHost: savedHostUse(command, { anyEngine }) };
        const hostWith = async (more: object) =>
          (await chooseClient(flag, laptop({ ...(files as object), ...more }, context, env), use)).host;
        if ((await hostWith({})) !== (await hostWith(saved)))
          changed.push([context, command, ...Object.keys({ ...flag, ...env, ...files })].join(", "));
      }
  expect(changed).toEqual([
    "default, stack rm",
    "default, stack rm, SKEP_ALLOW_ENGINE",
    "default, info",
    "default, info, SKEP_ALLOW_ENGINE",
    "desktop-linux, stack rm",
    "desktop-linux, info",
    "colima, stack rm",
    "colima, info",
    "orbstack, stack rm",
  ]);
});

test.each([
  ["secret rm a b", 0, /^Using ssh:\/\/root@saved\n$/],
  ["completion bash", 0, /^$/],
  ["__complete secret rm a", 0, /^$/],
  ["swarm leave --force", 1, /^Cannot connect to the Skep daemon at unix:/],
  ["swarm init", 1, /^Cannot connect to the Skep daemon at unix:/],
  ["swarm init root@h", 1, /^invalid host "root@h": expected ssh:/],
  ["swarm init --force-new-cluster ssh://h", 1, /takes no argument/],
  ["-H ssh://skep swarm init ssh://h", 1, /^conflicting options/],
  ["-H ssh://skep swarm init --skip-checks", 1, /^--skip-checks requires an ssh/],
  ["-H ssh://skep system restore --yes s3:b", 1, /^--yes requires an ssh/],
  ["-H ssh://skep system restore s3:b ssh://h", 1, /^conflicting options/],
  ["system restore /home/.config/skep/host ssh://h", 1, /^a host argument requires a backup target/],
])("skep %s exits with %i and prints %s", async (line, code, printed) => {
  const io = laptop(saved);
  expect([await runCli(line.split(" "), io), io.err()]).toEqual([code, expect.stringMatching(printed)]);
});

test("a damaged file is named", async () => {
  const io = laptop({ "/home/.config/skep/host": "h1" });
  expect(await runCli(["node", "ls"], io)).toBe(1);
  expect(io.err()).toContain("invalid host in /home/.config/skep/host");
});

test.each([
  ["hostname 203.0.113.1\n", "203.0.113.1"],
  ["hostname 2001:db8::1\n", "2001:db8::1"],
  ["hostname 127.0.0.1\nport 2222\n", undefined],
  ["hostname 10.0.0.1\nproxyjump gate\n", undefined],
])("the ssh configuration %j gives the address %s", async (stdout, address) => {
  const io = { ...laptop({}), runProgram: async () => ({ code: 0, stdout, stderr: "" }) };
  expect(await sshAddressOf({ host: "shop" }, io)).toBe(address);
});
