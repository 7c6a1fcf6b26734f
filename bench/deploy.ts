// A one-line change in a large image, from the folder to running tasks on three nodes. Docker's way is `docker build`,
// `docker push` to a registry and `docker stack deploy`; Skep's is `skep stack deploy`. A further host builds.
// Skep also deploys an image of 10 MB, and with the containerd store of engine 28 it also uses a separate builder. All ways
// take turns, so that a change of the machine's load hits each of them.
//   npm run bench -- deploy [--rounds 5] [--megabytes 1000] [--engine 28]
// Exits 1 when the bar is missed. Meant for a quiet machine.

import { randomBytes } from "node:crypto";
import { writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { parseArgs } from "node:util";
import { createSeparateBuilder, Project, serveEngine } from "../test/e2e/support/builds.js";
import { startDockerSwarm } from "../test/e2e/support/docker-swarm.js";
import {
  asRoot,
  busybox,
  eventually,
  type Host,
  type Hosts,
  realHosts,
  startHosts,
} from "../test/e2e/support/index.js";
import { join as joinSwarm } from "../test/e2e/support/swarm.js";
import { useOf } from "./support/process-use.js";
import { type Bars, type Measured, missed, note, table } from "./support/report.js";

const { values: flags } = parseArgs({
  options: {
    rounds: { type: "string", default: "5" },
    megabytes: { type: "string", default: "1000" },
    engine: { type: "string", default: "newest" },
  },
});
const builders = ["the engine builds", ...(flags.engine === "newest" ? ["a separate builder builds"] : [])];
const barsOf = (atMost: number): Bars => Object.fromEntries(builders.map((each) => [each, { atMost }]));
const small = "Skep, 10 MB";
const comparisons = [
  [["Docker", "Skep"], barsOf(0.8)],
  [[small, "Skep"], flags.engine === "newest" ? barsOf(1.2) : {}],
] as const;

interface Way {
  readonly side: string;
  readonly measures: readonly string[];
  readonly project: Project;
  readonly nodes: readonly Host[];
  /** The line of the Compose file that names the image. */
  readonly source: string;
  readonly deploy: () => Promise<unknown>;
}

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
  await using hosts = await startHosts(7, { images: [], engine: flags.engine });
  const nodes = hosts.all.slice(0, 3);
  const builder = hosts.host(7);
  await builder.importImage(asRoot(busybox));
  const projectOf = (name: string, megabytes: number): Project =>
    new Project(builder, name, { SKEP_HOST: `unix://${hosts.host(1).daemon.socketPath}` }).write({
      Dockerfile: `FROM ${busybox.name}\nCOPY large /large\nCOPY version /version\nCMD ["sleep", "1d"]\n`,
      large: randomBytes(megabytes * 1e6),
    });
  const projects = { Skep: projectOf("shop", Number(flags.megabytes)), [small]: projectOf("small", 10) };
  await serveEngine(builder);
  const variables = [{}, await createSeparateBuilder(builder, builder)];
  const ways = builders.flatMap((measure, at) =>
    Object.entries(projects).map(([side, project]): Way => {
      const words = ["stack", "deploy", "--detach", basename(project.folder)];
      return {
        side,
        measures: [measure],
        nodes,
        source: "build: .",
        project,
        deploy: () => project.with(variables[at] ?? {}).skep(words, { timeoutMs: withinMs }),
      };
    }),
  );
  await withSkep([...ways, await dockerWay(projects.Skep, hosts.all.slice(3, 6), hosts)], nodes);
}
console.log(`\na changed line of ${flags.megabytes} MB runs on three nodes`);
for (const [sides, bars] of comparisons) console.log(`\n${table(measured, sides, bars)}`);
process.exitCode = comparisons.some(([sides, bars]) => missed(measured, sides, bars).length > 0) ? 1 : 0;

async function withSkep(ways: readonly Way[], nodes: readonly Host[]): Promise<void> {
  const [first, ...others] = nodes as [Host, ...Host[]];
  await Promise.all(nodes.map((host) => host.startDaemon()));
  await first.skep(["swarm", "init", "--advertise-addr", first.address, "--dispatcher-heartbeat", "20s"]);
  for (const host of others) await joinSwarm(host, first, "manager");
  const peaks = (): string => nodes.map(({ daemon }) => useOf(daemon.pid ?? 0).peakMiB.toFixed(0)).join(", ");
  const before = peaks();
  await rounds(ways);
  console.log(`the daemons' peak memory: ${before} MiB before the first deploy, and ${peaks()} MiB after the last`);
}

async function dockerWay(project: Project, nodes: readonly Host[], hosts: Hosts): Promise<Way> {
  const settings = join(hosts.run.path, "registry.yml");
  const storage = `storage: { filesystem: { rootdirectory: ${join(hosts.run.path, "registry")} } }`;
  writeFileSync(settings, `version: 0.1\nlog: { level: error }\n${storage}\nhttp: { addr: "127.0.0.1:5000" }\n`);
  for (const host of hosts.all.slice(3))
    await host.start(["docker-registry", "serve", settings], join(host.folder, "registry.log"));
  const { manager } = await startDockerSwarm(nodes, { managers: 3 });
  const deploy = async (): Promise<void> => {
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
  };
  return { side: "Docker", measures: builders, project, nodes, source: `image: ${image}`, deploy };
}

/** Round 0 brings the large layer to all nodes, and does not count. */
async function rounds(ways: readonly Way[]): Promise<void> {
  const rollout = "deploy: { mode: global, update_config: { parallelism: 0 } }";
  const compose = (source: string): string =>
    `version: "3.8"\nservices:\n  web:\n    ${source}\n    init: true\n    ${rollout}\n`;
  const running = async (nodes: readonly Host[]): Promise<readonly string[]> =>
    (await Promise.all(nodes.map((host) => host.containers(["com.docker.swarm.service.name"]))))
      .flat()
      .map(({ id }) => id);
  for (let round = 0; round <= Number(flags.rounds); round += 1) {
    for (const { side, measures, project, nodes, source, deploy } of ways) {
      const old = await running(nodes);
      const version = `round ${round}, ${side}, ${measures[0]}`;
      project.write({ "compose.yaml": compose(source), version });
      const startMs = performance.now();
      await deploy();
      const commandMs = performance.now() - startMs;
      const isNew = async (): Promise<boolean> =>
        (await running(nodes)).filter((id) => !old.includes(id)).length === nodes.length;
      await eventually(isNew, { what: "the new tasks run", withinMs, everyMs: 100 });
      const tookMs = performance.now() - startMs;
      for (const measure of round > 0 ? measures : []) note(measured, measure, side, tookMs);
      console.log(`${version}: ${tookMs.toFixed(0)} ms, of which the commands took ${commandMs.toFixed(0)}`);
    }
  }
}
