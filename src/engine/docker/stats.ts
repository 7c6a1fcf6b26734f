// Reads the response of /containers/{id}/stats.

import type { ContainerStats } from "../engine.ts";
import { count, object, text } from "./json.ts";

/** Undefined for a container that does not run. The engine then answers with the year 1, or with nothing. */
export function parseStats(json: unknown): ContainerStats | undefined {
  const stats = object(json);
  const readMs = Date.parse(text(stats["read"]));
  if (!(readMs > 0)) return undefined;
  const interfaces = Object.values(object(stats["networks"])).map(object);
  const total = (name: string): number => interfaces.reduce((sum, each) => sum + count(each[name]), 0);
  return {
    readMs,
    cpuNanos: count(object(object(stats["cpu_stats"])["cpu_usage"])["total_usage"]),
    memoryBytes: parseMemoryUsage(stats["memory_stats"]),
    rxBytes: total("rx_bytes"),
    txBytes: total("tx_bytes"),
    ...parseDiskBytes(stats["blkio_stats"]),
  };
}

/** With cgroup v1, the list also has totals, and other spellings. */
function parseDiskBytes(json: unknown): Pick<ContainerStats, "diskBytes"> {
  const entries = object(json)["io_service_bytes_recursive"];
  if (!Array.isArray(entries)) return {};
  const transfers = entries.map(object).filter(({ op }) => /^(read|write)$/i.test(text(op)));
  return { diskBytes: transfers.reduce((sum, { value }) => sum + count(value), 0) };
}

/** Leaves out the inactive file cache, as `docker stats` does. Its name differs between cgroup v1 and v2. */
function parseMemoryUsage(json: unknown): number {
  const usage = count(object(json)["usage"]);
  const details = object(object(json)["stats"]);
  const cache = count(details["total_inactive_file"] ?? details["inactive_file"]);
  return cache < usage ? usage - cache : usage;
}
