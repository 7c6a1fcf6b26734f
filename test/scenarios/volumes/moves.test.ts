// Volumes move with their tasks: whole clusters on virtual time.

import { describe, expect, test, vi } from "vitest";
import { SwarmError } from "../../../src/base/index.ts";
import { UpdateState } from "../../../src/gen/skep/v1/objects.ts";
import { Mount, MountType, type ServiceSpec, UpdateFailureAction } from "../../../src/gen/skep/v1/specs.ts";
import { MovePhase } from "../../../src/gen/skep/v1/volume.ts";
import { findService } from "../../../src/manager/control/index.ts";
import type { LeaderRuntime } from "../../../src/manager/leader-runtime.ts";
import { SimCluster, type SimClusterOptions, type SimServiceOptions } from "../../simulator/cluster/index.ts";
import { listed } from "../../support/copies.ts";

/** A cluster in which the service `db` runs on the volume `data`. */
async function database(serviceOptions: Partial<SimServiceOptions> = {}, options: SimClusterOptions = {}) {
  const cluster = await SimCluster.start(options);
  const created = {
    name: "db",
    volume: "data",
    dataPolicy: "follow",
    sim: "hang=stop",
    stopGraceMs: 1_000,
    ...serviceOptions,
  } as const;
  await cluster.do(cluster.user.create(created));
  await cluster.eventually("db runs", () => cluster.running("db").length === (serviceOptions.replicas ?? 1));
  await cluster.advance(1_000);
  const [first] = cluster.running("db");
  const home = first?.host ?? "";
  const row = (name = "data") => cluster.store.table("volume").get(name);
  const hostsOf = (service = "db") => cluster.running(service).map(({ host }) => host);
  return {
    cluster,
    home,
    other: cluster.hosts.find(({ name }) => name !== home)?.name ?? "",
    row,
    hostsOf,
    isUntouched: () => cluster.running("db")[0]?.containerId === first?.containerId,
    drain: () => cluster.do(cluster.user.setAvailability(home, "DRAIN")),
    untilLeft: () => cluster.eventually("db runs elsewhere", () => hostsOf().length === 1 && hostsOf()[0] !== home),
    update: () => findService(cluster.store, "db").updateStatus,
    /** Makes the first pass or the last pass fail, until the result is restored. */
    breakPass: (isFinal: boolean) => {
      const { copier } = cluster.leading as LeaderRuntime;
      const copy = copier.copy.bind(copier);
      return vi.spyOn(copier, "copy").mockImplementation((order, ...rest) => {
        return order.isFinal === isFinal ? Promise.reject(new SwarmError("Aborted", "no luck")) : copy(order, ...rest);
      });
    },
  };
}

const constrained = (constraint: string) => (spec: ServiceSpec) => ({
  ...spec,
  task: spec.task && {
    ...spec.task,
    placement: { preferences: [], platforms: [], maxReplicas: 0, constraints: [constraint] },
  },
});

const mounting = (mount: Partial<Mount>) => (spec: ServiceSpec) => {
  const { task } = spec;
  const added = Mount.fromPartial({ type: MountType.VOLUME, target: "/more", ...mount });
  const container = task?.container && { ...task.container, mounts: [...task.container.mounts, added] };
  return { ...spec, task: task && { ...task, container } };
};

describe("the way back of a move", () => {
  const refuseCreates = (cluster: SimCluster, host: string) =>
    vi.spyOn(cluster.host(host).engine, "create").mockRejectedValue(new SwarmError("InvalidArgument", "no luck"));

  test("a drain tries the next node at once if one lacks the image, and stops nothing before", async () => {
    const { cluster, home, row, hostsOf, drain, isUntouched, untilLeft } = await database({}, { hosts: 4 });
    const [good, ...bad] = cluster.hosts.filter(({ name }) => name !== home).toReversed();
    for (const { engine } of bad) {
      vi.spyOn(engine, "hasImage").mockResolvedValue(false);
      vi.spyOn(engine, "pull").mockRejectedValue(new SwarmError("NotFound", "no such image"));
    }
    await drain();
    await cluster.eventually("the last pass begins", () => row()?.move?.phase === MovePhase.SWITCHING, 15_000);
    expect([isUntouched(), row()?.move?.to]).toEqual([true, cluster.node(good?.name ?? "").id]);
    await untilLeft();
    expect(hostsOf()).toEqual([good?.name]);
  });

  test("a task that cannot start on its new home returns to the drained node", async () => {
    const { cluster, home, other, row, hostsOf, drain, untilLeft } = await database({}, { hosts: 2 });
    const refusal = refuseCreates(cluster, other);
    await drain();
    await cluster.eventually("the data is back", () => row()?.failure !== undefined && row()?.move === undefined);
    expect([row()?.home, row()?.failure?.message]).toEqual([
      cluster.node(home).id,
      `db.1 did not start on ${other}: no luck`,
    ]);
    await cluster.eventually("db runs at home", () => hostsOf()[0] === home, 20_000);
    refusal.mockRestore();
    await untilLeft();
  });

  test("a waiting task takes the room neither on the target nor after a crash", async () => {
    const { cluster, home, other, hostsOf, row } = await database({}, { hosts: 2 });
    const nanoCpus = cluster.node(home).description?.resources?.nanoCpus ?? 0;
    const resources = { reservations: { nanoCpus, memoryBytes: 0, generic: [] }, limits: undefined };
    const greedy = (spec: ServiceSpec) => ({ ...spec, task: spec.task && { ...spec.task, resources } }) as ServiceSpec;
    const competitorOn = async (host: string) => {
      await cluster.do(cluster.user.create({ name: `rival-${host}`, replicas: 0 }));
      await cluster.do(
        cluster.user.update(`rival-${host}`, (spec) => greedy(constrained(`node.hostname==${host}`)(spec))),
      );
    };
    await cluster.do(cluster.user.update("db", greedy));
    await cluster.advance(15_000);
    await competitorOn(home);
    await competitorOn(other);
    await cluster.do(cluster.user.scale(`rival-${home}`, 1));
    cluster.killContainer("db");
    await cluster.throughout("the rival waits", () => hostsOf(`rival-${home}`).length === 0, 20_000);
    expect(hostsOf()).toEqual([home]);

    await cluster.do((cluster.leading as LeaderRuntime).mover.begin("request", "data", other));
    await cluster.do(cluster.user.scale(`rival-${other}`, 1));
    await cluster.eventually("the rival gets the room that is left", () => hostsOf(`rival-${home}`).length === 1);
    expect([hostsOf(), hostsOf(`rival-${other}`), row()?.arrival]).toEqual([[other], [], undefined]);
  });

  test("a second writer with another constraint waits, and moves nothing", async () => {
    const { cluster, other, row, hostsOf, isUntouched } = await database();
    await cluster.do(cluster.user.create({ name: "import", volume: "data", replicas: 0 }));
    await cluster.do(cluster.user.update("import", constrained(`node.hostname==${other}`)));
    await cluster.do(cluster.user.scale("import", 1));
    await cluster.throughout("db stays", () => isUntouched() && row()?.move === undefined, 30_000);
    expect(hostsOf("import")).toEqual([]);
  });
});

describe("a drain under follow", () => {
  test("copies while the task runs, stops it, and starts it on the new home", async () => {
    const { cluster, home, row, hostsOf, drain, isUntouched, untilLeft } = await database();
    await drain();
    await cluster.eventually("the copy begins", () => row()?.move?.phase === MovePhase.COPYING);
    expect(isUntouched()).toBe(true);
    await untilLeft();
    expect(listed(row())).toMatchObject({ home: cluster.node(hostsOf()[0] ?? "").id, stale: [cluster.node(home).id] });
    expect([row()?.move, row()?.failure]).toEqual([undefined, undefined]);
  });

  test("that is cancelled during the copy restarts nothing", async () => {
    const { cluster, home, row, drain, isUntouched } = await database();
    await drain();
    await cluster.eventually("the copy begins", () => row()?.move !== undefined);
    await cluster.do(cluster.user.setAvailability(home, "ACTIVE"));
    await cluster.throughout("db stays", isUntouched, 5_000);
    expect([row()?.move, row()?.failure]).toEqual([undefined, undefined]);
  });

  test("leaves the task running while no node can take it, and moves it once one can", async () => {
    const { cluster, home, other, row, drain, isUntouched, untilLeft, hostsOf } = await database();
    for (const { name } of cluster.hosts)
      if (name !== home) await cluster.do(cluster.user.setAvailability(name, "DRAIN"));
    await drain();
    await cluster.throughout("db stays", isUntouched, 15_000);
    expect(row()?.failure?.message).toContain(`${other}: it is drained`);
    cluster.killContainer("db");
    await cluster.eventually("db restarts at home", () => !isUntouched() && hostsOf()[0] === home);
    await cluster.do(cluster.user.setAvailability(other, "ACTIVE"));
    await untilLeft();
  });

  test.each([
    ["first", false, true],
    ["last", true, false],
  ])("runs the task on its old data after the %s pass failed, and tries again", async (_, isFinal, staysUp) => {
    const { cluster, home, row, hostsOf, drain, isUntouched, untilLeft, breakPass } = await database();
    const broken = breakPass(isFinal);
    await drain();
    await cluster.eventually("the move fails", () => row()?.failure?.message === "no luck");
    broken.mockRestore();
    await cluster.advance(10_000);
    expect([hostsOf(), isUntouched(), row()?.home]).toEqual([[home], staysUp, cluster.node(home).id]);
    await untilLeft();
  });

  test("moves two volumes of a task, and a second service, together", async () => {
    const { cluster, row, hostsOf, drain, untilLeft } = await database();
    await cluster.do(cluster.user.update("db", mounting({ source: "log" })));
    await cluster.do(cluster.user.create({ name: "dump", volume: "data", isVolumeReadOnly: true }));
    await cluster.advance(10_000);
    await drain();
    await cluster.throughout("the homes agree", () => row()?.home === row("log")?.home, 5_000);
    await untilLeft();
    expect(hostsOf("dump")).toEqual(hostsOf());
  });

  test("does not move a volume that a second service pins", async () => {
    const { cluster, row, drain, isUntouched } = await database();
    await cluster.do(cluster.user.create({ name: "dump", volume: "data", dataPolicy: "pin" }));
    await drain();
    await cluster.throughout("db stays", isUntouched, 5_000);
    expect(row()?.failure?.message).toBe("the service dump uses it with skep.data=pin");
  });

  test("moves the members of a service one at a time", async () => {
    const serviceOptions = { volume: "data{{.Task.Slot}}", replicas: 12, sim: "start=2s" };
    const { cluster, home, hostsOf, drain } = await database(serviceOptions, { hosts: 2 });
    await cluster.advance(5_000);
    await drain();
    await cluster.throughout("at most one member is down", () => hostsOf().length >= 11, 60_000);
    expect(hostsOf().filter((host) => host !== home)).toHaveLength(12);
  });
});

test("a drain under pin stops the task and copies nothing, but a user can move the volume", async () => {
  const { cluster, other, row, hostsOf, drain, untilLeft } = await database({ dataPolicy: "pin" });
  await drain();
  await cluster.advance(10_000);
  expect([hostsOf(), row()?.move]).toEqual([[], undefined]);
  await cluster.do(cluster.user.moveVolume("data", other));
  await untilLeft();
});

describe("a constraint that no longer fits", () => {
  test("keeps the old task until its data is copied, and then completes the update", async () => {
    const { cluster, other, row, hostsOf, isUntouched, update } = await database();
    await cluster.do(cluster.user.update("db", constrained(`node.hostname==${other}`)));
    await cluster.eventually("the copy begins", () => row()?.move !== undefined);
    await cluster.throughout("db stays", isUntouched, 100);
    await cluster.eventually("the update completes", () => update()?.state === UpdateState.COMPLETED);
    expect(hostsOf()).toEqual([other]);
  });

  test.each([
    [UpdateFailureAction.PAUSE, UpdateState.PAUSED],
    [UpdateFailureAction.ROLLBACK, UpdateState.ROLLBACK_COMPLETED],
  ])("that no node meets ends the update and stops nothing (%#)", async (failureAction, state) => {
    const { cluster, isUntouched, update } = await database({ monitorMs: 1 });
    const wrong = (spec: ServiceSpec) =>
      constrained("node.hostname==typo")({ ...spec, update: spec.update && { ...spec.update, failureAction } });
    await cluster.do(cluster.user.update("db", wrong));
    await cluster.throughout("db stays", isUntouched, 20_000);
    expect(update()?.state).toBe(state);
    if (state === UpdateState.PAUSED)
      expect(update()?.message).toContain("update paused: volume data cannot be moved: no other node");
  });

  test("because the node's label changed moves the data before the task", async () => {
    const { cluster, home, untilLeft } = await database({ constraints: ["node.labels.zone!=old"] });
    await cluster.do(cluster.user.setLabel(home, "zone", "old"));
    await untilLeft();
    expect(cluster.tasks("db").map(({ status }) => status?.err)).toEqual(["", ""]);
  });
});

describe("a user's move", () => {
  test("joins the same move when it is asked twice, and refuses another node meanwhile", async () => {
    const { cluster, home, other, hostsOf, untilLeft } = await database();
    const id = await cluster.do(cluster.user.moveVolume("data", other));
    expect(await cluster.do(cluster.user.moveVolume("data", other))).toBe(id);
    await expect(cluster.do(cluster.user.moveVolume("data", home))).rejects.toThrow(`is being moved to ${other}`);
    await untilLeft();
    expect([hostsOf(), await cluster.do(cluster.user.moveVolume("data", other))]).toEqual([[other], ""]);
  });

  test("is refused before anything is copied", async () => {
    const { cluster, home, other } = await database({ constraints: ["node.labels.zone!=old"] });
    const refusal = (name: string, node: string) => expect(cluster.do(cluster.user.moveVolume(name, node))).rejects;
    await refusal("typo", other).toThrow("volume typo has no home");
    await refusal("data", "typo").toThrow("node typo not found");
    await cluster.do(cluster.user.setLabel(other, "zone", "old"));
    await refusal("data", other).toThrow(`volume data cannot move: node ${other} cannot take it: node.labels.zone`);
    cluster.host(home).powerOff();
    await cluster.eventually("the home is down", () => !cluster.isReady(home));
    await refusal("data", other).toThrow(`its node ${home} is down`);
  });

  test("can be cancelled while the task runs", async () => {
    const { cluster, other, row, isUntouched } = await database();
    await cluster.do(cluster.user.moveVolume("data", other));
    await cluster.do((cluster.leading as LeaderRuntime).mover.cancel("cancel", "data"));
    await cluster.throughout("db stays", isUntouched, 5_000);
    expect([row()?.move, row()?.failure]).toEqual([undefined, undefined]);
  });

  test.each([MovePhase.COPYING, MovePhase.SWITCHING])("is finished by the next leader (phase %i)", async (phase) => {
    const { cluster, other, row, hostsOf, untilLeft } = await database();
    await cluster.do(cluster.user.moveVolume("data", other));
    await cluster.eventually("the phase begins", () => row()?.move?.phase === phase);
    await cluster.restartManager();
    await untilLeft();
    expect(hostsOf()).toEqual([other]);
  });

  test.each([
    ["home", MovePhase.COPYING, 60_000],
    ["other", MovePhase.COPYING, 60_000],
    ["home", MovePhase.SWITCHING, 5_000],
    ["other", MovePhase.SWITCHING, 5_000],
  ] as const)("outlasts an outage of %s in phase %i", async (side, phase, downMs) => {
    const { cluster, row, hostsOf, untilLeft, ...names } = await database();
    await cluster.do(cluster.user.moveVolume("data", names.other));
    await cluster.eventually("the phase begins", () => row()?.move?.phase === phase);
    cluster.host(names[side]).cutLine();
    await cluster.eventually("the node is down", () => !cluster.isReady(names[side]));
    await cluster.advance(downMs);
    expect(row()?.move?.phase).toBe(phase);
    cluster.host(names[side]).healLine();
    await untilLeft();
    expect([hostsOf(), row()?.failure]).toEqual([[names.other], undefined]);
  });

  test("gives up a target that stays down, and stops no task", async () => {
    const { cluster, other, row, isUntouched } = await database();
    await cluster.do(cluster.user.moveVolume("data", other));
    cluster.host(other).powerOff();
    await cluster.eventually("the move fails", () => row()?.failure !== undefined, 150_000);
    expect([row()?.failure?.message, isUntouched()]).toEqual([`node ${other} is down`, true]);
  });

  test("whose target dies while the task stops starts the task at home again", async () => {
    const { cluster, home, other, row, hostsOf, isUntouched } = await database();
    await cluster.do(cluster.user.moveVolume("data", other));
    await cluster.eventually("the task stops", () => row()?.move?.phase === MovePhase.SWITCHING);
    cluster.host(other).powerOff();
    await cluster.eventually("db runs at home again", () => !isUntouched() && hostsOf()[0] === home);
    expect(row()?.failure?.message).toBe(`node ${other} is down`);
  });
});

test.each(["its work ends", "the leader changes"])("a hold keeps the task stopped until %s", async (end) => {
  const { cluster, home, hostsOf } = await database();
  let release = (): void => undefined;
  let during: readonly string[] | undefined;
  const work = () => new Promise<void>((resolve) => ([during, release] = [hostsOf(), resolve]));
  void (cluster.leading as LeaderRuntime).mover.quiesce("data", work, new AbortController().signal);
  await cluster.eventually("the work begins", () => during !== undefined);
  await cluster.advance(10_000);
  expect([during, hostsOf()]).toEqual([[], []]);
  if (end === "its work ends") release();
  else await cluster.restartManager();
  await cluster.eventually("db runs at home again", () => hostsOf()[0] === home);
});

test.each(["follow", "prefer"] as const)(
  "under %s, a node that returns stops a task whose forgotten volume has no new home yet",
  async (dataPolicy) => {
    const { cluster, home, other, row, hostsOf } = await database({ dataPolicy });
    const others = cluster.hosts.filter(({ name }) => name !== home);
    for (const { name } of others) await cluster.do(cluster.user.setAvailability(name, "PAUSE"));
    cluster.host(home).cutLine();
    await cluster.eventually("the home is down", () => !cluster.isReady(home));
    await cluster.advance(1_000);
    const { volumeRecords } = (cluster.leading as LeaderRuntime).control;
    await cluster.do(volumeRecords.forget("forget", "data", { force: false, home: "" }));
    cluster.host(home).healLine();
    await cluster.advance(20_000);
    expect([hostsOf(), row()?.home]).toEqual([[], ""]);
    await cluster.do(cluster.user.setAvailability(other, "ACTIVE"));
    await cluster.eventually("db starts empty", () => hostsOf()[0] === other);
  },
);
