// Runs the `post_start` and `pre_stop` hooks of a Compose service in its container.

import { isKind, messageOf, SwarmError, within } from "../../base/index.ts";
import { TaskState } from "../../gen/skep/v1/objects.ts";
import type { LifecycleHook } from "../../gen/skep/v1/specs.ts";
import { hooksTimeoutMs, preStopError } from "../../model/index.ts";
import type { ContainerMemo } from "../state.ts";
import type { LocalTask } from "../tasks/local-task.ts";
import { isRunning, toFailure } from "../tasks/step.ts";
import { endTask, startOf } from "../tasks/stop-once.ts";
import { pastOwnPause } from "../volumes/past-pause.ts";
import type { MakeTaskStep } from "./task-step.ts";

const retryMs = 1_000;

export const hooksStep: MakeTaskStep = (task, { engine, clock, log, quiesced }) => {
  const { container, isOneOff } = task.assignment.spec ?? {};
  const exec = engine.exec?.bind(engine);
  if (!container?.hooks || isOneOff || !exec) return undefined;
  const { postStart, preStop } = container.hooks;
  let hasRunPreStop = false;

  /** The output may contain secrets, so it is dropped. */
  const runAll = (hooks: readonly LifecycleHook[], outer: AbortSignal): Promise<void> => {
    const run = async (signal: AbortSignal): Promise<void> => {
      for (const [at, { command: argv, privileged: isPrivileged, ...rest }] of hooks.entries()) {
        const config = { ...rest, containerId: task.name, argv, isPrivileged, hasInput: false, terminal: undefined };
        const id = "id" in task.container.observed ? task.container.observed.id : "";
        const started = await pastOwnPause(id, () => exec(config, signal), { clock, quiesced }, signal);
        for await (const _ of started.output) continue;
        const code = await started.exitCode();
        if (code !== 0) throw new SwarmError("Unknown", `hook ${at + 1} exited with status ${code}`);
      }
    };
    return within(clock, hooksTimeoutMs, run, outer);
  };

  const warn = (hook: string, error: unknown): void =>
    // @log A hook of the Compose file failed. The container is stopped or restarted all the same.
    log.warn("lifecycle hook failed", { task: task.name, hook, error: messageOf(error) });

  const runPostStart = async (signal: AbortSignal): Promise<void> => {
    try {
      await runAll(postStart, task.waits);
    } catch (error) {
      signal.throwIfAborted();
      task.container.invalidate();
      if (!task.isWanted) return;
      if (isKind(error, "Unavailable")) return task.wake.waitAtMost(clock, retryMs, signal);
      await task.container.inspect(signal).catch(() => signal.throwIfAborted());
      // The container's own exit is the better explanation.
      if (!isRunning(task.container.observed)) return;
      // A failure ends the task only if the hooks have never succeeded in this container.
      if (task.memo.postStart === undefined)
        return endTask(task, toFailure(task.status, `post_start failed: ${messageOf(error)}`), clock, signal);
      warn("post_start", error);
    }
    task.note({ postStart: "done" });
  };

  const isPostStartDue = (): boolean =>
    postStart.length > 0 &&
    task.memo.postStart !== "done" &&
    task.isWanted &&
    task.status.state === TaskState.STARTING &&
    isRunning(task.container.observed);

  return {
    follow: (signal) => (isPostStartDue() ? runPostStart(signal) : undefined),
    async beforeStop(_cause, signal) {
      // The hooks are skipped if this process has got its stop signal already, or if the user has chosen a signal.
      const hasBeenSignalled = task.memo.stop?.startedAt === startOf(task);
      if (hasRunPreStop || hasBeenSignalled || task.assignment.stopOverride?.signal) return;
      hasRunPreStop = true;
      await runAll(preStop, signal).catch((error: unknown) => {
        signal.throwIfAborted();
        warn("pre_stop", error);
        task.stopError = preStopError(messageOf(error));
        // The final status of a removed service's task is deleted at once.
        if (!task.isWanted) task.announce({ err: task.stopError });
      });
    },
  };
};

/**
 * The state of the hooks for the next task that reuses this task's container. As in Compose, they run again after a
 * user has restarted the container, but not after a crash.
 */
export function inheritedPostStart({ memo, status }: LocalTask): ContainerMemo["postStart"] {
  return memo.postStart && (status.state === TaskState.FAILED ? memo.postStart : "again");
}
