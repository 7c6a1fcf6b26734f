// Pulls the image of this task's replacement, if that can start only on this node and after this task has stopped. The
// leader stops this task only once the pull has succeeded.

import { isKind, messageOf, SwarmError, sleep, truncate } from "../../base/index.ts";
import type { PullProgress } from "../../engine/index.ts";
import type { PrePull } from "../../gen/skep/v1/dispatcher.ts";
import { type SuccessorPull, TaskState } from "../../gen/skep/v1/objects.ts";
import { deepEqual } from "../../model/index.ts";
import { progressMs, progressText } from "../tasks/status.ts";
import type { MakeTaskStep } from "./task-step.ts";

/** The pause after the engine gave no answer. That says nothing about the image. */
const retryMs = 1_000;
const errorLengthMax = 1_000;

export const successorPullStep: MakeTaskStep = (task, { awaitedPull, images, clock }) => {
  let current: { readonly successorId: string; readonly stop: AbortController } | undefined;
  let result: SuccessorPull | undefined;

  const errorOf = async (pull: PrePull, successorId: string, signal: AbortSignal): Promise<string> => {
    let toldAtMs = clock.monotonic();
    const onProgress = (progress: PullProgress): void => {
      if (signal.aborted || clock.monotonic() - toldAtMs < progressMs) return;
      toldAtMs = clock.monotonic();
      result = { successorId, error: "", progress: progressText(progress) };
      task.wake.notify();
    };
    for (;;) {
      try {
        await images.ensure(pull, signal, onProgress);
        return "";
      } catch (error) {
        signal.throwIfAborted();
        if (!isKind(error, "Unavailable")) return truncate(messageOf(error), errorLengthMax);
      }
      await sleep(clock, retryMs, signal);
    }
  };

  const begin = (pull: PrePull, successorId: string): void => {
    const stop = new AbortController();
    const signal = AbortSignal.any([task.waits, stop.signal]);
    current = { successorId, stop };
    errorOf(pull, successorId, signal).then(
      (error) => {
        if (signal.aborted) return;
        result = { successorId, error };
        task.wake.notify();
      },
      (error: unknown) => {
        if (!signal.aborted) throw error;
      },
    );
  };

  return {
    follow() {
      const pull = task.isWanted ? awaitedPull(task.id) : undefined;
      if (pull?.awaited?.successorId !== current?.successorId) {
        current?.stop.abort(new SwarmError("Aborted", "no replacement waits for the image"));
        [current, result] = [undefined, undefined];
        if (pull?.awaited) begin(pull, pull.awaited.successorId);
      }
      const { status } = task;
      if (!result || status.state !== TaskState.RUNNING || !status.container) return;
      if (deepEqual(result, status.container.successorPull)) return;
      task.report(
        { state: status.state, message: status.message },
        { ...status, container: { ...status.container, successorPull: result } },
      );
    },
  };
};
