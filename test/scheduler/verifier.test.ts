// When the leader takes a home's data for used, and what a task says while its home is asked.

import { describe, expect, test } from "vitest";
import { ContainerStatus, type TaskState } from "../../src/gen/skep/v1/objects.ts";
import { HomeCopyState } from "../../src/gen/skep/v1/volume.ts";
import { staleOn } from "../support/copies.ts";
import { directory, homesFixture, volume } from "./homes-fixture.ts";

const path = "/srv/db";
const container = ContainerStatus.fromPartial({ containerId: "c1" });

/** The task db1 has its node n1, which has no data yet. */
async function placed(mount = volume("data"), options = {}) {
  const w = await homesFixture({ keepsData: true });
  await w.start();
  await w.service("db", { mounts: [mount], ...options });
  await w.add("db1");
  expect(w.where("db1")).toBe("n1");
  return { ...w, state: () => w.row(mount.source).copy?.state };
}

describe("a bind folder that the engine makes at the start", () => {
  test("is not missing while the container is only created", async () => {
    const w = await placed(directory(path));
    await w.setState("db1", "READY", undefined, { container });
    await w.clock.advance(15_000);
    expect(w.state()).toBe(HomeCopyState.OPTIONAL);
    w.copy("n1", 0, { name: path, driver: "" });
    await w.setState("db1", "RUNNING");
    expect(w.state()).toBe(HomeCopyState.PRESENT);
  });

  test.each<[string, keyof typeof TaskState, string, keyof typeof HomeCopyState]>([
    ["runs", "RUNNING", "", "MISSING"],
    ["completes before it is reported as running", "COMPLETE", "", "MISSING"],
    ["exits with an error before it is reported as running", "FAILED", "task: non-zero exit (1)", "MISSING"],
    ["cannot start", "FAILED", "starting container failed: no such file", "OPTIONAL"],
    ["is stopped before its start", "SHUTDOWN", "", "OPTIONAL"],
  ])("is evaluated after a task that %s", async (_, state, err, expected) => {
    const w = await placed(directory(path));
    await w.setState("db1", "STARTING", undefined, { container });
    await w.setState("db1", state, undefined, { err });
    expect(w.state()).toBe(HomeCopyState[expected]);
  });
});

test("an answer from before the first container does not make the volume missing", async () => {
  const w = await placed();
  let answer = (): void => {};
  w.late.set("n1", new Promise<void>((resolve) => (answer = resolve)));
  const asked = w.questions.length;
  await w.clock.advance(61_000);
  expect(w.questions.length).toBeGreaterThan(asked);
  w.copy("n1", 0, { mark: "a" });
  await w.setState("db1", "READY", undefined, { container });
  answer();
  await w.clock.advance(10);
  expect([w.state(), w.warnings]).toEqual([HomeCopyState.PRESENT, []]);
});

describe("a task whose home is asked", () => {
  /** The task db2 waits for the host port of db1. The home's last answer is too old to serve. */
  async function replacing() {
    const w = await placed(volume("data"), { hostPorts: [5432] });
    w.copy("n1", 1, { mark: "a" });
    await w.setState("db1", "RUNNING", "SHUTDOWN", { container });
    await w.add(["db2", { task: { restart: { replaces: "db1" } }, desired: "READY" }]);
    await w.clock.advance(3_000);
    expect(w.where("db2")).toBe("waiting for the task it replaces to stop");
    return w;
  }

  test("no longer names the task that it replaces, once that has stopped", async () => {
    const w = await replacing();
    w.mute.add("n1");
    await w.end("db1");
    await w.clock.advance(2_500);
    expect(w.where("db2")).toBe("waiting for its data (checking its home node for volume data)");
  });

  test("gets no new reason if the home answers soon", async () => {
    const w = await replacing();
    let answer = (): void => {};
    w.late.set("n1", new Promise<void>((resolve) => (answer = resolve)));
    await w.end("db1");
    await w.clock.advance(500);
    expect(w.where("db2")).toBe("waiting for the task it replaces to stop");
    answer();
    await w.clock.advance(10);
    expect(w.where("db2")).toBe("n1");
  });

  test("does not ask the absent node of an older copy again and again", async () => {
    const w = await placed();
    await w.setState("db1", "RUNNING", undefined, { container });
    await w.end("db1");
    w.mute.add("n1");
    w.away.add("n2");
    await w.write((tx) => tx.put("volume", { ...w.row(), copies: staleOn("n2") }));
    await w.add("db2");
    const asked = () => w.questions.filter(({ nodeIds }) => nodeIds?.includes("n2")).length;
    const atFirst = asked();
    await w.clock.advance(1_000);
    expect([atFirst > 0, asked()]).toEqual([true, atFirst]);
  });

  test("still says that its data is missing while the home is silent", async () => {
    const w = await placed();
    await w.setState("db1", "RUNNING", undefined, { container });
    await w.end("db1");
    await w.add("db2");
    w.mute.add("n1");
    await w.clock.advance(15_000);
    await w.service("db", { forceUpdate: 1 });
    await w.clock.advance(15_000);
    await w.service("db", { forceUpdate: 2 });
    expect(w.where("db2")).toContain("is missing on n1");
  });
});
