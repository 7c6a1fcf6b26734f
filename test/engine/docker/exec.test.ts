// With live restore, the process of an exec outlives a restart of the engine, which then no longer knows it.

import { PassThrough } from "node:stream";
import { expect, test } from "vitest";
import { SwarmError } from "../../../src/base/index.ts";
import { startExec } from "../../../src/engine/docker/exec.ts";
import { VirtualClock } from "../../simulator/index.ts";

const { signal } = new AbortController();

test.each([
  [{ State: { Running: true } }, "Unavailable", "the command may still be running"],
  [{ State: { Running: false } }, "Aborted", "container has exited"],
  [undefined, "Aborted", "container has exited"],
])("an exec that the engine forgets keeps its PID, and ends by its container: %j", async (container, kind, text) => {
  const answers = {
    "/containers/c/exec": { Id: "e" },
    "/exec/e/json": { Running: true, Pid: 7 },
    "/containers/c/json": container,
  };
  const calls = {
    clock: new VirtualClock(),
    upgrade: async () => ({ socket: new PassThrough(), ended: signal }),
    async send(_method, path) {
      if (answers[path] === undefined) throw new SwarmError("NotFound", "no such object");
      return { body: JSON.stringify(answers[path]) };
    },
  };
  const process = await startExec({ containerId: "c", argv: ["migrate"] }, calls, signal);
  await process.pid();
  answers["/exec/e/json"] = undefined;
  expect(await process.pid()).toBe(7);
  await expect(process.exitCode()).rejects.toMatchObject({ kind, message: expect.stringContaining(text) });
});
