// Corrects the MAC addresses of an *adopted* container, one that an earlier task created, after each start. From
// version 28, the engine gives a random one to a network that was connected after the container's creation, and other
// nodes could not reach it.

import { isKind, messageOf } from "../../base/index.ts";
import { isTerminal, macOf } from "../../model/index.ts";
import { toFailure } from "../tasks/step.ts";
import { endTask, startOf } from "../tasks/stop-once.ts";
import type { MakeTaskStep } from "./task-step.ts";

const triesMax = 3;
const retryMs = 200;

export const macAddressesStep: MakeTaskStep = (task, { deriveMacs, clock }) => {
  if (!deriveMacs || !task.assignment.adoptedContainerId) return undefined;
  /** The start of the container that was corrected last. The engine keeps showing the wrong address afterwards. */
  let correctedStart: string | undefined;
  let failures = 0;

  const handleError = async (error: unknown, signal: AbortSignal): Promise<void> => {
    signal.throwIfAborted();
    if (!isKind(error, "Unavailable") && ++failures >= triesMax)
      return endTask(task, toFailure(task.status, `its MAC address cannot be set: ${messageOf(error)}`), clock, signal);
    // The container may just have exited.
    await task.wake.waitAtMost(clock, retryMs, signal);
    task.container.invalidate();
  };

  return {
    follow(signal) {
      const { observed } = task.container;
      const startedAt = startOf(task);
      // An observation with a `kind` is no container, but unknown or absent.
      if ("kind" in observed || !startedAt || startedAt === correctedStart) return undefined;
      const wrong = observed.endpoints.filter(({ ip, mac }) => mac !== "" && mac !== macOf(ip));
      if (wrong.length === 0 || !task.isWanted || isTerminal(task.status.state)) return undefined;
      return deriveMacs(observed.id, wrong, signal).then(
        () => {
          correctedStart = startedAt;
          failures = 0;
        },
        (error: unknown) => handleError(error, signal),
      );
    },
  };
};
