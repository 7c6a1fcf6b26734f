// Projects are deployed on a plain swarm of the last release, each in another way. Then the CLI and the daemon are
// upgraded, and the same deploys run again after each step.

import { chmodSync, mkdirSync } from "node:fs";
import { join, resolve } from "node:path";
import { describe, expect, test } from "vitest";
import { needs, programPath } from "../../support/programs.ts";
import { writeTree } from "../../support/project-files.ts";
import { users } from "../../worker/sites/support.ts";
import { skepProgram } from "../support/daemon.ts";
import { asRoot, eventually, type Host, type Image, startHosts, web } from "../support/index.ts";
import { hasRelease, lastRelease, releasedProgram } from "../support/release.ts";
import { replaceDaemon, startSwarm } from "../support/swarm.ts";

const registry = "localhost:5000";
const app: Image = { ...asRoot(web("1")), name: "app:1" };
const blog: Image = { ...web("1"), name: "blog:1", changes: [...web("1").changes, "VOLUME /d"] };

interface Project {
  readonly name: string;
  /** On a laptop, the node does not see the checkout, and each deploy has a new copy of it. */
  readonly place: "server" | "laptop";
  readonly line: string;
}

const projects: readonly Project[] = [
  { name: "near", place: "server", line: "$SKEP compose up --wait --wait-monitor 0" },
  { name: "far", place: "laptop", line: "$SKEP compose up --wait --wait-monitor 0" },
  { name: "pushed", place: "laptop", line: "$SKEP stack deploy --auto $(date +%s) -c compose.yaml pushed" },
  { name: "plain", place: "server", line: "$DOCKER stack deploy --detach=false -c compose.yaml plain" },
];

describe.skipIf(!hasRelease(lastRelease))(...needs(["docker-29", "haproxy", "git", "curl"], "after an upgrade"), () => {
  test("an unchanged deploy replaces no container", { timeout: 600_000 }, async () => {
    const old = releasedProgram(lastRelease);
    await using hosts = await startHosts(1, { images: [app, blog] });
    const host = hosts.host(1);
    host.daemon.program = old;
    await Promise.all([startSwarm(hosts), publish(host), ...projects.map((each) => checkOut(host, each))]);
    await host.skep(["swarm", "update", "--dispatcher-heartbeat", "20s"]);
    const deployAll = async (cli: readonly string[]) => {
      await Promise.all(projects.map((each) => deploy(host, each, cli)));
      return (await host.containers()).map(({ name, id }) => `${name} ${id}`).sort();
    };

    const before = await deployAll(old);
    expect(before).toHaveLength(3 * projects.length - 1);
    expect(await deployAll(skepProgram), "with the new CLI").toEqual(before);
    await replaceDaemon(hosts, host, skepProgram);
    expect(await deployAll(skepProgram), "with the new daemon").toEqual(before);
    expect(await deployAll(old), "with the old CLI and the new daemon").toEqual(before);
  });
});

function composeOf({ name, line }: Project, subnet: string): object {
  const deploy = { update_config: { monitor: "1ms" } };
  const labels = { "skep.http": `http://${name}.test:80`, "skep.http.password": "users" };
  const services = {
    web: {
      image: `${registry}/${blog.name}`,
      depends_on: ["db"],
      volumes: ["./conf:/conf:ro", "./html:/html", "./app.json:/app.json"],
      configs: ["page"],
      networks: { default: {}, back: { ipv4_address: `${subnet}.200` } },
      deploy: { ...deploy, labels },
    },
    db: {
      image: `${registry}/${app.name}`,
      command: ["sh", "-c", "hostname | tee -a /data/starts /rows/starts; exec sleep 9999"],
      volumes: ["./data:/data", "rows:/rows"],
      deploy,
    },
    // Docker's CLI rejects volumes_from.
    ...(line.startsWith("$SKEP") && { worker: { image: `${registry}/${blog.name}`, volumes_from: ["web"], deploy } }),
  };
  return {
    version: "3.8",
    services,
    volumes: { rows: {} },
    networks: { back: { ipam: { config: [{ subnet: `${subnet}.0/24` }] } } },
    configs: { page: { file: "html/index.html" } },
    secrets: { users: { file: "users.txt" } },
  };
}

async function checkOut(host: Host, project: Project): Promise<void> {
  const directory = join(host.directory, project.name);
  writeTree(directory, {
    "compose.yaml": JSON.stringify(composeOf(project, `10.128.${projects.indexOf(project)}`)),
    ".gitignore": "data\n*.key\n",
    "users.txt": users.ann,
    "app.json": "{}",
    "conf/app.conf": "port 80",
    "conf/generated.key": "test-only",
    "html/index.html": "home",
  });
  chmodSync(join(directory, "conf/generated.key"), 0o600);
  // Docker's CLI creates no missing directory.
  if (project.line.startsWith("$DOCKER")) mkdirSync(join(directory, "data"));
  const commit = "git -c user.name=test -c user.email=test@example.test commit -qm First";
  await host.exec(["sh", "-ec", `cd "$0"; git init -q -b main; git add -A; ${commit}`, directory]);
}

async function deploy(host: Host, { name, place, line }: Project, cli: readonly string[]): Promise<void> {
  const socket = `unix://${host.daemon.socketPath}`;
  const env = { SKEP: cli.join(" "), DOCKER: programPath("docker-29"), SKEP_HOST: socket, DOCKER_HOST: socket };
  const enter = place === "server" ? 'cd "$0"' : `mount -t tmpfs tmpfs /srv; cp -a "$0" /srv; cd /srv/${name}`;
  const shell = ["sh", "-ec", `unset CI GITHUB_SHA; ${enter}; ${line}`, join(host.directory, name)];
  const command = place === "server" ? shell : ["unshare", "--mount", "--propagation", "private", ...shell];
  await host.exec(command, { env, timeoutMs: 200_000 });
}

/** Leaves the images only in a registry, so that the node pulls them. */
async function publish(host: Host): Promise<void> {
  const server = resolve("test/e2e/support/registry-server.mjs");
  const command = [process.execPath, server, "5000", join(host.directory, "registry"), ""];
  await host.start(command, join(host.directory, "registry.log"));
  await eventually(() => host.exec(["curl", "-f", `http://${registry}/v2/`]), {
    what: "the registry answers",
    withinMs: 60_000,
  });
  for (const { name } of [app, blog]) {
    const pushed = `${registry}/${name}`;
    for (const line of [`tag ${name} ${pushed}`, `push ${pushed}`, `rmi ${name} ${pushed}`])
      await host.docker(line.split(" "), { to: "engine" });
  }
}
