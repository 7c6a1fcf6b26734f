// Early warnings, from the hosts' figures to the webhook: whole clusters on virtual time.

import { expect, test } from "vitest";
import { findService } from "../../../src/manager/control/index.ts";
import { publicProblems } from "../../../src/manager/insight/index.ts";
import { minuteMs, watchedSwarm } from "./support.ts";

test("a reboot that is a week overdue is a warning, if the setting is on and no label silences it", async () => {
  const { cluster, skep, run, problems, heard, hears, withRestart } = await watchedSwarm({ hosts: 1 });
  const ids = () => problems().map(({ ID }) => ID);
  const warning = `host-warning:${cluster.node("w1").id}:reboot`;
  await withRestart("w1", (host) => {
    host.rebootRequest = { sinceMs: cluster.clock.now() - (7 * 24 * 60 - 1) * minuteMs, isForEngine: true };
  });
  expect(ids()).toEqual([]);
  await hears(1, 3 * minuteMs);
  for (const [line, expected] of [
    ["swarm update --early-warnings off", []],
    ["swarm update --early-warnings on", [warning]],
    ["node update --label-add skep.early-warnings=off w1", []],
    ["node update --label-rm skep.early-warnings w1", [warning]],
  ] as const) {
    await run(line);
    expect(ids(), line).toEqual(expected);
  }
  expect((await skep("node update --label-add skep.early-warnings=false w1")).err).toContain("must be off or unset");
  await withRestart("w1", (host) => {
    host.rebootRequest = undefined;
  });
  await hears(2);
  expect(heard()).toEqual([
    expect.stringMatching(
      /^Warning: w1 has needed a reboot for 7 days, because its Docker Engine .* Try: 'ssh -l root [\d.]+ reboot'/,
    ),
    expect.stringMatching(/^Resolved: w1 has needed a reboot/),
  ]);
});

test("full memory and a site's errors get one message each and one end, across two elections", async () => {
  const swarm = await watchedSwarm({ managers: 3, hosts: 1, keepsUsage: true });
  const { cluster, run, problems, heard, hears, withRestart } = swarm;
  const w1 = cluster.host("w1");
  await withRestart("w1", (host) => {
    host.load = { cpuShare: 0.1, memoryShare: 0.98 };
  });
  const create = "service create --constraint node.hostname==w1 --container-label skep.sim=use=0.1";
  await run(`${create},900m --name shop --label skep.http=http://shop.test:80 shop`);
  await run(`${create},64m --name lab --label skep.http=http://lab.test:80 --early-warnings off lab`);
  const ids = ["shop", "lab"].map((name) => findService(cluster.store, name).id);
  let errors = 4;
  const sendRequests = (): void => {
    for (const id of ids) w1.proxy.count(id, false, 12, id === ids[0] ? errors : 4, 10);
    cluster.clock.after(4_000, sendRequests);
  };
  sendRequests();
  for (const order of [1, 2, 3]) {
    const texts = ["POST", `/orders/${order}`, "curl"].map(btoa).join(" ");
    w1.proxy.accessLog.add([`${ids[0]} - ${Math.floor(cluster.clock.now())} 5 shop.test 192.0.2.1 500 10 ${texts}`]);
  }
  await hears(2, 9 * minuteMs);
  expect(heard().toSorted()).toEqual([
    expect.stringMatching(
      /^Warning: 33% of the requests to shop .* Last deploy: revision 1, \d minutes ago. Most frequent failing paths: POST \/orders\/\*. Try: 'skep site logs/,
    ),
    expect.stringMatching(
      /^Warning: The memory of w1 .* 98% .* Largest services: shop \(900 MiB\), lab \(64 MiB\)\. Try:/,
    ),
  ]);
  const ofViewer = publicProblems(cluster.leading?.control ?? expect.unreachable(), cluster.clock.now());
  expect([problems(), ofViewer].map((list) => JSON.stringify(list).includes("/orders"))).toEqual([true, false]);

  const replaceLeader = async (): Promise<void> => {
    const leader = cluster.host(cluster.managers.leader?.name ?? "");
    leader.killDaemon();
    await cluster.advance(10_000);
    leader.startDaemon();
  };
  // A leader that dies between a message and its note in the store has that one message sent again.
  await cluster.advance(1_000);
  await replaceLeader();
  // Above the half, the rule that needs no early warnings joins in.
  errors = 8;
  await cluster.advance(minuteMs);
  expect(problems().map(({ Kind }) => Kind)).toEqual(["host-warning", "site-errors"]);
  errors = 0;
  w1.load = { cpuShare: 0.1, memoryShare: 0.5 };
  await cluster.advance(2 * minuteMs);
  await replaceLeader();
  expect(heard().slice(2)).toEqual([]);
  await hears(4, 6 * minuteMs);
  expect(heard().slice(2).toSorted()).toEqual([
    expect.stringMatching(/^Resolved: 33% of the requests/),
    expect.stringMatching(/^Resolved: The memory of w1/),
  ]);
});

test("a leader whose clock is two hours ahead warns, and its warning survives kills and a full disk", async () => {
  const { cluster, heard, hears, withRestart } = await watchedSwarm({ hosts: 2, keepsUsage: true });
  const m1 = cluster.host("m1");
  const warnings = () => cluster.node("w1").warnings;
  const messages = () => heard().filter((line) => line.includes("The memory of w1"));
  m1.clock.wallOffsetMs = 120 * minuteMs;
  await withRestart("w1", (host) => {
    host.load = { cpuShare: 0.1, memoryShare: 0.98 };
  });
  await hears(2, 9 * minuteMs);
  const open = warnings();
  expect(open).toHaveLength(1);

  await cluster.advance(1_000);
  cluster.manager.disk.capacityBytes = 0;
  await cluster.advance(minuteMs);
  m1.killDaemon();
  cluster.manager.repairDisk();
  m1.startDaemon();
  cluster.host("w1").killDaemon();
  cluster.host("w1").startDaemon();
  await cluster.advance(2 * minuteMs);
  expect([warnings(), messages().length]).toEqual([open, 1]);

  cluster.host("w1").load = { cpuShare: 0.1, memoryShare: 0.5 };
  await cluster.eventually("the warning has ended", () => messages().length === 2, 8 * minuteMs);
  expect([warnings(), messages()[1]]).toEqual([[], expect.stringMatching(/^Resolved/)]);
});
