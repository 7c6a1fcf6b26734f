// A one-line change in a large image, from the folder to running tasks on three nodes. Docker's way is `docker build`,
// `docker push` to a registry and `docker stack deploy`; Skep's is `skep stack deploy`. A fourth host builds.
//   npm run bench -- deploy [--rounds 5] [--megabytes 500]
// Exits 1 when the bar is missed. Meant for a quiet machine.

import { randomBytes } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { Project } from "../test/e2e/support/builds.js";
import { startDockerSwarm } from "../test/e2e/support/docker-swarm.js";
import { busybox, eventually, type Host, type Hosts, realHosts, startHosts } from "../test/e2e/support/index.js";
import { join as joinSwarm } from "../test/e2e/support/swarm.js";
import { useOf } from "./support/process-use.js";
import { type Bars, type Measured, missed, note, table } from "./support/report.js";

const { values: flags } = parseArgs({
  options: { rounds: { type: "string", default: "5" }, megabytes: { type: "string", default: "500" } },
});
const measure = "a changed line runs";
const bars: Bars = { [measure]: { atMost: 0.8 } };
const sides = ["Docker", "Skep"];
/** Each host has the registry at its own 127.0.0.1, because engines use plain HTTP only there. They share its files. */
const image = "127.0.0.1:5000/web";
const withinMs = 900_000;

const found = realHosts();
if (!found.ok) {
  console.error(`no real hosts: ${found.why}`);
  process.exit(2);
}
const measured: Measured = new Map();
{
  await using hosts = await startHosts(4, { images: [] });
  const [nodes, builder] = [hosts.all.slice(0, 3), hosts.host(4)];
  await builder.importImage(busybox);
  const project = new Project(builder, "shop", { SKEP_HOST: `unix://${hosts.host(1).daemon.socketPath}` }).write({
    Dockerfile: `FROM ${busybox.name}\nCOPY large /large\nCOPY version /version\nCMD ["sleep", "1d"]\n`,
    large: randomBytes(Number(flags.megabytes) * 1e6),
  });
  await withSkep(project, nodes);
  await withDocker(project, nodes, hosts);
}
console.log(`\n${flags.megabytes} MB, three nodes\n`);
console.log(table(measured, sides, bars));
process.exitCode = missed(measured, sides, bars).length > 0 ? 1 : 0;

async function withSkep(project: Project, nodes: readonly Host[]): Promise<void> {
  const [first, ...others] = nodes as [Host, ...Host[]];
  await Promise.all(nodes.map((host) => host.startDaemon()));
  await first.skep(["swarm", "init", "--advertise-addr", first.address, "--dispatcher-heartbeat", "20s"]);
  for (const host of others) await joinSwarm(host, first, "manager");
  const peaks = (): string => nodes.map(({ daemon }) => useOf(daemon.pid ?? 0).peakMiB.toFixed(0)).join(", ");
  const before = peaks();
  await rounds("Skep", project, nodes, "build: .", async () => {
    await project.skep(["stack", "deploy", "--detach", "shop"], { timeoutMs: withinMs });
  });
  console.log(`the daemons' peak memory: ${before} MiB before the first deploy, and ${peaks()} MiB after the last`);
  for (const host of nodes.toReversed()) {
    await host.skep(["swarm", "leave", "--force"], { timeoutMs: withinMs });
    await host.killDaemon("SIGTERM");
  }
}

async function withDocker(project: Project, nodes: readonly Host[], hosts: Hosts): Promise<void> {
  const settings = join(hosts.run.path, "registry.yml");
  const storage = `storage: { filesystem: { rootdirectory: ${join(hosts.run.path, "registry")} } }`;
  writeFileSync(settings, `version: 0.1\nlog: { level: error }\n${storage}\nhttp: { addr: "127.0.0.1:5000" }\n`);
  for (const host of hosts.all)
    await host.start(["docker-registry", "serve", settings], join(host.folder, "registry.log"));
  const { manager } = await startDockerSwarm(nodes, { managers: 3 });
  await rounds("Docker", project, nodes, `image: ${image}`, async () => {
    await project.exec(["docker-buildx", "build", "--load", "--provenance=false", "--tag", image, "."]);
    await project.exec(["docker", "push", image]);
    await project.exec([
      "docker",
      "-H",
      `unix://${manager.engine.socketPath}`,
      "stack",
      "deploy",
      "-c",
      "compose.yaml",
      "shop",
    ]);
  });
}

/** Round 0 brings the large layer to all nodes, and does not count. */
async function rounds(
  side: string,
  project: Project,
  nodes: readonly Host[],
  source: string,
  deploy: () => Promise<void>,
): Promise<void> {
  const rollout = "deploy: { mode: global, update_config: { parallelism: 0 } }";
  project.write({
    "compose.yaml": `version: "3.8"\nservices:\n  web:\n    ${source}\n    init: true\n    ${rollout}\n`,
  });
  const running = async (): Promise<readonly string[]> =>
    (await Promise.all(nodes.map((host) => host.containers(["com.docker.swarm.service.name=shop_web"]))))
      .flat()
      .map(({ id }) => id);
  for (let round = 0; round <= Number(flags.rounds); round += 1) {
    const old = await running();
    project.write({ version: `${side} ${round}` });
    const startMs = performance.now();
    await deploy();
    const isNew = async (): Promise<boolean> =>
      (await running()).filter((id) => !old.includes(id)).length === nodes.length;
    await eventually(isNew, { what: "the new tasks run", withinMs, everyMs: 100 });
    const tookMs = performance.now() - startMs;
    if (round > 0) note(measured, measure, side, tookMs);
    console.log(`round ${round}  ${side.padEnd(7)} ${tookMs.toFixed(0)} ms`);
  }
}
