// Explains why a container for another architecture has exited at once. The engine starts it without an error, and only
// its log has the cause.

import { SwarmError, sleep } from "../../base/index.js";
import type { Engine } from "../../engine/index.js";
import type { MakeTaskStep } from "./task-step.js";

/** The engine has noticed a failed exec after this time. A later exit gets the usual message. */
const exitNoticeMs = 1_000;

export const emulationStep: MakeTaskStep = (task, { engine, clock }) => {
  const platform = task.assignment.spec?.container?.platform;
  if (!platform) return undefined;
  return {
    async afterStart(signal) {
      const { observed } = task.container;
      if (!("id" in observed)) return;
      await sleep(clock, exitNoticeMs, signal);
      const state = (await engine.inspect(observed.id, signal))?.state;
      if (state?.kind !== "exited" || state.exitCode === 0) return;
      if (!(await lastLine(engine, observed.id, signal)).endsWith("exec format error")) return;
      throw new SwarmError(
        "FailedPrecondition",
        `exec format error: the node needs an emulator for ${platform}: install one with 'apt-get install qemu-user-static', or 'docker run --privileged --rm tonistiigi/binfmt --install all' until the next boot`,
      );
    },
  };
};

async function lastLine(engine: Engine, id: string, signal: AbortSignal): Promise<string> {
  try {
    for await (const { line } of engine.logs(id, { follow: false, tail: 1 }, signal))
      return Buffer.from(line).toString().trim();
  } catch {
    // The engine may keep no logs.
  }
  return "";
}
