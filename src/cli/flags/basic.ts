// The types of flags that every command line needs: text, switch, numbers, lists. Errors have the texts of Go's
// strconv.
import { goQuote } from "../../base/index.ts";
import { type Flag, type FlagOptions, type FlagType, flag } from "./flag.ts";

export function text(usage: string, options: FlagOptions = {}): Flag<string> {
  return flag({ label: "string", parse: (value) => value }, usage, options);
}

/** A text that should be one of `words`. The code that reads the value checks that. */
export function oneOf(words: readonly string[], usage: string, options: FlagOptions = {}): Flag<string> {
  return text(usage, { ...options, offers: { words } });
}

export function toggle(usage: string, options: FlagOptions = {}): Flag<boolean> {
  return flag({ label: "", bare: "true", parse: parseBool }, usage, options);
}

export function uint(usage: string, options: FlagOptions = {}): Flag<number> {
  return flag({ label: "uint", parse: (value) => parseUint(value, 64) }, usage, options);
}

export function uint32(usage: string, options: FlagOptions = {}): Flag<number> {
  return flag({ label: "uint32", parse: (value) => parseUint(value, 32) }, usage, options);
}

export function int(usage: string, options: FlagOptions = {}): Flag<number> {
  return flag({ label: "int", parse: (value) => parseInt64(value) }, usage, options);
}

export function float(usage: string, options: FlagOptions = {}): Flag<number> {
  return flag({ label: "float", parse: parseFloat64 }, usage, options);
}

/** A repeatable flag. Each occurrence adds one entry; `check` may refuse or change it. */
export function list(
  usage: string,
  options: FlagOptions = {},
  check: (value: string) => string = (value) => value,
): Flag<readonly string[]> {
  return flag(listOf("list", check), usage, options);
}

export function listOf<T>(label: string, parse: (value: string) => T): FlagType<readonly T[]> {
  return { label, parse: (value, before = []) => [...before, parse(value)] };
}

const trueWords = ["1", "t", "T", "true", "TRUE", "True"];
const falseWords = ["0", "f", "F", "false", "FALSE", "False"];

export function parseBool(value: string): boolean {
  if (trueWords.includes(value)) return true;
  if (falseWords.includes(value)) return false;
  throw new Error(`strconv.ParseBool: parsing ${goQuote(value)}: invalid syntax`);
}

/** Go's integer literals: `0x1f`, `0b101`, `0o17` or `017`, and `15`. */
const integer = /^(?:0[xX][0-9a-fA-F]+|0[bB][01]+|0[oO]?[0-7]*|[1-9]\d*)$/;

/** Like strconv.ParseUint with base 0 (`0x10` is 16) or 10. */
export function parseUint(value: string, bits: 16 | 32 | 64, base: 0 | 10 = 0): number {
  const parsed = parseDigits(value, base);
  if (parsed === undefined) throw new Error(`strconv.ParseUint: parsing ${goQuote(value)}: invalid syntax`);
  if (parsed >= 1n << BigInt(bits)) throw new Error(`strconv.ParseUint: parsing ${goQuote(value)}: value out of range`);
  return Number(parsed);
}

export function parseInt64(value: string, name = "ParseInt", base: 0 | 10 = 0): number {
  const negative = value.startsWith("-");
  const parsed = parseDigits(value.replace(/^[+-]/, ""), base);
  if (parsed === undefined) throw new Error(`strconv.${name}: parsing ${goQuote(value)}: invalid syntax`);
  if (parsed > (1n << 63n) - (negative ? 0n : 1n)) {
    throw new Error(`strconv.${name}: parsing ${goQuote(value)}: value out of range`);
  }
  return Number(negative ? -parsed : parsed);
}

function parseDigits(value: string, base: 0 | 10): bigint | undefined {
  if (base === 10) return /^\d+$/.test(value) ? BigInt(value) : undefined;
  const plain = value.replace(/(?<=[\da-fA-F])_(?=[\da-fA-F])/g, "");
  if (!integer.test(plain)) return undefined;
  return BigInt(/^0[0-7]+$/.test(plain) ? `0o${plain.slice(1)}` : plain);
}

function parseFloat64(value: string): number {
  const parsed = /^[+-]?(\d+\.?\d*|\.\d+)([eE][+-]?\d+)?$/.test(value) ? Number(value) : Number.NaN;
  if (Number.isNaN(parsed)) throw new Error(`strconv.ParseFloat: parsing ${goQuote(value)}: invalid syntax`);
  return parsed;
}
