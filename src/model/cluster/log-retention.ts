// The swarm's `--log-retention`: how long nodes keep the logs of stopped containers, and failed and slow requests.

import { rpcError, truncate } from "../../base/index.ts";

const hourMs = 3_600_000;
const retentionMaxMs = 30 * 24 * hourMs;

export const logRetentionValues = "off, or hours or days from 1h to 30d";

/** Returns 0 for `off`, and for a value that is invalid. */
export function logRetentionMs(setting: string): number {
  const [, count, unit] = /^(\d{1,3})([hd])$/.exec(setting) ?? [];
  const ms = Number(count) * (unit === "d" ? 24 : 1) * hourMs;
  return ms <= retentionMaxMs ? ms : 0;
}

export function validateLogRetention(setting: string | undefined): void {
  if (!setting || setting === "off" || logRetentionMs(setting) > 0) return;
  const asked = JSON.stringify(truncate(setting, 64));
  throw rpcError("InvalidArgument", `LogRetention must be ${logRetentionValues}, not ${asked}`);
}

/** A new node begins to retain logs, and a new service gets its tasks, within this time. */
export const firstSessionMs = 60_000;

/** The last second of the year 9999. */
const timeMaxMs = 253_402_300_799_000;

export const logTimeText = (ms: number): string => `${new Date(Math.min(ms, timeMaxMs)).toISOString().slice(0, 19)}Z`;
