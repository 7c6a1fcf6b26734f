// Reports the OOM kills that a container survives, as a server does that replaces its killed workers. The kill of the
// main process is not among them: it ends the task, whose error says so.

import { type Timer, wallTime } from "../../base/index.ts";
import type { Container } from "../../engine/index.ts";
import { TaskState } from "../../gen/skep/v1/objects.ts";
import { survivedMs } from "../tasks/local-task.ts";
import type { MakeTaskStep } from "./task-step.ts";

export const oomKillsStep: MakeTaskStep = (task, { clock, readOomCounts }) => {
  let counted = 0;
  /** The kernel's counts at the last kill. A restart, with a new PID, resets them. */
  let known = { pid: 0, limitHits: 0, kills: 0 };
  let timer: Timer | undefined;

  const report = (pid: number, kills: number, isHostFull: boolean): void => {
    const { status, container, isWanted } = task;
    const { observed } = container;
    if (!isWanted || !status.container || status.state > TaskState.RUNNING) return;
    // Another PID, or none, means that the kill ended the container. With a `kind`, no inspect result is at hand.
    if (!("kind" in observed) && pidOf(observed) !== pid) return;
    const before = status.container.oomKills;
    const lastAt = wallTime(clock.now());
    const count = (before?.count ?? 0) + kills;
    const oomKills = { count, firstAt: before?.firstAt ?? lastAt, lastAt, ...(isHostFull && { isHostFull }) };
    const { state, message } = status;
    task.report({ state, message }, { ...status, container: { ...status.container, oomKills } });
  };

  /** One kill may cause several events, so the kernel's count is their upper bound. */
  const reportKills = async (id: string, events: number, isHostFull: boolean): Promise<void> => {
    const { kills: total = Infinity } = (await readOomCounts?.(id, known.pid)) ?? {};
    const kills = Math.min(events, total - known.kills);
    if (kills > 0) {
      known.kills += kills;
      report(known.pid, kills, isHostFull);
    }
    timer = undefined;
    task.wake.notify();
  };

  return {
    follow() {
      const { observed } = task.container;
      if (timer || task.oomEvents === counted || "kind" in observed) return undefined;
      const events = task.oomEvents - counted;
      const pid = pidOf(observed);
      counted = task.oomEvents;
      if (pid === undefined) return undefined;
      if (known.pid !== pid) known = { pid, limitHits: 0, kills: 0 };
      let isHostFull = false;
      // Wait to see whether the container survives. Kills that come meanwhile go into the next report.
      timer = clock.after(survivedMs, () => void reportKills(observed.id, events, isHostFull));
      return readOomCounts?.(observed.id, pid).then(({ limitHits }) => {
        // If the container has not hit its own memory limit since the last kill, the host has run out of memory.
        isHostFull = limitHits === known.limitHits;
        known.limitHits = limitHits ?? 0;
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
