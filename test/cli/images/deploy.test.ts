// `skep stack` with `build`, on a cluster in memory and without an engine that builds.

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { messageOf } from "../../../src/base/index.js";
import { DockerCli } from "../../../src/cli/images/docker-cli.js";
import { SimCluster } from "../../../src/sim/cluster/index.js";
import { commandLineOf } from "../support/cluster.js";
import { fakeWorld } from "../support/world.js";

async function start() {
  const skep = commandLineOf(await SimCluster.start({ hosts: 2 }));
  const stack = (words: string, web = "build: .") =>
    skep(`stack ${words} shop`, { files: { "compose.yaml": `services: { web: { ${web} } }` } });
  return { stack };
}

const worldWith = (env: Record<string, string>) => fakeWorld({ env, transport: () => expect.unreachable() });

/** A PATH whose only program is this script, named docker. */
function pathWithDocker(script: string): string {
  const folder = mkdtempSync(join(tmpdir(), "skep-path-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  writeFileSync(join(folder, "docker"), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  return folder;
}

test("a plan names the build without its password, and asks no registry", async () => {
  const { stack } = await start();
  const { exit, out, err } = await stack("plan", "build: 'https://ci:hush@git.test/shop.git'");
  expect({ exit, err }).toEqual({ exit: 0, err: "" });
  expect(out).toMatch(/^build image web\n +from https:\/\/git.test\/shop.git for linux\/amd64\n/);
  expect(out).toContain("create service shop_web");
});

test("--no-build keeps the image of a service, and conflicts with --build", async () => {
  const { stack } = await start();
  await stack("deploy --resolve-image=never", "image: old:1");
  expect((await stack("plan --no-build")).out).toMatch(/update service shop_web\n(?![^]*\n +image )/);
  expect(await stack("deploy --build --no-build")).toMatchObject({ exit: 125 });
});

test.each([
  ["no docker", () => "/nonexistent", "docker is not installed on this machine"],
  ["no engine", () => pathWithDocker("echo Cannot connect >&2; exit 1"), "needs a Docker Engine: Cannot connect"],
  ["no buildx", () => pathWithDocker('[ "$1" = version ]'), "Install the package docker-buildx-plugin"],
])("with %s, the error says what to install or start", async (_, path, text) => {
  const docker = new DockerCli({ buildHost: undefined, swarmHost: "" }, worldWith({ PATH: path() }));
  await expect(docker.findBuildx()).rejects.toThrow(text);
});

test("a DOCKER_HOST that names the swarm does not build, and --build-host does", async () => {
  const env = { PATH: pathWithDocker('echo "at $DOCKER_HOST." >&2; exit 1'), DOCKER_HOST: "tcp://swarm" };
  const engineOf = (buildHost: string | undefined, swarmHost: string) =>
    new DockerCli({ buildHost, swarmHost }, worldWith(env)).inspect(["web"]).catch(messageOf);
  expect(await engineOf(undefined, "tcp://swarm")).toBe("at .");
  expect(await engineOf(undefined, "tcp://another")).toBe("at tcp://swarm.");
  expect(await engineOf("ssh://h3", "tcp://swarm")).toBe("at ssh://h3.");
});

test("the log of a build has no password of a repository", async () => {
  const world = worldWith({ PATH: pathWithDocker("printf 'fetch https://ci:hush@git.test/a.git' >&2") });
  await new DockerCli({ buildHost: undefined, swarmHost: "" }, world).show(["docker"], {});
  expect(world.err()).toBe("fetch https://git.test/a.git\n");
});

test("two services whose names differ only in case are refused before a build", async () => {
  const { stack } = await start();
  expect((await stack("deploy", "build: . }, Web: { build: .")).err).toContain("another service also gets the name");
});

test("without the folder of a build, a deploy goes on and says that nothing was built", async () => {
  const { stack } = await start();
  const skipped = { exit: 0, err: expect.stringContaining("nothing was built for shop_web") };
  for (const verb of ["plan", "deploy", "deploy"]) expect(await stack(verb, "build: ./src")).toMatchObject(skipped);
  expect((await stack("plan --build", "build: ./src")).out).toContain("build image web");
});
