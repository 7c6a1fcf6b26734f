// Starts the container of a `service run` only when its client has attached, so that no output is lost.

import { SwarmError } from "../../base/index.ts";
import { awaitsClientMessage } from "../../model/index.ts";
import type { MakeTaskStep } from "./task-step.ts";

export const oneOffStep: MakeTaskStep = (task, { awaitingClient }) => {
  if (!task.assignment.spec?.isOneOff) return undefined;
  /** Present from the client's arrival until the start. */
  let started: PromiseWithResolvers<void> | undefined;
  let containerId: string | undefined;
  /** Called when the client has attached. It wakes the task, and resolves once the container has started. */
  const admit = (): Promise<void> => {
    started ??= Promise.withResolvers<void>();
    task.wake.notify();
    return started.promise;
  };
  const stopWaiting = (): void => {
    awaitingClient?.delete(containerId ?? "");
    [started, containerId] = [undefined, undefined];
  };
  return {
    prepare(config) {
      stopWaiting();
      return { ...config, StdinOnce: true };
    },
    // A new container would run without the client that has attached.
    canPrepare: () => started === undefined,
    async guardStart(start, signal) {
      if (started) {
        const starting = start().finally(stopWaiting);
        starting.then(started.resolve, started.reject);
        return starting;
      }
      // No client yet: register the container for `admit`, and wait without starting it. The start is then tried again.
      const { observed } = task.container;
      if (containerId === undefined && "id" in observed) {
        containerId = observed.id;
        awaitingClient?.set(containerId, admit);
        task.announce({ message: awaitsClientMessage });
      }
      return task.wake.wait(signal);
    },
    release(): undefined {
      started?.reject(new SwarmError("Aborted", "the run was removed"));
      stopWaiting();
    },
  };
};
