// The labels `skep.autoscale.*`.

import { parseBytes } from "../../base/index.ts";
import type { ServiceSpec } from "../../gen/skep/v1/specs.ts";
import { replicasOf } from "../services/policy.ts";
import { replicasMax } from "../validation/limits.ts";
import { dataName, localDataOf, withPin, withReplicas } from "../volumes/data.ts";
import { defineLabel, type SkepLabel } from "./label.ts";
import { httpRoutes } from "./sites.ts";
import { durationMs, wholeNumber } from "./values.ts";

const downAfterDefaultMs = 5 * 60_000;
const warmUpDefaultMs = 60_000;
/** The most characters in `skep.autoscale.query`. */
const queryLengthMax = 2_000;
const memoryBytesMin = 1024 ** 2;

// `grant` is the permission that a deployer needs to set a label. `check` returns an error text, or undefined.
const max: SkepLabel<number> = defineLabel({
  name: "skep.autoscale.max",
  grant: "none",
  ...wholeNumber(1, replicasMax),
  default: "none",
  help: "Scale automatically, up to this number of replicas",
  modes: ["replicated"],
  check: (value, spec) => missingTarget(spec) ?? (value > 1 ? sharedData(spec) : undefined),
});

const min = defineLabel({
  name: "skep.autoscale.min",
  grant: "none",
  ...wholeNumber(1, replicasMax),
  default: "1",
  help: "Minimum number of replicas when scaling automatically",
  needs: max,
  check: (value, spec) => (value > (max.of(spec) ?? value) ? `must not be above ${max.name}` : undefined),
});

const cpu = defineLabel({
  name: "skep.autoscale.cpu",
  grant: "none",
  values: "a percentage from 1% to 9999%, such as 70%",
  placeholder: "string",
  parse: parsePercent,
  default: "none",
  help: "CPU target per replica, as a percentage of its reservation (if unset, of its limit, or of one core)",
  needs: max,
  check: (percent, spec) => unreachable(spec, "nanoCpus", (percent / 100) * cpuBase(spec)),
});

const memory = defineLabel<{ readonly percent: number } | { readonly bytes: number }>({
  name: "skep.autoscale.memory",
  grant: "none",
  values: "a percentage such as 80%, or a size of 1M or more",
  placeholder: "string",
  parse(text) {
    const percent = parsePercent(text);
    const bytes = parseSize(text);
    if (percent !== undefined) return { percent };
    return bytes === undefined ? undefined : { bytes };
  },
  default: "none",
  help: "Memory target per replica: a size, or a percentage of its reservation (if unset, of its limit)",
  needs: max,
  check(_, spec): string | undefined {
    const bytes = memoryTarget(spec);
    if (bytes === undefined)
      return "must be a size such as 512M, because the service has no memory reservation or limit";
    return unreachable(spec, "memoryBytes", bytes);
  },
});

const requests: SkepLabel<number> = defineLabel({
  name: "skep.autoscale.requests",
  grant: "none",
  values: "a number above 0",
  placeholder: "float",
  parse: parsePositive,
  default: "none",
  help: "Requests per second to the service's sites that one replica should handle",
  needs: max,
  check: (_, spec) => (httpRoutes.textIn(spec) === undefined ? `needs the label ${httpRoutes.name}` : undefined),
});

const query: SkepLabel<string> = defineLabel({
  name: "skep.autoscale.query",
  grant: "none",
  values: `a Prometheus query of at most ${queryLengthMax} characters`,
  placeholder: "string",
  parse: (text) => (text.trim() !== "" && text.length <= queryLengthMax ? text : undefined),
  default: "none",
  help: "Prometheus query whose result is the load of the whole service",
  needs: max,
  check(_, spec) {
    const missing = [queryTarget, prometheus].find((label) => label.textIn(spec) === undefined);
    return missing && `needs the label ${missing.name}`;
  },
});

const queryTarget = defineLabel({
  name: "skep.autoscale.target",
  grant: "none",
  values: "a number above 0",
  placeholder: "float",
  parse: parsePositive,
  default: "none",
  help: "Target value of the query result per replica",
  needs: query,
});

const prometheus = defineLabel({
  name: "skep.autoscale.prometheus",
  // The leader calls this address from its host. An earlier release stored any text, also with a login.
  grant: (url) => ({ what: "a Prometheus server", grant: url.includes("@") ? undefined : `prometheus=${url}` }),
  values: "an http or https URL without credentials or a query string, such as http://127.0.0.1:9090",
  placeholder: "string",
  parse: (text) => (/^https?:\/\/[^\s@?#]{1,500}$/.test(text) && URL.canParse(text) ? text : undefined),
  // The text may hold a password, so the error does not quote it.
  explain: (text) =>
    text.includes("@") ? "must not contain credentials, because every client can read labels" : undefined,
  default: "none",
  help: "URL of Prometheus, as reachable from the manager hosts",
  needs: query,
});

const downAfter = defineLabel({
  name: "skep.autoscale.down-after",
  grant: "none",
  ...durationMs("10s", "1h"),
  default: "5m",
  help: "How long the load must stay low before replicas are removed",
  needs: max,
});

const warmUp = defineLabel({
  name: "skep.autoscale.warm-up",
  grant: "none",
  ...durationMs("0s", "1h"),
  default: "1m",
  help: "How long to ignore the CPU and memory usage of a newly started task",
  needs: max,
});

export const autoscaleLabels: readonly SkepLabel<unknown>[] = [
  min,
  max,
  cpu,
  memory,
  requests,
  query,
  queryTarget,
  prometheus,
  downAfter,
  warmUp,
];

/** The targets are those of one replica. At least one is set. */
export interface Autoscaling {
  readonly min: number;
  readonly max: number;
  readonly downAfterMs: number;
  readonly warmUpMs: number;
  readonly nanoCpus: number | undefined;
  readonly memoryBytes: number | undefined;
  /** Requests a second. */
  readonly requests?: number | undefined;
  readonly query: { readonly server: string; readonly text: string; readonly target: number } | undefined;
}

const known = new WeakMap<ServiceSpec, Autoscaling | undefined>();

/** Undefined: the service does not scale automatically. A service that was scaled to 0 stays at 0. */
export function autoscalingOf(spec: ServiceSpec): Autoscaling | undefined {
  if (max.textIn(spec) === undefined || !replicasOf(spec)) return undefined;
  if (!known.has(spec)) known.set(spec, read(spec));
  return known.get(spec);
}

function read(spec: ServiceSpec): Autoscaling | undefined {
  const highest = max.of(spec);
  if (highest === undefined || max.check?.(highest, spec) !== undefined) return undefined;
  const percent = cpu.of(spec);
  const server = prometheus.of(spec);
  const text = query.of(spec);
  const target = queryTarget.of(spec);
  const targets = {
    nanoCpus: percent && (percent / 100) * cpuBase(spec),
    memoryBytes: memoryTarget(spec),
    requests: spec.sites && requests.of(spec),
    query: server && text && target ? { server, text, target } : undefined,
  };
  if (Object.values(targets).every((each) => each === undefined)) return undefined;
  const downAfterMs = downAfter.of(spec) ?? downAfterDefaultMs;
  const warmUpMs = warmUp.of(spec) ?? warmUpDefaultMs;
  return { min: Math.min(min.of(spec) ?? 1, highest), max: highest, downAfterMs, warmUpMs, ...targets };
}

function cpuBase({ task }: ServiceSpec): number {
  return task?.resources?.reservations?.nanoCpus || task?.resources?.limits?.nanoCpus || 1e9;
}

function memoryTarget(spec: ServiceSpec): number | undefined {
  const target = memory.of(spec);
  if (target === undefined || "bytes" in target) return target?.bytes;
  const { reservations, limits } = spec.task?.resources ?? {};
  const base = reservations?.memoryBytes || limits?.memoryBytes;
  return base ? (target.percent / 100) * base : undefined;
}

/** The autoscaler adds replicas only when the load is this much above the target. */
export const autoscaleTolerance = 0.1;

function unreachable({ task }: ServiceSpec, resource: "nanoCpus" | "memoryBytes", target: number): string | undefined {
  const limit = task?.resources?.limits?.[resource];
  if (!limit || target * (1 + autoscaleTolerance) < limit) return undefined;
  return "must be at most 90% of the service's limit, or the target could never be exceeded";
}

function missingTarget(spec: ServiceSpec): string | undefined {
  const hasTarget = [cpu, memory, requests, query].some((label) => label.textIn(spec) !== undefined);
  return hasTarget ? undefined : `needs the label ${cpu.name}, ${memory.name}, ${requests.name} or ${query.name}`;
}

/**
 * Refuses to scale a service whose replicas would write the same volume or directory. That is the data which one
 * replica has to itself (`isOnlyCopy`), but no longer does once there are two.
 */
function sharedData(spec: ServiceSpec): string | undefined {
  const onlyCopies = (replicas: number) =>
    localDataOf(withReplicas(withPin(spec), replicas), "", 1).flatMap(({ id, isOnlyCopy }) => (isOnlyCopy ? id : []));
  const shared = onlyCopies(1).find((id) => !onlyCopies(2).includes(id));
  return (
    shared &&
    `cannot scale a service whose replicas would all write to ${dataName(shared)}: mount it read-only, or put {{.Task.Slot}} in its name. With skep.data.writers=replicas they share it on one node`
  );
}

function parsePositive(text: string): number | undefined {
  return /^\d{1,15}(\.\d{1,9})?$/.test(text) && Number(text) > 0 ? Number(text) : undefined;
}

function parsePercent(text: string): number | undefined {
  const percent = Number(/^(\d{1,4}(?:\.\d{1,2})?)%?$/.exec(text)?.[1]);
  return percent >= 1 ? percent : undefined;
}

function parseSize(text: string): number | undefined {
  try {
    const bytes = parseBytes(text);
    return bytes >= memoryBytesMin ? bytes : undefined;
  } catch {
    return undefined;
  }
}
