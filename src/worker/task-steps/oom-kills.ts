// Reports the OOM kills that a container survives, as a server does that replaces its killed workers. The kill of the
// main process is not among them: it ends the task, whose error says so.

import { type Timer, wallTime } from "../../base/index.ts";
import type { Container } from "../../engine/index.ts";
import { TaskState } from "../../gen/skep/v1/objects.ts";
import { survivedMs } from "../tasks/local-task.ts";
import type { MakeTaskStep } from "./task-step.ts";

export const oomKillsStep: MakeTaskStep = (task, { clock, readLimitHits }) => {
  let counted = 0;
  /**
   * How often the container had hit its memory limit at the last kill. A restart, with a new PID, resets that count.
   */
  let known = { pid: 0, hits: 0 };
  let timer: Timer | undefined;

  const report = (pid: number, events: number, isHostFull: boolean): void => {
    const { status, container, isWanted } = task;
    const { observed } = container;
    if (!isWanted || !status.container || status.state > TaskState.RUNNING) return;
    // Another PID, or none, means that the kill ended the container. With a `kind`, no inspect result is at hand.
    if (!("kind" in observed) && pidOf(observed) !== pid) return;
    const before = status.container.oomKills;
    const lastAt = wallTime(clock.now());
    const count = (before?.count ?? 0) + events;
    const oomKills = { count, firstAt: before?.firstAt ?? lastAt, lastAt, ...(isHostFull && { isHostFull }) };
    const { state, message } = status;
    task.report({ state, message }, { ...status, container: { ...status.container, oomKills } });
  };

  return {
    follow() {
      const { observed } = task.container;
      if (timer || task.oomEvents === counted || "kind" in observed) return undefined;
      const events = task.oomEvents - counted;
      const pid = pidOf(observed);
      counted = task.oomEvents;
      if (pid === undefined) return undefined;
      let isHostFull = false;
      // Wait to see whether the container survives. Kills that come meanwhile go into the next report.
      timer = clock.after(survivedMs, () => {
        timer = undefined;
        report(pid, events, isHostFull);
        task.wake.notify();
      });
      return readLimitHits?.(observed.id, pid).then((hits) => {
        // If the container has not hit its own memory limit since the last kill, the host has run out of memory.
        isHostFull = hits === (known.pid === pid ? known.hits : 0);
        known = { pid, hits: hits ?? 0 };
      });
    },
    release(): undefined {
      timer?.cancel();
    },
  };
};

function pidOf({ state }: Container): number | undefined {
  return "pid" in state ? state.pid : undefined;
}
