// Chooses lines of an access log by time, status and duration.

import type { AccessLogFilter } from "../../gen/skep/v1/sites.ts";

const slowMs = 1_000;
/** The connection became a WebSocket, so its duration is not a latency. */
const switchingProtocols = 101;

type RequestOutline = ReturnType<typeof outlineOf>;

/** The fields of a line that need no decoding. The status is 0 if the request ended without a response. */
export function outlineOf(line: string) {
  const [, site = "", time, duration, , , status] = line.split(" ", 7);
  return { site, timeMs: Number(time), durationMs: Number(duration), status: Math.max(0, Number(status)) };
}

/** A code such as 404, a class such as 5xx, or 0. */
export const isStatusPattern = (text: string): boolean => /^([1-5](\d\d|xx)|0)$/.test(text);

const isSlow = ({ durationMs, status }: RequestOutline): boolean =>
  durationMs >= slowMs && status !== switchingProtocols;

/** Whether `--log-retention` keeps the request. */
export const isRetainedRequest = (request: RequestOutline): boolean =>
  request.status >= 500 || request.status === 0 || isSlow(request);

/** Whether every request that passes the filter is retained. */
export const asksOnlyRetained = ({ statuses, slow }: AccessLogFilter): boolean =>
  (slow || statuses.length > 0) && statuses.every((status) => /^[05]/.test(status));

/** An empty `site` stands for all sites. */
export function requestMatcher(filter: AccessLogFilter | undefined, site: string): (line: string) => boolean {
  const { sinceMs = 0, untilMs = 0, statuses = [], slow = false } = filter ?? {};
  return (line) => {
    const request = outlineOf(line);
    if (site && request.site !== site) return false;
    const isTooLate = untilMs !== 0 && request.timeMs > untilMs;
    if (request.timeMs < sinceMs || isTooLate) return false;
    if (statuses.length === 0 && !slow) return true;
    if (slow && isSlow(request)) return true;
    const statusClass = `${Math.floor(request.status / 100)}xx`;
    return statuses.includes(`${request.status}`) || statuses.includes(statusClass);
  };
}
