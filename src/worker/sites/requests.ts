// Turns the counters of one HAProxy process into requests, errors and response times by service.

import type { ResponseTimes, SiteRequests } from "../../gen/skep/v1/sites.ts";
import { fallbackServer, sideOf } from "./backends.ts";
import { resetsOf } from "./downloads.ts";
import { grpcErrorsOf } from "./grpc-errors.ts";
import { ResponseTimer } from "./timing.ts";

/** One line of `show stat`. A backend counts requests when they end, and a server counts the responses of tasks. */
interface Row {
  readonly backend: string;
  readonly server: string;
  readonly all: number;
  readonly clientErrors: number;
  /** 5xx, and requests that ended without a status. */
  readonly errors: number;
}

/** With more busy backends, one listing of all servers is cheaper than a listing for each. */
const listingsMax = 20;

export class RequestCounter {
  /** The requests of each backend at the last reading. */
  readonly #totals = new Map<string, number>();
  /** What was passed on so far, by backend and *side*: a service's canary tasks, or its other tasks. */
  readonly #taken = new Map<string, SiteRequests>();
  readonly #timer = new ResponseTimer();

  /** The requests since the last call. `ask` runs a command of HAProxy's control socket. */
  async take(ask: (command: string) => Promise<string>): Promise<readonly SiteRequests[]> {
    // The arguments of `show stat` are a proxy, a type (2 for backends, 4 for servers) and a server. -1 means all.
    const backends = parseRows(await ask("show stat -1 2 -1"));
    const busy = backends.filter(({ backend, all }) => sideOf(backend) && all !== (this.#totals.get(backend) ?? 0));
    const servers: Row[] = [];
    for (const name of busy.length > listingsMax ? ["-1"] : busy.map(({ backend }) => backend)) {
      servers.push(...parseRows(await ask(`show stat ${name} 4 -1`)));
    }
    const times = new Map<string, ResponseTimes | undefined>();
    for (const { backend } of busy) times.set(backend, await this.#timer.take(backend, ask));
    const rows: Row[] = [];
    for (const row of busy) {
      // HAProxy counts the HTTP/2 streams that Skep's filter resets as errors, but they are not the service's.
      const resets = row.errors > 0 ? await resetsOf(row.backend, ask) : 0;
      rows.push({ ...row, errors: Math.max(0, row.errors - resets) + (await grpcErrorsOf(row.backend, ask)) });
    }
    return rows.flatMap((row) => {
      this.#totals.set(row.backend, row.all);
      const own = servers.filter(({ backend }) => backend === row.backend);
      return totalsOf(row, own, times.get(row.backend)).map((total) =>
        this.#added(`${row.backend} ${total.isCanary}`, total),
      );
    });
  }

  /**
   * The growth of the totals since the last call. It is never negative, although a total can fall for a while, because
   * servers and backends count at different moments.
   */
  #added(key: string, total: SiteRequests): SiteRequests {
    const before = this.#taken.get(key) ?? { requests: 0, errors: 0 };
    const requests = Math.max(0, total.requests - before.requests);
    const errors = Math.min(requests, Math.max(0, total.errors - before.errors));
    this.#taken.set(key, { ...total, requests: before.requests + requests, errors: before.errors + errors });
    return { ...total, requests, errors };
  }
}

/** One entry for each service and side that has requests. */
export function summed(all: readonly SiteRequests[]): readonly SiteRequests[] {
  const sums = new Map<string, SiteRequests>();
  for (const each of all.filter(({ requests }) => requests > 0)) {
    const key = `${each.serviceId} ${each.isCanary}`;
    const { requests = 0, errors = 0, times } = sums.get(key) ?? {};
    sums.set(key, {
      ...each,
      requests: requests + each.requests,
      errors: errors + each.errors,
      times: addTimes(times, each.times),
    });
  }
  return [...sums.values()];
}

function addTimes(a: ResponseTimes | undefined, b: ResponseTimes | undefined): ResponseTimes | undefined {
  return a && b ? { count: a.count + b.count, totalMs: a.totalMs + b.totalMs } : (a ?? b);
}

function totalsOf(row: Row, servers: readonly Row[], times: ResponseTimes | undefined): readonly SiteRequests[] {
  const { serviceId = "", isCanary = false } = sideOf(row.backend) ?? {};
  // HAProxy notes a 400 when a client gives up waiting. So the 4xx of the backend that no server has sent count as
  // errors, or a task that hangs would look healthy.
  const unanswered = Math.max(0, row.clientErrors - servers.reduce((sum, each) => sum + each.clientErrors, 0));
  // A canary's backend falls back to the other tasks if it cannot connect. Those requests count for their side.
  const { all = 0, errors = 0 } = servers.find(({ server }) => server === fallbackServer) ?? {};
  return [
    { serviceId, isCanary, requests: row.all - all, errors: row.errors + unanswered - errors, times },
    ...(isCanary ? [{ serviceId, isCanary: false, requests: all, errors }] : []),
  ];
}

function parseRows(csv: string): readonly Row[] {
  const [head = "", ...lines] = csv.trim().split("\n");
  const columns = ["1xx", "2xx", "3xx", "4xx", "5xx", "other"].map((kind) => head.split(",").indexOf(`hrsp_${kind}`));
  return lines.map((line) => {
    const fields = line.split(",", Math.max(...columns) + 1);
    const counts = columns.map((at) => Number(fields[at]) || 0);
    const [, , , clientErrors = 0, serverErrors = 0, others = 0] = counts;
    const [backend = "", server = ""] = fields;
    return { backend, server, all: counts.reduce((a, b) => a + b), clientErrors, errors: serverErrors + others };
  });
}
