// Commands in a container that Skep pauses for a restore point.

import { expect, test } from "vitest";
import { SwarmError, silentLog } from "../../src/base/index.ts";
import { ExecCommand } from "../../src/gen/skep/v1/exec.ts";
import { TransferOrder } from "../../src/gen/skep/v1/transfer.ts";
import { stackLabel } from "../../src/model/index.ts";
import { BackupSteps } from "../../src/worker/backups/steps.ts";
import { taskLabel } from "../../src/worker/container/names.ts";
import { ExecRun } from "../../src/worker/exec.ts";
import { hooksStep } from "../../src/worker/task-steps/hooks.ts";
import { QuiescedVolumes } from "../../src/worker/volumes/quiesced.ts";
import { VirtualClock } from "../simulator/index.ts";

const { signal } = new AbortController();
const refusal = "Container c is paused, unpause the container before exec";

/** The container `c` is paused from now on, by Skep or by a user. */
function paused(pauseMs: number, isOwn: boolean) {
  const clock = new VirtualClock();
  const quiesced = new QuiescedVolumes();
  let isPaused = true;
  quiesced.notePause(["c"], { atMs: 0, isOver: !isOwn });
  clock.after(pauseMs, () => {
    isPaused = false;
    if (isOwn) quiesced.notePause(["c"], { atMs: clock.now(), isOver: true });
  });
  const engine = {
    list: async () => [{ id: "c", name: "db", state: "paused", labels: { [taskLabel]: "t" } }],
    async exec() {
      if (isPaused) throw new SwarmError("FailedPrecondition", refusal);
      return { output: [{ stream: "stdout", payload: Buffer.from("rows") }], exitCode: async () => 0 };
    },
  };
  return { clock, quiesced, engine, log: silentLog };
}

/** Returns the snapshot's labels. */
async function dump(modules, volume?) {
  const saveStream = async (_repository, output, { labels }) => Array.fromAsync(output).then(() => labels);
  const order = TransferOrder.fromPartial({ repository: {}, snapshot: {}, dump: { taskId: "t", argv: ["dump"] } });
  return (await new BackupSteps({ ...modules, restic: { saveStream } }).dump(volume, { order, signal })).saved;
}

/** Each returns its error, or "". */
const commands = {
  async exec(modules) {
    let failure = "";
    await new ExecRun({ execId: "e" }, modules).run(async function* (reports) {
      yield { order: { $case: "start", value: ExecCommand.fromPartial({ containerId: "c" }) } };
      for await (const { report } of reports) {
        if (report?.$case === "failure") failure = report.value;
        if (failure || report?.$case === "exitCode") return;
      }
    }, signal);
    return failure;
  },
  dump: (modules) =>
    dump(modules).then(
      () => "",
      ({ message }) => message,
    ),
  async pre_stop(modules) {
    const spec = { container: { hooks: { postStart: [], preStop: [{ command: ["flush"] }] } } };
    const container = { observed: { id: "c", state: { kind: "running", startedAt: "1" } } };
    const task = { assignment: { spec }, container, memo: { stop: { startedAt: "0" } }, isWanted: true, stopError: "" };
    await hooksStep(task, modules).beforeStop("update", signal);
    return task.stopError;
  },
};

test.each(Object.keys(commands))("%s waits for Skep's pause, but not for long, and not for a user's", async (name) => {
  const run = (pauseMs: number, isOwn: boolean) => {
    const modules = paused(pauseMs, isOwn);
    return modules.clock.finish(commands[name](modules), 60_000);
  };
  expect(await run(3_000, true)).toBe("");
  expect(await run(3_000, false)).toContain(refusal);
  expect(await run(3_600_000, true)).toContain(refusal);
});

test("a dump has the stack of its volume, so that erasing another stack spares it", async () => {
  const modules = paused(0, true);
  const volume = { labels: { [stackLabel]: "shop", other: "label" } };
  expect(await modules.clock.finish(dump(modules, volume), 60_000)).toEqual({ [stackLabel]: "shop" });
});
