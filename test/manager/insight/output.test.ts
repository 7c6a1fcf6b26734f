// The last output of failing tasks: which tasks are asked, and what is cut and masked.

import { expect, test } from "vitest";
import { parseContainer } from "../../../src/engine/docker/container.ts";
import { LogLine } from "../../../src/gen/skep/v1/logs.ts";
import { Payload, TaskState, UpdateState, UpdateStatus } from "../../../src/gen/skep/v1/objects.ts";
import { findService } from "../../../src/manager/control/index.ts";
import { outputsOf } from "../../../src/manager/insight/explain/output.ts";
import { explain } from "../../../src/manager/insight/index.ts";
import type { Transaction } from "../../../src/store/index.ts";
import { aNode, aService, aTask, memoryStore, putService } from "../../support/memory.ts";

const secret = 'user: admin\nPASSWORD="hunter2"\r\n{\n';

/** One task has failed for each error. Each task has logged these lines. */
async function outputs(errors: readonly string[], lines: readonly string[], more?: (tx: Transaction) => void) {
  const { store, writer } = memoryStore();
  await writer.update((tx) => {
    const spec = { task: { container: { image: "web", secrets: [{ id: "s" }] } } };
    putService(tx, aService({ id: "web", replicas: errors.length, spec }));
    tx.put("secret", Payload.fromPartial({ id: "s", spec: { annotations: { name: "s" }, data: Buffer.from(secret) } }));
    tx.put("node", aNode({ id: "h1" }));
    for (const [at, err] of errors.entries()) {
      const status = { state: TaskState.FAILED, err, container: { containerId: "c" } };
      const task = { id: `t${at}`, serviceId: "web", slot: at + 1, nodeId: "h1", task: { status } };
      tx.put("task", aTask({ ...task, state: "FAILED", desired: "SHUTDOWN" }));
    }
    more?.(tx);
  });
  return outputsOf(store, explain(store, "web", 0), async function* (taskId) {
    for (const text of lines) {
      const line = LogLine.fromPartial({ taskId, data: Buffer.from(text) });
      yield { kind: "lines", lines: [{ ...line, nodeId: "h1", serviceId: "web" }] };
    }
  });
}

test("one task is asked for each error, and at most three", async () => {
  const found = await outputs(["a", "a", "b", "c", "d"], ["x"]);
  expect(found.map(({ Task }) => Task)).toEqual(["web.1", "web.3", "web.4"]);
});

test("earlier failures do not hide the output of a task that is unhealthy now", async () => {
  const found = await outputs(["a", "b", "c"], ["x"], (tx) => {
    const status = { state: TaskState.RUNNING, container: { containerId: "c", health: "unhealthy" } };
    tx.put("task", aTask({ id: "sick", serviceId: "web", slot: 4, nodeId: "h1", state: "RUNNING", task: { status } }));
  });
  expect(found.map(({ Task }) => Task)).toEqual(["web.1", "web.2", "web.4"]);
});

test("a node that sends too much is cut to 40 lines of 300 characters", async () => {
  const lines = Array.from({ length: 50 }, (_, at) => `${at}`.padEnd(10_000, "x"));
  const [output] = await outputs(["a"], lines);
  expect(output?.Log).toEqual(lines.slice(10).map((line) => `${line.slice(0, 300)}…`));
});

test("a long stack trace does not push out its error", async () => {
  const frames = Array.from({ length: 120 }, (_, at) => `\tat shop.Main.step${at}(Main.java:1)`);
  const [output] = await outputs(["a"], ["java.io.IOException: no config", ...frames, "Exiting"]);
  expect(output?.Log).toEqual([
    "java.io.IOException: no config",
    ...frames.slice(0, 3),
    "    … 117 more frames",
    "Exiting",
  ]);
});

test("the values in a secret are masked, also at the place of a cut", async () => {
  const [output] = await outputs(["a"], ["{ admin:hunter2@db }", `${"x".repeat(296)}hunter2`]);
  expect(output?.Log).toEqual(["{ ***:***@db }", `${"x".repeat(296)}***`]);
});

async function logWith(text: string, lines: readonly string[]) {
  const spec = { annotations: { name: "s" }, data: Buffer.from(text) };
  const [output] = await outputs(["a"], lines, (tx) => tx.put("secret", Payload.fromPartial({ id: "s", spec })));
  return output?.Log;
}

test("every line of a long secret is masked", async () => {
  const text = Array.from({ length: 20_000 }, (_, at) => `KEY_${at}=value${at}.\n`).join("");
  const log = await logWith(text, ["KEY_200=value200.", "got value19999. from KEY_19999"]);
  expect(log).toEqual(["***", "got *** from KEY_19999"]);
});

test("secrets that overlap, or are longer than a shown line, leave no rest", async () => {
  const key = Array.from({ length: 1_000 }, (_, at) => at).join("");
  const lines = ["(left-middle-right)", `key ${key}`, `key ${key.slice(0, 700)} is wrong`];
  const log = await logWith(`left-middle\nmiddle-right\n${key}\n${key.slice(0, 700)}`, lines);
  expect(log).toEqual(["(***)", "key ***…", "key *** is wrong"]);
});

test("after a rollback, the task that caused it is asked", async () => {
  const found = await outputs(["a"], ["x"], (tx) => {
    putService(tx, aService({ id: "web", number: 2 }));
    const failed = tx.table("task").get("t0");
    if (failed) tx.put("task", { ...failed, revision: 3 });
    putService(tx, aService({ id: "web", number: 3 }));
    const updateStatus = UpdateStatus.fromPartial({ state: UpdateState.ROLLBACK_COMPLETED });
    tx.put("service", { ...findService(tx, "web"), revision: 2, lastRevision: 3, updateStatus });
    tx.put("task", aTask({ serviceId: "web", slot: 1, nodeId: "h1", state: "RUNNING", task: { revision: 2 } }));
  });
  expect(found).toMatchObject([{ TaskID: "t0", Log: ["x"] }]);
});

test.each([
  [
    "a check that passed at last",
    [
      [1, "no"],
      [0, "ok"],
    ],
    undefined,
  ],
  [
    "a check that failed at last",
    [
      [0, "ok"],
      [1, "a"],
      [127, "b"],
    ],
    { exitCode: 127, output: "b" },
  ],
  ["a check that timed out", [[-1, "exceeded timeout"]], { exitCode: -1, output: "exceeded timeout" }],
  [
    "a check that died with its container",
    [
      [1, "no"],
      [137, ""],
    ],
    { exitCode: 1, output: "no" },
  ],
  [
    "a healthy container that was killed",
    [
      [0, "ok"],
      [137, ""],
    ],
    undefined,
  ],
])("the engine's health log of %s", (_, checks, failedCheck) => {
  const Log = checks.map(([ExitCode, Output]) => ({ ExitCode, Output }));
  expect(parseContainer({ State: { Status: "exited", Health: { Log } } }).failedCheck).toEqual(failedCheck);
});
