// How much the proxy of a host takes on at once, so that slow clients cannot exhaust its memory.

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
    `http-request return status 503 hdr retry-after 5 if { sc0_conn_cur gt ${requestsMax} }`,
  ];
}
