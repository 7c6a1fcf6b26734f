// Reads the request history of one service's sites, has site.ts decide whether their share of 5xx deserves a warning,
// and collects the facts for its message.

import type { Clock } from "../../base/index.ts";
import type { PastRequests } from "../../docker/index.ts";
import type { ErrorWarning, Service } from "../../gen/skep/v1/objects.ts";
import { activityOf, isWanted, replicasOf, statusAtMs } from "../../model/index.ts";
import { specOf, type View } from "../../store/index.ts";
import { isTaskRunning } from "../control/index.ts";
import type { AccessLogs } from "../insight/index.ts";
import type { PastUsageReader, SwarmTime } from "../usage/index.ts";
import { failingPaths } from "./paths.ts";
import { longStepMs, periodsPerDay, rangeOf, type Series } from "./series.ts";
import { type Counts, recentShareOf, siteVerdict, thresholdOf, usualShareOf } from "./site.ts";

const hourMs = 3_600_000;
/**
 * A warning begins only once a task has run for this long. The 5xx from a time without tasks are reported as another
 * problem, and take this long to leave the recent history.
 */
const servingMinMs = 2 * 60_000;
/** The newest failed requests from which an early warning takes its paths. */
const sampleMax = 500;

export interface SiteSources {
  readonly store: View;
  readonly clock: Clock;
  readonly time: Pick<SwarmTime, "nowMs">;
  readonly pastUsage: Pick<PastUsageReader, "requests">;
  readonly accessLogs: AccessLogs;
}

type Facts = Pick<ErrorWarning, "share" | "usualShare" | "paths">;

/** Returns "end" if no warning applies, undefined for no change, or a function that collects the warning's facts. */
export async function siteFinding(
  service: Service,
  sources: SiteSources,
): Promise<(() => Promise<Facts>) | "end" | undefined> {
  const { store, pastUsage, clock, time } = sources;
  // `open` is the warning that the service has at present, if any.
  const { id, name, errorWarning: open } = service;
  if (!activityOf(service).hasTasks || replicasOf(specOf(store, service)) === 0) return "end";
  const { nowMs } = time;
  const minutes = countsOf(await pastUsage.requests(name, rangeOf(nowMs, 60_000, 60)));
  const hasServed = [...store.table("task").by("service", id)].some(
    (task) => isWanted(task) && isTaskRunning(store, task) && Math.abs(clock.now() - statusAtMs(task)) >= servingMinMs,
  );
  // The threshold depends on the site's usual share of 5xx, which takes a week of history to find. That read is skipped
  // if not even the lowest possible threshold is reached.
  if (!open && (!hasServed || siteVerdict(minutes, thresholdOf(0)) !== "begin")) return undefined;
  const week = { ...rangeOf(nowMs - hourMs, longStepMs, 7 * periodsPerDay), isLocal: false };
  const usualShare = open ? open.usualShare : usualShareOf(countsOf(await pastUsage.requests(name, week)));
  const verdict = siteVerdict(minutes, thresholdOf(usualShare));
  if (verdict !== "begin") return verdict;
  return async () => ({ share: recentShareOf(minutes), usualShare, paths: await pathsOf(service, sources) });
}

function countsOf({ RequestsPerSecond, ErrorsPerSecond, MeasuredSeconds }: PastRequests): Counts {
  const counts = (rates: Series) => rates.map((rate, at) => rate && rate * (MeasuredSeconds[at] ?? 0));
  return { requests: counts(RequestsPerSecond), errors: counts(ErrorsPerSecond) };
}

async function pathsOf({ id, name }: Service, { accessLogs, time }: SiteSources): Promise<readonly string[]> {
  // The last quarter of an hour. The status 0 stands for a request that got no response.
  const filter = { sinceMs: Math.floor(time.nowMs - hourMs / 4), untilMs: 0, statuses: ["5xx", "0"], slow: false };
  const query = { services: new Map([[id, name]]), site: "", tail: sampleMax, cursor: "", filter };
  return failingPaths((await accessLogs.read(query)).Entries);
}
