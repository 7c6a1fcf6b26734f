// The processor time of a daemon that runs 100 probes a second, as 1,000 tasks with an interval of 10 s need.
//   sudo npm run bench -- probes [TASKS]

import { setTimeout as delay } from "node:timers/promises";
import { startHosts } from "../test/e2e/support/index.ts";
import { staticServer } from "../test/e2e/support/probed.ts";
import { startSwarm } from "../test/e2e/support/swarm.ts";
import { useOf } from "./support/process-use.ts";

const count = Number(process.argv[2] ?? 100);
if (!Number.isInteger(count) || count < 10) throw new Error("TASKS must be a whole number of at least 10");
const perSecond = 100;
const spanMs = 30_000;

await using hosts = await startHosts(1, { images: [staticServer] });
await startSwarm(hosts, { flags: ["--metrics-addr", "127.0.0.1:9323"] });
const host = hosts.host(1);
const skep = (line: string) => host.skep(line.split(" "), { timeoutMs: 30 * 60_000 });

for (const probe of ["http://:80/health", "tcp://:80"]) {
  const flags = `--replicas ${count} --probe ${probe} --health-interval ${(1000 * count) / perSecond}ms`;
  await skep(`service create -q --no-resolve-image --stop-signal KILL --name web ${flags} ${staticServer.name}`);
  await delay(10_000);
  const before = await sample();
  await delay(spanMs);
  const after = await sample();
  const rate = (after.passed - before.passed) / (spanMs / 1000);
  const share = (100 * (after.daemon - before.daemon)) / (spanMs / 1000);
  // A slow server stretches the interval. Scaling up the daemon's other work too errs on the safe side.
  const total = share * Math.max(1, perSecond / rate);
  console.log(
    `${probe}, ${count} tasks: ${rate.toFixed(0)} probes/s; of one core: whole daemon ${share.toFixed(1)} %, ` +
      `at ${perSecond} probes/s: ${total.toFixed(1)} %`,
  );
  await skep("service rm web");
}

async function sample() {
  const { stdout } = await host.exec(["busybox", "wget", "-Y", "off", "-qO-", "http://127.0.0.1:9323/metrics"]);
  return {
    passed: Number(/^skep_worker_probes_total\{result="passed"\} (\d+)/m.exec(stdout)?.[1]),
    daemon: useOf(Number(host.daemon.pid)).cpuSeconds,
  };
}
