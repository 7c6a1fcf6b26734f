// Compares a project in a pool with the same project on the disk itself: backups with 1 % changed, and a rollback.
//   npm run bench -- pools [--megabytes 1000] [--rounds 5]
// Meant for a quiet machine with free space for six times the data.

import { loadavg } from "node:os";
import { parseArgs } from "node:util";
import { StorageServer } from "../test/e2e/support/bucket.ts";
import { busybox, realHosts, startHosts } from "../test/e2e/support/index.ts";
import { PooledProject, startOwnSwarm } from "../test/e2e/support/pooled-project.ts";
import { median } from "./support/cluster.ts";
import { align } from "./support/report.ts";

const { values: flags } = parseArgs({
  options: { megabytes: { type: "string", default: "1000" }, rounds: { type: "string", default: "5" } },
});
const fileBytes = Number(flags.megabytes) * 1e4;

const found = realHosts();
if (!found.ok) {
  console.error(`no real hosts: ${found.why}`);
  process.exit(2);
}
{
  await using hosts = await startHosts(1, { images: [busybox] });
  const host = hosts.host(1);
  await PooledProject.mountSrv(host);
  await startOwnSwarm(host);
  await host.skep(["swarm", "update", "--dispatcher-heartbeat", "30s"]);
  const { url, envFile } = await StorageServer.start(hosts).then((server) => server.startRest());
  await host.skep(["backup", "init", url, "--env-file", envFile], { timeoutMs: 200_000 });
  for (const snapshots of ["local", "off"] as const) {
    const row = await measure(new PooledProject(host, snapshots), snapshots);
    console.log(align([["skep.snapshots", "pause", "backup", "rollback --data", "load"], row]));
  }
}

async function measure(project: PooledProject, snapshots: "off" | "local"): Promise<string[]> {
  const volume = `${project.name}_rows`;
  const deploy = (release: number) => project.up(snapshots, { pre_start: [{ command: ["echo", String(release)] }] });
  const write = (name: number) => project.sh(`head -c ${fileBytes} /dev/urandom > ${project.volumePath}/${name}`);
  await deploy(0);
  if (snapshots === "local") await project.untilPooled();
  for (let name = 0; name < 100; name++) await write(name);
  const rounds: (readonly number[])[] = [];
  for (let round = 1; round <= Number(flags.rounds); round++) {
    // The first backup, and the first one after a restore, read every file.
    await project.skep(`backup run ${volume}`);
    await write(round);
    const [backup, said] = await timed(() => project.skep(`backup run ${volume}`));
    await deploy(round);
    const [rollback] = await timed(() => project.skep(`stack rollback --data --yes ${project.name}`));
    rounds.push([Number(/paused for ([\d.]+)s/.exec(said)?.[1]), backup, rollback]);
    await project.skep("volume prune --force");
  }
  await project.skep("compose down -v");
  const medians = [0, 1, 2].map((at) => `${median(rounds.map((each) => each[at] ?? Number.NaN)).toFixed(2)} s`);
  return [snapshots, ...medians, (loadavg()[0] ?? 0).toFixed(1)];
}

async function timed(work: () => Promise<string>): Promise<readonly [seconds: number, output: string]> {
  const startMs = performance.now();
  const output = await work();
  return [(performance.now() - startMs) / 1_000, output];
}
