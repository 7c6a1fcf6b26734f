// How many clients the proxy of a host accepts at once. Further clients wait in the kernel's backlog.

const mebibyte = 1024 * 1024;
/** @limit Sites: open connections of clients on one node; fewer on a host with less than 4 GB of memory */
const connectionsMax = 50_000;
const connectionsMin = 256;
/** A host that is sold with 4 GB reports a little less. */
const largeHostBytes = 3_584 * mebibyte;
/** For the system, the engine, the daemon and the tasks. */
const reservedBytes = 640 * mebibyte;
/** A slow download fills four buffers. */
const bytesPerConnection = 384 * 1024;
/** A request has four sockets, and six while the proxy asks a sign-in service. */
const filesPerConnection = 6;
/** Files that a process needs beside its connections. */
const spareFiles = 200;

/** `filesMax` is NaN if the host does not tell. */
export function connectionLimit(memoryBytes: number, filesMax: number): number {
  const fitting = Math.max(connectionsMin, Math.floor((memoryBytes - reservedBytes) / bytesPerConnection));
  const byFiles = Math.floor((filesMax - spareFiles) / filesPerConnection) || connectionsMax;
  return Math.min(memoryBytes < largeHostBytes ? fitting : connectionsMax, byFiles);
}
