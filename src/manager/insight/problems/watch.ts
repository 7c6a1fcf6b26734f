// Follows the problems on every manager, and offers their numbers to Prometheus on the leader.

import { type Clock, type Log, type Metrics, sleep } from "../../../base/index.ts";
import { kindNames } from "./scan.ts";
import { type ProblemSource, trackerOf } from "./tracker.ts";

/** Interval between scans for problems, while nobody reads the list. */
const observeEveryMs = 15_000;

export interface ProblemWatchModules extends ProblemSource {
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: Metrics;
  readonly isLeading: () => boolean;
}

/** Resolves when the signal aborts. */
export async function watchProblems(modules: ProblemWatchModules, signal: AbortSignal): Promise<void> {
  const { clock, log, metrics, isLeading } = modules;
  const tracker = trackerOf(modules);
  // @metric {kind} On the leader, for each [kind](problems.md).
  metrics.collected("skep_problems", "Problems of this kind in the swarm.", () => {
    if (signal.aborted || !isLeading()) return [];
    const found = tracker.kinds(clock.now());
    if (found === undefined) return [];
    return kindNames.map((kind) => ({ labels: { kind }, value: found.filter((each) => each === kind).length }));
  });
  for (;;) {
    await sleep(clock, observeEveryMs, signal).catch(() => undefined);
    if (signal.aborted) return;
    try {
      await tracker.observe(clock.now(), signal);
    } catch (error) {
      if (signal.aborted) return;
      // @log Bug.
      log.error("the scan for problems failed", { error });
    }
  }
}
