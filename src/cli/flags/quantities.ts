// Durations, sizes and fractions of a CPU, in the forms of Go and Docker.
import { inBinaryUnit, parseBytes, parseDuration, parseNanoCpus } from "../../base/index.ts";
import { type Flag, type FlagOptions, flag } from "./flag.ts";

/** Nanoseconds. */
export function duration(usage: string, options: FlagOptions = {}): Flag<number> {
  return flag({ label: "duration", parse: parseDuration }, usage, options);
}

/** Nanoseconds. It refuses a negative duration, but takes zero. */
export const positiveDuration = (usage: string, options: FlagOptions = {}): Flag<number> =>
  flag({ label: "duration", parse: parsePositiveDuration }, usage, options);

/** Nanoseconds. It also takes days. */
export const validity = (usage: string): Flag<number> => flag({ label: "duration", parse: parseValidity }, usage, {});

export function bytes(usage: string, options: FlagOptions = {}): Flag<number> {
  return flag({ label: "bytes", parse: parseBytes }, usage, options);
}

/** Billionths of a CPU. */
export function decimal(usage: string, options: FlagOptions = {}): Flag<number> {
  return flag({ label: "decimal", parse: parseNanoCpus }, usage, options);
}

function parsePositiveDuration(value: string): number {
  const parsed = parseDuration(value);
  if (parsed < 0) throw new Error("duration cannot be negative");
  return parsed;
}

function parseValidity(value: string): number {
  const [, days, rest] = /^(\d{1,5})d(\d.*)?$/.exec(value) ?? [];
  return parseDuration(days === undefined ? value : `${Number(days) * 24}h${rest ?? ""}`);
}

/** Formats a duration like Go: `1m30s`, `500ms`, `0s`. */
export function showDuration(nanoseconds: number): string {
  if (nanoseconds === 0) return "0s";
  if (nanoseconds < 0) return `-${showDuration(-nanoseconds)}`;
  if (nanoseconds < 1e3) return `${nanoseconds}ns`;
  if (nanoseconds < 1e6) return `${trimmed(nanoseconds / 1e3)}µs`;
  if (nanoseconds < 1e9) return `${trimmed(nanoseconds / 1e6)}ms`;
  const hours = Math.floor(nanoseconds / 3600e9);
  const minutes = Math.floor((nanoseconds % 3600e9) / 60e9);
  const seconds = `${trimmed((nanoseconds % 60e9) / 1e9)}s`;
  if (hours > 0) return `${hours}h${minutes}m${seconds}`;
  return minutes > 0 ? `${minutes}m${seconds}` : seconds;
}

function trimmed(value: number): string {
  return value.toFixed(9).replace(/\.?0+$/, "");
}

/** Like go-units' BytesSize, with four significant digits: `23.54GiB`. */
export function showBytes(size: number): string {
  const [value, unit] = inBinaryUnit(size);
  return `${Number(value.toPrecision(4))}${unit}`;
}
