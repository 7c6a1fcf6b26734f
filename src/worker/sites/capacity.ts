// Limits the proxy's concurrent connections on a host, so that slow clients cannot exhaust its memory.

import type { ReachedLimit } from "../../gen/skep/v1/sites.ts";

const mebibyte = 1024 * 1024;
/** @limit Sites: open connections of clients on one node; fewer on a small host with `--site-connections auto` */
const connectionsMax = 50_000;
const countMin = 256;
/** A host that is sold with 4 GB reports a little less. */
const largeHostBytes = 3_584 * mebibyte;
/** For the system, the engine, the daemon and the tasks. */
const reservedBytes = 640 * mebibyte;
/** A slow download fills up to six buffers. A burst of refused HTTP/2 streams takes less, at about 12 KiB each. */
const bytesPerConnection = 576 * 1024;
/** Each admitted HTTP/2 stream has such buffers of its own, which come out of the reserve. */
const connectionsPerStream = 4;
/** A request has four sockets, and six while it waits for a task or a sign-in service. */
const filesPerConnection = 6;
/** Files that a process needs beside its connections. */
const spareFiles = 200;
/** When the process last refused a stream, in seconds since 1970. */
const refusedAtVariable = "proc.stream_refused_at";

export interface Capacity {
  /** Further clients wait in the kernel's backlog. */
  readonly connectionsMax: number;
  /** In-flight HTTP/2 requests of all connections. Further ones get 503. Absent: there is no such limit. */
  readonly requestsMax?: number;
}

export interface HostSize {
  readonly memoryBytes: number;
  /** NaN if the host does not tell. */
  readonly filesMax: number;
}

/** Idle connections, such as WebSockets, need far less memory than is assumed here. So the user must ask for `fitsMemory`. */
export function capacityOf({ memoryBytes, filesMax }: HostSize, fitsMemory = false): Capacity {
  const byFiles = Math.floor((filesMax - spareFiles) / filesPerConnection) || connectionsMax;
  if (!fitsMemory || memoryBytes >= largeHostBytes) return { connectionsMax: Math.min(connectionsMax, byFiles) };
  const fitting = Math.floor((memoryBytes - reservedBytes) / bytesPerConnection);
  return {
    connectionsMax: Math.min(Math.max(countMin, fitting), byFiles),
    requestsMax: Math.max(countMin, Math.floor(fitting / connectionsPerStream)),
  };
}

/**
 * Lines of the frontend `sites`. `maxconn` counts an HTTP/2 connection once, although each stream has its own buffers.
 * The refusal has no body, which a client could hold back with its flow control.
 */
export function admissionLines({ requestsMax }: Capacity): readonly string[] {
  if (requestsMax === undefined) return [];
  return [
    "stick-table type integer size 1 store conn_cur",
    "http-request track-sc0 int(0) if { fc_http_major gt 1 }",
    `http-request set-var(${refusedAtVariable}) date if { sc0_conn_cur gt ${requestsMax} }`,
    `http-request return status 503 hdr retry-after 5 if { sc0_conn_cur gt ${requestsMax} }`,
  ];
}

/** Finds out whether the clients of one HAProxy process reach a limit. */
export class LimitWatch {
  /** Earlier refusals were reported already, possibly by another daemon. */
  #sinceSeconds: number;

  constructor(nowMs: number) {
    this.#sinceSeconds = Math.floor(nowMs / 1000);
  }

  /**
   * The limit that was reached since the last call. A process that does not enforce the limits shows only the streams of
   * this moment. `ask` runs a command of its control socket. `all`: the clients of this process and of earlier ones.
   */
  async take(
    { connectionsMax, requestsMax }: Capacity,
    ask: (command: string) => Promise<string>,
    all = 0,
  ): Promise<ReachedLimit | undefined> {
    if (requestsMax === undefined) return undefined;
    // HAProxy's statistics are CSV. `scur` is the present number of connections, and `smax` their peak.
    const [head = [], row = []] = (await ask("show stat sites 1 -1")).split("\n").map((line) => line.split(","));
    if (all >= connectionsMax || ["scur", "smax"].some((name) => Number(row[head.indexOf(name)]) >= connectionsMax)) {
      // This resets only the peaks.
      await ask("clear counters");
      return { count: connectionsMax, isStreams: false };
    }
    // Despite its name, this column counts the streams of a frontend too.
    if (Number(row[head.indexOf("h2_backend_open_streams")]) > requestsMax)
      return { count: requestsMax, isStreams: true };
    const refusedAt = Number(/value=<(\d+)>/.exec(await ask(`get var ${refusedAtVariable}`))?.[1] ?? 0);
    if (refusedAt < this.#sinceSeconds) return undefined;
    this.#sinceSeconds = refusedAt + 1;
    return { count: requestsMax, isStreams: true };
  }
}
