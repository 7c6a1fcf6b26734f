// Short stories under the rules of copies.test.ts: the cases that once lost data, and a planted bug in each transition.

import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import type { Volume } from "../../src/gen/skep/v1/volume.ts";
import { copyTransitions, replicaTransitions } from "../../src/model/index.ts";
import { Store, type Writer } from "../../src/store/index.ts";
import { noWrites } from "../simulator/cluster/data/disk.ts";
import type { SimHost } from "../simulator/cluster/host.ts";
import { copiesWith, listed, staleOn } from "../support/copies.ts";
import * as act from "./copies/actions.ts";
import { directory, keptRule, namedRule, volume, World, type WorldOptions } from "./copies/world.ts";

const spyOnLeads = () => vi.spyOn(Store.prototype, "lead");

beforeEach(() => void spyOnLeads());
afterEach(() => void vi.restoreAllMocks());

interface Scene {
  readonly w: World;
  /** The first home. */
  readonly home: SimHost;
  /** The host of the second replica, or else any other host. */
  readonly other: SimHost;
}

async function start(replicas: number, options: WorldOptions = {}): Promise<Scene> {
  const w = await World.start(options);
  for (const step of [() => act.deploy(w, 1), () => act.scale(w, replicas)]) await play(w, step);
  const home = w.home ?? expect.unreachable();
  const others = w.hosts.filter((host) => host !== home);
  return { w, home, other: others.find((host) => w.writersOn(host).length > 0) ?? (others[0] as SimHost) };
}

/** Checks the rules after each step. */
async function play(w: World, ...steps: readonly (() => Promise<unknown>)[]): Promise<void> {
  for (const step of steps) {
    await step();
    await w.cluster.advance(3_000);
    await w.check();
  }
}

async function pruneEverywhere(w: World): Promise<void> {
  await act.prune(w);
  for (const host of w.hosts) await act.pruneEngine(w, host);
}

const namesOn = (w: World, host: SimHost) => w.copiesOn(host).map(({ name }) => name.replace(/-\d\w+$/, ""));
const bothCopies = [volume, `${volume}.skep-aside`];

const homeChanges = {
  "a drain": async ({ w, home, other }) => {
    for (const host of w.hosts) if (host !== other && host !== home) await act.setAvailability(w, host, "drain");
    await act.setAvailability(w, home, "drain");
  },
  "a move": ({ w, other }) => act.move(w, other),
  "a restore": async ({ w, home, other }) => {
    await act.lose(w, home, "off");
    await act.restore(w, other, home.disk?.directoryOf(w.id)?.content);
  },
} satisfies Record<string, (scene: Scene) => Promise<void>>;

async function setReplicaAside(change: keyof typeof homeChanges, options?: WorldOptions): Promise<Scene> {
  const scene = await start(2, options);
  const { w } = scene;
  await play(
    w,
    () => act.scale(w, 1),
    () => homeChanges[change](scene),
    () => pruneEverywhere(w),
  );
  expect([w.home?.name, namesOn(w, scene.other)]).toEqual([scene.other.name, [w.id, `${w.id}.skep-aside`]]);
  return scene;
}

describe("the copy of a replica stays, and is reported, until it is dismissed", () => {
  test.each(["a drain", "a move", "a restore"] as const)("after %s has set it aside", async (change) => {
    const { w, other } = await setReplicaAside(change);
    const name = w.copiesOn(other)[1]?.name;
    expect(w.problems().join()).toContain(`'skep volume backup ${name} --node ${other.name} -o FILE'`);
    expect((await w.skep(`volume rm ${name}`)).err).toContain("a replica wrote to this copy");
    await play(
      w,
      () => act.dismiss(w),
      () => act.prune(w),
    );
    expect([w.problems(), namesOn(w, other)]).toEqual([[], [volume]]);
  });

  test("but a later set-aside copy on its node is pruned", async () => {
    const { w, other } = await setReplicaAside("a move");
    const before = w.copiesOn(other).map(({ name }) => name);
    await play(w, () => act.restore(w, other));
    expect(w.copiesOn(other)).toHaveLength(3);
    await play(w, () => act.prune(w));
    expect(w.copiesOn(other).map(({ name }) => name)).toEqual(before);
  });

  test("or removed", async () => {
    const { w, other } = await setReplicaAside("a move");
    await play(w, () => act.removeCopy(w, other, w.copiesOn(other)[1]?.name ?? "", true));
    expect(w.problems()).toEqual([]);
  });

  test("after its host has joined as a new node", async () => {
    const { w, other } = await start(2);
    await play(
      w,
      () => act.scale(w, 1),
      () => act.lose(w, other, "off"),
      () => act.removeNode(w, other),
    );
    await play(
      w,
      () => act.rejoin(w, other),
      () => act.move(w, w.hosts.at(-1) as SimHost),
      () => pruneEverywhere(w),
    );
    expect(namesOn(w, w.home as SimHost)).toEqual(bothCopies);
  });

  test("if the service began with two replicas, and their tasks are long gone", async () => {
    const w = await World.start();
    await play(
      w,
      () => act.deploy(w, 2),
      () => act.removeAll(w, undefined),
      () => act.deploy(w, 1),
    );
    await play(w, () => pruneEverywhere(w));
    expect(w.copies).toHaveLength(2);
  });
});

/** Three replicas become two, so `other` has a departed copy of data that never had a home. */
async function leaveReplica(options: WorldOptions = {}): Promise<Omit<Scene, "home">> {
  const w = await World.start(options);
  await play(
    w,
    () => act.deploy(w, 3),
    () => act.scale(w, 2),
    () => pruneEverywhere(w),
  );
  expect(w.row).toBeUndefined();
  return { w, other: w.hosts.find((host) => w.writersOn(host).length === 0) ?? expect.unreachable() };
}

const leftBehind = (w: World) => w.problems().filter((text) => text.includes("do not see"));
const protectedHosts = (w: World) => w.hosts.filter((host) => w.isProtected(host));

describe("data that has always had several replicas", () => {
  test.each([
    [volume, `'skep volume backup ${volume} --node`],
    [directory, `look for the files in ${directory} on`],
  ] as const)("keeps and reports a departed copy of %s until it is dismissed", async (id, remedy) => {
    const { w, other } = await leaveReplica({ id });
    expect(leftBehind(w)).toEqual([expect.stringContaining(`${remedy} ${other.name}`)]);
    await play(
      w,
      () => act.scale(w, 0),
      () => act.pruneEngine(w, other),
      () => act.scale(w, 2),
    );
    expect(namesOn(w, other)).toEqual([id]);
    await play(
      w,
      () => act.dismiss(w),
      () => act.changeLeader(w, 0, async () => {}),
    );
    expect([leftBehind(w), protectedHosts(w)]).toEqual([[], []]);
  });

  test("can be pruned on every host once its service is removed", async () => {
    const { w } = await leaveReplica();
    await play(
      w,
      () => act.removeAll(w, undefined),
      () => pruneEverywhere(w),
    );
    await w.cluster.advance(60_000);
    expect([w.copies, w.cluster.store.table("replicaCopies").size]).toEqual([[], 0]);
  });

  test("gets no warning for a global service, a cache, or a volume without files", async () => {
    const w = await World.start();
    const modes = { global: "--mode global", cache: "--replicas 3 --data-policy prefer", empty: "--replicas 3" };
    for (const [name, flags] of Object.entries(modes))
      await w.skep(`service create -d --no-resolve-image --name ${name} ${flags} --mount src=${name},dst=/d web`);
    await w.cluster.advance(3_000);
    for (const { disk } of w.hosts)
      for (const name of ["global", "cache"])
        Object.assign(disk?.directoryOf(name) ?? expect.unreachable(), { content: { ...noWrites, count: 1 } });
    await act.setAvailability(w, w.hosts[0] as SimHost, "drain");
    await w.cluster.advance(15_000);
    expect(leftBehind(w)).toEqual([]);
  });
});

test("a replica's directory that a restore has set aside is reported by its new name", async () => {
  const { w, other } = await setReplicaAside("a restore", { id: directory });
  await play(w, () => act.forget(w));
  expect(w.problems().join()).toContain(`look for the files in ${w.copiesOn(other)[1]?.name} on ${other.name}`);
});

test("a directory that is removed while its node is cut off is reported when that node returns", async () => {
  const { w, home } = await start(1, { id: directory });
  await play(
    w,
    () => act.setPrefer(w, true),
    () => act.lose(w, home, "cut off"),
    () => w.cluster.advance(10_000),
    () => act.removeCopy(w, home, directory, true),
  );
  expect(w.history.at(-1)).toBe(`skep volume rm --force --node ${home.name} ${directory}`);
  await play(w, () => act.dismiss(w));
  expect(w.problems()).toEqual([]);
  await play(w, () => act.bringBack(w, home));
  expect(w.problems()).toEqual([expect.stringContaining(home.name)]);
});

test("a move goes on if its target does not list its volumes, and keeps what that sets aside", async () => {
  const { w, other: target } = await start(1);
  target.engine.namedVolumes.add(volume, 0, {});
  Object.assign(target.disk?.directoryOf(volume) ?? {}, { content: { ...noWrites, count: 1, lastWriter: "host" } });
  const info = vi.spyOn(target.engine, "info").mockRejectedValue(new Error("busy"));
  await play(
    w,
    () => act.move(w, target),
    () => act.prune(w),
  );
  expect([info.mock.calls.length > 0, w.home?.name, namesOn(w, target).sort()]).toEqual([
    true,
    target.name,
    bothCopies,
  ]);
});

test("a former home that was removed is still listed as stale after a restore", async () => {
  const { w, home, other } = await start(1);
  await play(
    w,
    () => act.lose(w, home, "off"),
    () => act.removeNode(w, home),
    () => act.restore(w, other),
  );
  expect((await w.skep("volume ls --format {{.State}}")).out.trim().split("\n")).toEqual([
    "home",
    "stale, node removed",
  ]);
});

test("after a restore of the swarm, a replica's newer copy does not supersede the former home's", async () => {
  const { w, home, other } = await start(2);
  await play(w, () => act.scale(w, 0));
  const newer = other.disk?.directoryOf(volume) ?? expect.unreachable();
  newer.content = { ...newer.content, lastWriteMs: w.cluster.clock.now() };
  await rewriteRow(w, { copies: [], isUnverified: true });
  await play(
    w,
    () => act.scale(w, 1),
    () => pruneEverywhere(w),
  );
  expect([w.home?.name, namesOn(w, home)]).toEqual([other.name, [volume]]);
});

test("a copy that 0.8 has set aside after a failover outlives a restore", async () => {
  const { w, home } = await start(1);
  await play(
    w,
    () => act.setPrefer(w, true),
    () => act.lose(w, home, "off"),
    () => act.bringBack(w, home),
  );
  await play(w, () => act.move(w, home));
  await rewriteRow(w, { copies: staleOn(...listed(w.cluster.store.table("volume").get(volume)).stale) });
  await w.cluster.advance(75_000);
  await play(
    w,
    () => act.restore(w, home),
    () => pruneEverywhere(w),
  );
  expect(namesOn(w, home)).toContain(`${volume}.skep-aside`);
});

/** Stores the row as a backup or an earlier release has it. */
async function rewriteRow(w: World, fields: Partial<Volume>): Promise<void> {
  const row = { ...(w.row ?? expect.unreachable()), ...fields };
  const writer: Writer = spyOnLeads().mock.results.at(-1)?.value;
  await w.cluster.do(writer.update((tx) => tx.put("volume", row)));
}

test("a restore from an archive keeps the copy that a failover has left behind", async () => {
  const { w, home } = await start(1);
  await play(
    w,
    () => act.setPrefer(w, true),
    () => act.lose(w, home, "off"),
    () => act.bringBack(w, home),
  );
  await play(
    w,
    () => act.restore(w, w.home as SimHost),
    () => pruneEverywhere(w),
  );
  expect(namesOn(w, home)).toEqual([volume]);
});

test("a host whose clone has become the home is reported, even if it joins as a new node", async () => {
  const { w, home, other } = await start(1);
  await play(
    w,
    () => act.clone(w, home),
    () => act.move(w, other),
    () => act.rejoin(w, home),
  );
  expect(w.problems().join()).toContain(`the old copy of volume ${volume} on ${home.name} has writes`);
});

test("moves leave no problem, and a prune deletes all their copies", async () => {
  const { w, home, other } = await start(1);
  await play(
    w,
    () => act.move(w, other),
    () => act.move(w, home),
  );
  expect([w.problems(), w.hosts.filter((host) => w.isProtected(host))]).toEqual([[], []]);
  await play(w, () => act.prune(w));
  expect(w.copies).toMatchObject([{ name: volume }]);
});

interface Planted {
  readonly rule: string;
  readonly plant: () => unknown;
  readonly story: () => Promise<unknown>;
}

const { homeChanged, copyFound, copyExamined, copyRemoved, dismissed } = copyTransitions;
const { useChanged } = replicaTransitions;
const spyOn = <Name extends keyof typeof copyTransitions>(name: Name) => vi.spyOn(copyTransitions, name);

const plantedBugs: Record<string, Planted> = {
  "a change of the home that forgets the target's copy": {
    rule: namedRule,
    plant: () =>
      spyOn("homeChanged").mockImplementation((...args) => {
        const row = homeChanged(...args);
        return { ...row, copies: copiesWith({ ...listed(row), split: [] }) };
      }),
    story: () => setReplicaAside("a drain"),
  },
  // `prefer` releases the writes of replicas, but not these.
  "a failover that takes the former home's copy for superseded": {
    rule: keptRule,
    plant: () =>
      spyOn("homeChanged").mockImplementation((row, nodes, change) =>
        homeChanged({ ...row, warning: undefined }, nodes, change),
      ),
    async story() {
      const { w, home } = await start(1);
      await play(
        w,
        () => act.setPrefer(w, true),
        () => act.lose(w, home, "off"),
      );
      await play(w, () => act.bringBack(w, home).then(() => act.prune(w)));
    },
  },
  "a replica's copy that is found as superseded": {
    rule: namedRule,
    plant: () =>
      spyOn("copyFound").mockImplementation((row, nodes, ids) => copyFound(row, nodes, ids, { state: "superseded" })),
    story: () => setReplicaAside("a move"),
  },
  "an examination that ignores newer writes": {
    rule: namedRule,
    plant: () =>
      spyOn("copyExamined").mockImplementation((row, nodes, result) =>
        copyExamined(row, nodes, result.of === "writes" ? { ...result, isDiverged: false } : result),
      ),
    async story() {
      const { w, home, other } = await start(1);
      await play(
        w,
        () => act.lose(w, home, "off"),
        () => act.restore(w, other),
        () => act.bringBack(w, home),
      );
    },
  },
  "a removal that forgets the set-aside copies of its node": {
    rule: namedRule,
    plant: () =>
      spyOn("copyRemoved").mockImplementation((row, nodes, copy) =>
        copyRemoved(row, nodes, { ...copy, mayHaveSetAside: false }),
      ),
    async story() {
      const { w, home } = await setReplicaAside("a move");
      await play(
        w,
        () => act.move(w, home),
        () => act.prune(w),
      );
    },
  },
  "a dismissal that includes the copy of a running replica": {
    rule: namedRule,
    plant: () => spyOn("dismissed").mockImplementation((row) => dismissed(row, [])),
    async story() {
      const { w } = await start(2);
      await play(
        w,
        () => act.dismiss(w),
        () => act.scale(w, 1),
      );
    },
  },
  "a replica's directory that is found as superseded": {
    rule: namedRule,
    plant: () =>
      spyOn("copyFound").mockImplementation((row, nodes, ids) => copyFound(row, nodes, ids, { state: "superseded" })),
    async story() {
      const { w } = await start(2, { id: directory });
      await play(w, () => act.scale(w, 1));
    },
  },
  // Only the copies of data without any task count as in use.
  "a departed replica whose copy stays in use": {
    rule: namedRule,
    plant: () =>
      vi
        .spyOn(replicaTransitions, "useChanged")
        .mockImplementation((row, nodes, use) => useChanged(row, nodes, { ...use, isNeeded: false })),
    story: () => leaveReplica(),
  },
  "a search that overlooks the directory of a replica's host which has joined again": {
    rule: namedRule,
    plant: () => vi.spyOn(replicaTransitions, "copyFound").mockImplementation((row) => row),
    async story() {
      const { w, other } = await leaveReplica({ id: directory });
      await play(
        w,
        () => act.lose(w, other, "off"),
        () => act.removeNode(w, other),
        () => act.rejoin(w, other),
      );
    },
  },
};

describe.each(Object.entries(plantedBugs))("%s", (_, { rule, plant, story }) => {
  test("does not happen", async () => {
    await story();
  });

  test("is found when it is planted", async () => {
    plant();
    await expect(story()).rejects.toThrow(rule);
  });
});
