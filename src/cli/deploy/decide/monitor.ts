// Applies `--wait-monitor`: how long a command watches the running tasks of one service. Pure.
//
// The flag changes only the command's wait. The leader calls a service converged after 5 s and the end of its update.
//
// - A shorter time lets the command return while the service is `verifying`. The release then gets its result from the
//   leader. What cannot be taken back, such as handing a route to another service, still waits for convergence.
// - A longer time keeps a converged service `verifying`. A task that is restarted meanwhile fails the service for good,
//   so the wait ends however rarely the task crashes.

import { type Convergence, stableMs } from "../../../docker/index.ts";

export const isShortMonitor = (monitorMs = stableMs): boolean => monitorMs < stableMs;

/** Whether the command may return, although the service has not converged. */
export function hasPassedShortMonitor({ State, Reason, StableMs }: Convergence, monitorMs = stableMs): boolean {
  if (!isShortMonitor(monitorMs) || State !== "verifying" || Reason !== undefined) return false;
  return StableMs !== undefined && StableMs >= monitorMs;
}

/** Follows the convergence statuses of one service. With a time of at most 5 s, it changes none. */
export class LongMonitor {
  readonly #monitorMs: number;
  /** Set when the service first converges. */
  #endMs: number | undefined;
  #failure: Convergence | undefined;

  constructor(monitorMs = stableMs) {
    this.#monitorMs = monitorMs;
  }

  /** Returns the status that counts for the command. */
  observe(convergence: Convergence, nowMs: number): Convergence {
    if (this.#monitorMs <= stableMs) return convergence;
    const { State, Reason, Running, MonitorLeftMs, StableMs } = convergence;
    const runs = State === "converged" && MonitorLeftMs !== undefined && Running > 0;
    // The time for which the tasks have been stable already counts towards the wait.
    if (runs) this.#endMs ??= nowMs + this.#monitorMs - (StableMs ?? stableMs);
    if (this.#failure || this.#endMs === undefined || nowMs >= this.#endMs) return this.#failure ?? convergence;
    // A restart may be over between two polls. It then shows only as a service that is `verifying` again.
    if (Reason === "restarting" || (State === "verifying" && StableMs === undefined)) {
      this.#failure = { Error: "a task was restarted", ...convergence, State: "failed" };
    }
    return this.#failure ?? (runs ? { ...convergence, State: "verifying" } : convergence);
  }
}
