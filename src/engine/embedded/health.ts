// A healthcheck with Docker's rules. A probe runs after each interval. Failures count after the start period, and
// `retries` of them in a row make the container unhealthy. One success makes it healthy.

import type { CreateContainer, Health } from "../engine.ts";
import type { SimScript } from "./label.ts";
import { simulateCommand } from "./program.ts";

/** Docker's defaults: milliseconds, and the number of tries. */
const defaults = { intervalMs: 30_000, timeoutMs: 30_000, startIntervalMs: 5_000, retries: 3 } as const;
/** The healthcheck of a container that has none, but has the label `health=`. */
const labelHealthcheck: HealthcheckConfig = {
  intervalMs: 1_000,
  startPeriodMs: 0,
  startIntervalMs: 1_000,
  retries: 3,
  passes: true,
};

export interface HealthcheckConfig {
  readonly intervalMs: number;
  readonly startPeriodMs: number;
  readonly startIntervalMs: number;
  readonly retries: number;
  /** Whether the probe command succeeds, unless the script decides otherwise. */
  readonly passes: boolean;
}

export interface HealthState {
  readonly status: Exclude<Health, "none">;
  readonly failures: number;
  /** Monotonic. */
  readonly probeAtMs: number;
}

/** undefined: the container has no healthcheck. */
export function resolveHealthcheck(
  check: CreateContainer["Healthcheck"],
  script: SimScript,
): HealthcheckConfig | undefined {
  const test = check?.Test ?? [];
  if (test[0] === "NONE") return undefined;
  if (test.length === 0) return script.health && labelHealthcheck;
  const timeoutMs = orDefault(check?.Timeout, defaults.timeoutMs);
  return {
    intervalMs: orDefault(check?.Interval, defaults.intervalMs),
    startPeriodMs: orDefault(check?.StartPeriod, 0),
    startIntervalMs: orDefault(check?.StartInterval, defaults.startIntervalMs),
    retries: check?.Retries || defaults.retries,
    passes: probePasses(test, timeoutMs),
  };
}

export function initialHealth(plan: HealthcheckConfig, nowMs: number): HealthState {
  return { status: "starting", failures: 0, probeAtMs: nowMs + waitMs(plan, "starting", 0) };
}

/** The state after the probe at `run.probeAtMs`, `sinceStartMs` after the start. */
export function healthAfterProbe(
  plan: HealthcheckConfig,
  run: HealthState,
  script: SimScript,
  sinceStartMs: number,
): HealthState {
  // The label `health=good@5s` or `health=bad@5s` gives the result from 5 s on. Before that, the result is the
  // opposite.
  const passed = script.health ? script.health.good === sinceStartMs >= script.health.afterMs : plan.passes;
  const counts = run.status !== "starting" || sinceStartMs >= plan.startPeriodMs;
  const failures = passed ? 0 : run.failures + (counts ? 1 : 0);
  const status = passed ? "healthy" : failures >= plan.retries ? "unhealthy" : run.status;
  return { status, failures, probeAtMs: run.probeAtMs + waitMs(plan, status, sinceStartMs) };
}

function waitMs(plan: HealthcheckConfig, status: HealthState["status"], sinceStartMs: number): number {
  const inStartPeriod = status === "starting" && sinceStartMs < plan.startPeriodMs;
  return Math.max(1, inStartPeriod ? plan.startIntervalMs : plan.intervalMs);
}

/** An unknown probe command succeeds. One that takes longer than its timeout fails. */
function probePasses(test: readonly string[], timeoutMs: number): boolean {
  const argv = test[0] === "CMD-SHELL" ? ["sh", "-c", test[1] ?? ""] : test.slice(1);
  const program = simulateCommand(argv, false);
  if (program.isServer) return true;
  return program.exit !== undefined && program.exit.code === 0 && program.exit.afterMs <= timeoutMs;
}

/** Nanoseconds → milliseconds. 0 and a missing value mean the default. */
function orDefault(nanos: number | undefined, defaultMs: number): number {
  return nanos ? nanos / 1e6 : defaultMs;
}
