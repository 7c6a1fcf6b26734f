// Follows the commands that a message suggests after a host is lost, cloned or replaced. A task writes all the time,
// and none of its writes may be lost. test/architecture/advice.test.ts lists the messages.

import { expect, test } from "vitest";
import { scan } from "../../src/manager/insight/problems/scan.ts";
import { suggestedIn } from "../cli/support/advice.ts";
import { startGroup } from "../support/backed-up-group.ts";
import * as act from "./copies/actions.ts";
import { service, volume, World, type WorldOptions } from "./copies/world.ts";

async function start(options?: WorldOptions) {
  const w = await World.start(options);
  await act.deploy(w, 1);
  await w.cluster.advance(5_000);
  const home = w.home ?? expect.unreachable();
  const remedies = () =>
    scan({ view: w.cluster.store, managers: new Map(), nowMs: w.cluster.clock.now() }).flatMap((each) => each.remedies);
  /** Runs the suggested commands that match. It passes no flag that they lack, and confirms nothing. */
  const follow = async (text: string | readonly string[], pattern: RegExp) => {
    const lines = [...new Set(suggestedIn([text].flat().join("\n")))].filter((line) => pattern.test(line));
    expect(lines, String(text)).not.toEqual([]);
    const results = [];
    for (const line of lines) results.push(await w.skep(line));
    await w.cluster.advance(5_000);
    await w.check();
    return results.map(({ exit }) => exit);
  };
  const writers = () => w.hosts.filter((host) => w.writersOn(host).length > 0);
  return { w, home, other: w.hosts.find((host) => host !== home) ?? expect.unreachable(), remedies, follow, writers };
}

test.each(["off", "cut off"] as const)(
  "the removal of a home that is only %s needs --force, and even then loses no write",
  async (how) => {
    const { w, home, remedies, follow, writers } = await start();
    await act.lose(w, home, how);
    expect(await follow(remedies(), /^node rm/)).toEqual([1]);
    await act.removeNode(w, home);
    await w.cluster.advance(30_000);
    expect(w.cluster.store.table("node").get(home.nodeId)).toBeUndefined();
    expect(writers().filter((host) => host !== home)).toEqual([]);
    await act.bringBack(w, home);
    await w.cluster.advance(30_000);
    await w.check();
    expect(writers()).toEqual([w.home]);
    expect(w.ledger.owed.filter((write) => !w.homeWrites.has(write))).toEqual([]);
  },
);

test("the removal of a node that has come back meanwhile is refused", async () => {
  const { w, home, remedies, follow, writers } = await start();
  await act.lose(w, home, "off");
  const advice = remedies();
  await act.bringBack(w, home);
  expect([await follow(advice, /^node rm/), writers()]).toEqual([[1], [home]]);
});

test("the removal of a lost manager leaves a swarm that works", async () => {
  const { w, home, remedies, follow, writers } = await start({ managers: 3 });
  const lost = w.cluster.hosts.find(({ name }) => name.startsWith("m") && name !== w.cluster.managers.leader?.name);
  await act.lose(w, lost ?? expect.unreachable(), "off");
  expect(await follow(remedies(), /^node (demote|rm)/)).toEqual([0, 0]);
  expect([w.cluster.voters.length, (await w.skep(`service update --force ${service}`)).exit]).toEqual([2, 0]);
  expect(writers()).toEqual([home]);
});

test("the removal of a removed node's volume deletes no copy", async () => {
  const { w, home, follow } = await start();
  await w.skep(`service rm ${service}`);
  w.replicas = 0;
  await w.cluster.advance(5_000);
  await act.lose(w, home, "off");
  expect(await follow((await w.skep(`node rm --force ${home.name}`)).err, /^volume rm/)).toEqual([0]);
  expect([w.row, w.copiesOn(home).length]).toEqual([undefined, 1]);
});

test("the removal of a stale copy leaves the home's copy", async () => {
  const { w, home, other, follow, writers } = await start();
  await act.move(w, other);
  await w.cluster.advance(5_000);
  expect(await follow((await w.skep(`volume rm ${volume}`)).err, /^volume rm/)).toEqual([0]);
  expect([w.copiesOn(home), writers()]).toEqual([[], [other]]);
});

test("a dismissal deletes no copy", async () => {
  const { w, home, other, remedies, follow } = await start();
  const archive = home.disk?.directoryOf(volume)?.content;
  await w.cluster.advance(3_000);
  await act.lose(w, home, "off");
  await act.restore(w, other, archive);
  await act.bringBack(w, home);
  await w.cluster.advance(30_000);
  const advice = remedies();
  // The user gives up hearing of those writes, but not the writes.
  w.replicas = 0;
  expect(await follow(advice, /^volume dismiss/)).toEqual([0]);
  await w.cluster.advance(600_000);
  await w.check();
  expect([w.copiesOn(home).length, w.problems()]).toEqual([1, []]);
});

test("a forced update replaces a task on the same data", async () => {
  const { w, home, follow, writers } = await start();
  const before = w.writersOn(home);
  expect(await follow(`'skep service update --force ${service}'`, /--force/)).toEqual([0]);
  expect([writers(), w.ledger.owed.filter((write) => !w.homeWrites.has(write))]).toEqual([[home], []]);
  expect(w.writersOn(home)).not.toEqual(before);
});

test("a duplicate keeps its volumes, and takes no home when it joins under its own name", async () => {
  const { w, home, remedies, writers } = await start();
  const copies = w.copiesOn(home);
  const stamp = home.disk?.stamp;
  const clone = await w.cluster.clone(home.name);
  clone.startDaemon();
  await w.cluster.advance(30_000);
  // Nobody can tell which of the two hosts has the newer writes.
  expect(remedies().filter((text) => text.includes("swarm leave"))).toEqual([expect.not.stringMatching(/volume/)]);
  await w.cluster.do(clone.leave());
  expect(writers()).toEqual([home]);
  w.replacedHosts.add(clone);
  await act.lose(w, home, "off");
  await w.joinAs(home, copies, stamp, "own-name");
  await w.cluster.advance(60_000);
  expect(writers()).toEqual([]);
  await act.bringBack(w, home);
  await w.check();
  expect(writers()).toEqual([home]);
});

test("a replaced swarm's host keeps its data when it leaves", async () => {
  const w = await startGroup({ isOnManager: true });
  await w.claimTarget(w.cluster.store.cluster?.id ?? "");
  await w.rebootHome();
  const contents = () =>
    w.home.engine.namedVolumes.describe([]).map(({ name }) => [name, w.home.disk?.directoryOf(name)?.content.count]);
  const before = contents();
  expect(JSON.stringify(w.problems())).toContain("'skep swarm leave --force'");
  expect([await w.cluster.do(w.home.leave()), before.length]).toEqual([true, 2]);
  expect(contents()).toEqual(before);
});
