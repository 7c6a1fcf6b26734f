// Failures that users have reported of the logs, events and usage history of other products, each tried on Skep.

import { expect, test } from "vitest";
import { SimCluster } from "../simulator/cluster/index.ts";
import { commandLineOf } from "./support/cluster.ts";
import { entriesOf } from "./support/journal.ts";

const minuteMs = 60_000;

/** Each task of `web` prints a line a second, for five minutes. */
async function start(replicas: number) {
  const cluster = await SimCluster.start({ hosts: 1, areManagersHosts: true, keepsUsage: true, isSilent: true });
  const skep = commandLineOf(cluster);
  const flags = `--name web --replicas ${replicas} --restart-delay 1s --container-label skep.sim=use=0.5,64m`;
  const script = `${"echo tick; sleep 1; ".repeat(300)}sleep 9999`;
  const created = await skep([...`service create --no-resolve-image ${flags} a sh -c`.split(" "), script]);
  expect(created, created.err).toMatchObject({ exit: 0 });
  /** The seconds since the newest line of each node. */
  const agesOf = async (more = "", interruptAtMs = 10 * minuteMs) => {
    const beganMs = cluster.clock.now();
    const { exit, out, err } = await skep(`service logs -t ${more}web`, { interruptAtMs });
    const newest = new Map([...out.matchAll(/^(\S+) \S+@(\w+)/gm)].map(([, time = "", node]) => [node, time]));
    const ages = [...newest.values()].map((time) => Math.floor((cluster.clock.now() - Date.parse(time)) / 2_000));
    return { exit, err, ages, tookMs: cluster.clock.now() - beganMs };
  };
  return { cluster, skep, agesOf };
}

test("the logs of two replicas end with their newest lines, again and again [moby#38640]", async () => {
  const { cluster, agesOf } = await start(2);
  for (let round = 0; round < 10; round++) {
    await cluster.advance(3_100);
    const { tookMs, ...read } = await agesOf();
    expect([read, tookMs < 2_000]).toEqual([{ exit: 0, err: "", ages: [0, 0] }, true]);
  }
});

test("so they do after restarts of the daemons, and after a rolling reboot [moby#31625, moby#33183]", async () => {
  const { cluster, skep, agesOf } = await start(2);
  for (const host of cluster.hosts) {
    await cluster.do(host.stopDaemon());
    host.startDaemon();
    await cluster.advance(10_000);
  }
  expect(await agesOf()).toMatchObject({ exit: 0, err: "", ages: [0, 0] });
  for (const host of cluster.hosts) {
    host.powerOff();
    await cluster.advance(30_000);
    host.powerOn();
    await cluster.advance(30_000);
  }
  await skep("service update --force web");
  for (const flags of ["", "--since 1h "]) expect(await agesOf(flags)).toMatchObject({ exit: 0, ages: [0, 0] });
  expect(await agesOf("-f ", 20_000)).toMatchObject({ ages: [0, 0], tookMs: expect.closeTo(20_000, -3) });
});

test("a log is still followed with --tail or --since [moby#21265]", async () => {
  const { cluster, agesOf } = await start(2);
  await cluster.advance(minuteMs);
  for (const flags of ["-f --tail 10 ", "-f --since 10s "])
    expect(await agesOf(flags, 20_000), flags).toMatchObject({ ages: [0, 0], tookMs: expect.closeTo(20_000, -3) });
});

test("repeated crashes keep their cause, stay before what followed, and appear once [kubernetes#45971, kubernetes#11140, kubesphere#2799]", async () => {
  const { cluster, skep } = await start(1);
  await skep("service update --constraint-add node.hostname==w1 web");
  for (let count = 0; count < 12; count++) {
    cluster.killContainer("web");
    await cluster.advance(1_000);
    await cluster.eventually("web runs again", () => cluster.running("web").length > 0, 10 * minuteMs);
    await cluster.advance(5_000);
  }
  await skep("service scale web=0");
  const read = () => entriesOf(skep, "--filter kind=crash --filter kind=deploy");
  const entries = await read();
  const events = entries.flatMap(({ Count, Action, Message }) => Array(Count).fill(/137/.exec(Message)?.[0] ?? Action));
  expect(events).toEqual(["created", "updated", ...Array(12).fill("137"), "updated"]);
  await cluster.advance(31 * minuteMs);
  expect(await read()).toEqual(entries);
});

test("a stopped service has a gap instead of zeros, and its usage resumes without a spike [origin#8470, netdata#874]", async () => {
  const { cluster, skep } = await start(1);
  for (const line of ["service scale web=0", "service scale web=1", "service update --force web"]) {
    await cluster.advance(2.5 * minuteMs);
    await skep(line);
  }
  await cluster.advance(2 * minuteMs);
  const { exit, out } = await skep("service stats --since 9m --format {{.PeakNanoCPUs}} web");
  const peaks = out.trim().split("\n");
  expect([exit, peaks.filter((peak, at) => peak !== peaks[at - 1])]).toEqual([
    0,
    ["500000000", "<no value>", "500000000"],
  ]);
});
