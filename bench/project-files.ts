// Deploys many small project files to a worker, and copies the same files there with rsync over ssh. Skep's time is what
// the files add to a deploy. Meanwhile, another stack with project files restarts on that worker.
//   npm run bench -- project-files [--rounds 5] [--mounts 50] [--files 3000]
// Exits 1 when a bar is missed. Meant for a quiet machine.

import { randomBytes } from "node:crypto";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { skepProgram } from "../test/e2e/support/daemon.js";
import { DataSwarm } from "../test/e2e/support/data-swarm.js";
import { busybox } from "../test/e2e/support/index.js";
import { type Bars, type Measured, missed, note, table } from "./support/report.js";
import { startSsh } from "./support/ssh.js";

const { values: flags } = parseArgs({
  options: {
    rounds: { type: "string", default: "5" },
    mounts: { type: "string", default: "50" },
    files: { type: "string", default: "3000" },
  },
});
const kinds = { "read-only": ":ro", writable: "" };
const sides = ["rsync", "skep"];
const bars: Bars = { "read-only": { atMost: 3 }, writable: { atMost: 3 } };
const copies: Measured = new Map();
const restarts: Measured = new Map();

const swarm = await DataSwarm.start(2, [busybox]);
const manager = swarm.h(1);
try {
  // On the disk, where flushes have their real cost.
  for (const host of swarm.hosts.all)
    await host.exec(["sh", "-ec", 'mkdir "$0"; mount --bind "$0" /srv', join(host.folder, "srv")]);
  await swarm.skep("swarm update --dispatcher-heartbeat 30s");
  const ssh = (await startSsh(swarm.h(2))).split(" ");
  await writeProject("other", 1, ":ro");
  await deploy("other");
  for (let round = 0; round < Number(flags.rounds); round++) await measure(round, ssh);
} finally {
  await swarm.hosts.end();
}
console.log(
  `${table(copies, sides, bars, ["rsync and sync", "whole deploy"])}\n\n${table(restarts, ["alone", "beside it"], {})}`,
);
process.exitCode = missed(copies, sides, bars).length > 0 ? 1 : 0;

async function measure(round: number, ssh: readonly string[]): Promise<void> {
  await writeProject(`bare${round}`, 0, "");
  const bareMs = await deploy(`bare${round}`);
  for (const [kind, options] of Object.entries(kinds)) {
    const stack = `${kind}${round}`;
    await writeProject(stack, Number(flags.mounts), options);
    const rsync = ["rsync", "-a", "--exclude=.git", "-e", ssh.slice(0, -1).join(" ")];
    const rsyncMs = await timed([...rsync, `/srv/${stack}/`, `${ssh.at(-1)}:/srv/rsync-${stack}`]);
    note(copies, kind, "rsync", rsyncMs);
    note(copies, kind, "rsync and sync", rsyncMs + (await timed(["sync", "-f", "/srv"])));
    const deployMs = await deploy(stack);
    note(copies, kind, "skep", deployMs - bareMs);
    note(copies, kind, "whole deploy", deployMs);
  }
  const restart = () => skep("service update --force other_app");
  note(restarts, "another stack's restart", "alone", await restart());
  await writeProject(`busy${round}`, Number(flags.mounts), "");
  await deploy(`busy${round}`, "--detach");
  note(restarts, "another stack's restart", "beside it", await restart());
  await swarm.hostOf(`busy${round}_app`);
}

async function writeProject(stack: string, mounts: number, options: string): Promise<void> {
  const project = join(manager.folder, "srv", stack);
  const names = Array.from({ length: mounts }, (_, at) => `m${at}`);
  for (const name of ["", ...names]) mkdirSync(join(project, name));
  for (const name of names)
    for (let at = 0; at < Number(flags.files) / Number(flags.mounts); at++)
      writeFileSync(join(project, name, `f${at}`), randomBytes(1_000).toString("hex"));
  const app = {
    image: busybox.name,
    command: ["sleep", "1d"],
    stop_signal: "SIGKILL",
    network_mode: "none",
    volumes: names.map((name) => `./${name}:/${name}${options}`),
    deploy: { update_config: { monitor: "1ms" }, placement: { constraints: ["node.role==worker"] } },
  };
  writeFileSync(join(project, "compose.yaml"), JSON.stringify({ services: { app } }));
  await timed(["sh", "-ec", 'cd "$0"; git init -q; git add -AN; sync -f .', project]);
}

function deploy(stack: string, flag = "--quiet"): Promise<number> {
  return skep(`stack deploy ${flag} --resolve-image=never -c /srv/${stack}/compose.yaml ${stack}`);
}

function skep(line: string): Promise<number> {
  return timed([...skepProgram, "-H", `unix://${manager.daemon.socketPath}`, ...line.split(" ")]);
}

async function timed(command: readonly string[]): Promise<number> {
  const startMs = performance.now();
  await manager.exec(command, { timeoutMs: 600_000 });
  return performance.now() - startMs;
}
