// One line of a proxy's access log. worker/sites/access-log.ts has the format that HAProxy writes.

import type { AccessLogFilter } from "../../gen/skep/v1/sites.ts";
import type { LogGap } from "../tasks/logs.ts";

/**
 * The fields are: service ID, site, arrival time, duration, host, client address, status and bytes, and then method,
 * path and user agent in base64. HAProxy writes -1 for a duration or a status that it does not have, which becomes 0.
 */
const pattern = /^(\S+) \S+ (\d{13}) (-1|\d{1,15}) ([\w.-]+) ([\da-f.:-]+) (-1|\d{1,3}) (\d{1,15}) (\S+) (\S+) (\S+)$/;

/** Parses a line. All texts of the result are printable ASCII. Undefined: the line is damaged. */
export function parseAccessLine(line: string) {
  const [, serviceId, time, duration, host = "", client = "", status, bytes, ...texts] = pattern.exec(line) ?? [];
  if (serviceId === undefined) return undefined;
  const [method = "", path = "", agent = ""] = texts.map(decoded);
  const count = (text: string | undefined): number => Math.max(0, Number(text));
  const numbers = { timeMs: count(time), status: count(status), bytes: count(bytes), durationMs: count(duration) };
  return { serviceId, host, client, ...numbers, method, path, agent };
}

function decoded(base64: string): string {
  const escaped = (byte: string): string => `%${byte.charCodeAt(0).toString(16).toUpperCase().padStart(2, "0")}`;
  return Buffer.from(base64, "base64")
    .toString("latin1")
    .replace(/[^ -~]|"/g, escaped);
}

export interface AccessLogQuery {
  /** Their names by id. */
  readonly services: ReadonlyMap<string, string>;
  /** Empty: all sites of these services. */
  readonly site: string;
  readonly tail: number;
  /** Empty: from the oldest line. */
  readonly cursor: string;
  readonly filter?: AccessLogFilter | undefined;
  /** When the oldest of the services was created. No request can be missing before that. */
  readonly createdMs?: number;
  /** What is known to be missing before any node is asked. */
  readonly gaps?: readonly LogGap[];
}
