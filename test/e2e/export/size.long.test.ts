// A large volume goes from a worker (h2) through its leader (h1) into an archive, and from there to a second swarm (h3).

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { needs } from "../../support/programs.ts";
import { skepProgram } from "../support/daemon.ts";
import { asRoot, busybox, type Host, startHosts } from "../support/index.ts";
import { onRealHosts } from "../support/on-real-hosts.ts";
import { scaled } from "../support/scale.ts";
import { join as joinSwarm } from "../support/swarm.ts";

const timeoutMs = 1_800_000;
const megabytes = scaled({ release: 600, soak: 10_000 });
const file = `services:
  app:
    image: ${asRoot(busybox).name}
    command: sleep 1d
    init: true
    volumes: [data:/d]
    deploy: { placement: { constraints: [node.hostname==h2] } }
volumes: { data: }
`;
const reportPeak = "data:text/javascript,process.on('exit',()=>console.error('peak',process.resourceUsage().maxRSS))";
const summary = "service exec large_app sh -c".split(" ").concat("stat -c %s /d/all; tail -c 3000000 /d/all | md5sum");

/** Runs a command, and returns the peak memory in MiB of the CLI and of the daemons. */
async function peaksOf(host: Host, line: string, daemons: readonly Host[]): Promise<readonly number[]> {
  const env = { SKEP_HOST: `unix://${host.daemon.socketPath}` };
  const command = ["env", "-C", host.directory, process.execPath, "--import", reportPeak, ...skepProgram.slice(1)];
  const startMs = performance.now();
  const { stderr } = await host.exec([...command, ...line.split(" ")], { env, timeoutMs });
  const reports = [stderr, ...daemons.map(({ daemon }) => readFileSync(`/proc/${daemon.pid}/status`, "utf8"))];
  const peaks = reports.map((text) => Math.round(Number(/(?:^peak|VmHWM:)\s+(\d+)/m.exec(text)?.[1]) / 1024));
  process.stdout.write(`${line}: ${Math.round((performance.now() - startMs) / 1000)} s, ${peaks.join(" and ")} MiB\n`);
  return peaks;
}

onRealHosts(...needs(["rsync"], "a large export", { timeout: timeoutMs }), () => {
  test(`needs less than 512 MiB in each process for ${megabytes} MB`, async () => {
    await using hosts = await startHosts(3, { images: [asRoot(busybox)] });
    const leader = hosts.host(1);
    const worker = hosts.host(2);
    const second = hosts.host(3);
    await Promise.all(hosts.all.map((host) => host.startDaemon()));
    for (const host of [leader, second])
      await host.skep(["swarm", "init", "--advertise-addr", host.address, "--dispatcher-heartbeat", "30s"]);
    await joinSwarm(worker, leader, "worker");
    await leader.skep("stack deploy -c - --resolve-image never large".split(" "), { input: file });
    const fill = `head -c 50000000 /dev/urandom > one; for n in $(seq ${megabytes / 50}); do cat one; done > all; rm one`;
    const volume = join(worker.directory, "docker/volumes/large_data/_data");
    await worker.exec(["env", "-C", volume, "sh", "-ec", fill], { timeoutMs });
    const written = (await leader.skep(summary)).stdout;
    expect(written).toContain(`${megabytes}000000\n`);

    const path = join(leader.directory, "large.tar");
    const exporting = await peaksOf(leader, `stack export -o ${path} large`, [leader, worker]);
    await leader.skep("stack rm --volumes large".split(" "), { timeoutMs });
    const deploying = await peaksOf(second, `stack deploy --resolve-image never --archive ${path}`, [second]);
    expect((await second.skep(summary)).stdout).toBe(written);
    expect([...exporting, ...deploying].filter((peak) => !(peak > 30 && peak < 512))).toEqual([]);
  });
});
