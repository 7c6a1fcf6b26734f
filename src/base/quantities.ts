// Reads and writes durations and sizes, and reads fractions of a CPU, in the forms of Go and Docker.
import { goQuote } from "./go-quote.ts";

const nanosecondsByUnit: Readonly<Record<string, number>> = {
  ns: 1,
  us: 1e3,
  µs: 1e3,
  μs: 1e3,
  ms: 1e6,
  s: 1e9,
  m: 60e9,
  h: 3600e9,
};

/** time.ParseDuration: `1h30m`, `1.5s`, `-2ms`, `0`. Nanoseconds. */
export function parseDuration(value: string): number {
  const invalid = `time: invalid duration ${goQuote(value)}`;
  const negative = value.startsWith("-");
  let rest = value.replace(/^[+-]/, "");
  if (rest === "0") return 0;
  if (rest === "") throw new Error(invalid);
  let total = 0;
  while (rest !== "") {
    const [whole = "", number = "", unit = ""] = /^(\d+\.?\d*|\.\d+)([^\d.]*)/.exec(rest) ?? [];
    if (number === "") throw new Error(invalid);
    if (unit === "") throw new Error(`time: missing unit in duration ${goQuote(value)}`);
    const factor = nanosecondsByUnit[unit];
    if (typeof factor !== "number")
      throw new Error(`time: unknown unit ${goQuote(unit)} in duration ${goQuote(value)}`);
    total += Math.trunc(Number(number) * factor);
    rest = rest.slice(whole.length);
  }
  if (total >= 2 ** 63) throw new Error(invalid);
  return negative ? -total : total;
}

const sizeSuffixes = "kmgtp";

/** Like go-units' RAMInBytes: `64m` is 64 MiB. */
export function parseBytes(value: string): number {
  const [, digits, unit] = /^(\d+(?:\.\d*)?|\.\d+) ?([kmgtp]?)(?:i?b)?$/i.exec(value.trim()) ?? [];
  if (digits === undefined) throw new Error(invalidSizeMessage(value));
  const power = unit === undefined || unit === "" ? 0 : sizeSuffixes.indexOf(unit.toLowerCase()) + 1;
  return Math.trunc(Number(digits) * 1024 ** power);
}

/** `0.5` or `1/2` of a CPU, in billionths. */
export function parseNanoCpus(value: string): number {
  const ratio = parseRatio(value);
  if (ratio === undefined) throw new Error(`failed to parse ${value} as a rational number`);
  const nanos = ratio[0] * 1_000_000_000n;
  if (nanos % ratio[1] !== 0n) throw new Error("value is too precise");
  return Number(nanos / ratio[1]);
}

/** The highest exponent: no real number needs a larger one. */
const exponentMax = 100;

function parseRatio(value: string): readonly [bigint, bigint] | undefined {
  const fraction = /^([+-]?\d+)\/(\d+)$/.exec(value);
  if (fraction !== null) {
    const denominator = BigInt(fraction[2] ?? "0");
    return denominator === 0n ? undefined : [parseSignedInteger(fraction[1] ?? "0"), denominator];
  }
  const [matched, sign = "", whole = "", part = "", power = "0"] =
    /^([+-]?)(\d*)(?:\.(\d*))?(?:[eE]([+-]?\d+))?$/.exec(value) ?? [];
  if (matched === undefined || whole + part === "" || Math.abs(Number(power)) > exponentMax) return undefined;
  const exponent = BigInt(power) - BigInt(part.length);
  const digits = BigInt(whole + part) * (sign === "-" ? -1n : 1n);
  return exponent >= 0n ? [digits * 10n ** exponent, 1n] : [digits, 10n ** -exponent];
}

function parseSignedInteger(text: string): bigint {
  return text.startsWith("-") ? -BigInt(text.slice(1)) : BigInt(text.replace("+", ""));
}

function invalidSizeMessage(value: string): string {
  const [, suffix] = /^\d+(?:\.\d+)? ?([a-z]+)$/i.exec(value) ?? [];
  return suffix === undefined ? `invalid size: '${value}'` : `invalid suffix: '${suffix.toLowerCase()}'`;
}

/** `200ms`, `1.5m`, `1m30s` → milliseconds; undefined for other text, and for a sign or a smaller unit. */
export function plainDurationMs(text: string): number | undefined {
  const parts = /^(\d{1,12}(\.\d{1,9})?(ms|s|m|h))+$/.test(text) ? [...text.matchAll(/([\d.]+)(\D+)/g)] : undefined;
  return parts?.reduce((sum, [, count, unit = ""]) => sum + Number(count) * ((nanosecondsByUnit[unit] ?? 0) / 1e6), 0);
}

/** A duration in Skep's own texts, in whole seconds: `1d12h`, `1m30s`, `0s`. */
export function formatSeconds(seconds: number): string {
  const counts = { d: seconds / 86_400, h: (seconds / 3_600) % 24, m: (seconds / 60) % 60, s: seconds % 60 };
  const parts = Object.entries(counts).map(([unit, count]) => (count >= 1 ? `${Math.floor(count)}${unit}` : ""));
  return parts.join("") || "0s";
}

const binaryUnits = ["B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"];

/** 1,536 bytes are 1.5 KiB. Each output rounds the value in its own way. */
export function inBinaryUnit(bytes: number): readonly [value: number, unit: string] {
  const power = binaryUnits.findLastIndex((_, at) => at === 0 || Math.abs(bytes) >= 1024 ** at);
  return [bytes / 1024 ** power, binaryUnits[power] ?? ""];
}

/** A size in Skep's own texts: `1.5 KiB`. `round` gets the number in its unit. */
export function formatBytes(bytes: number, round = (value: number) => Math.round(value * 10) / 10): string {
  const [value, unit] = inBinaryUnit(bytes);
  return `${round(value)} ${unit}`;
}
