// The log for people: one readable line per event.

import type { Log, LogFields } from "../log.js";

const levels = ["debug", "info", "warn", "error"] as const;
export type LogLevel = (typeof levels)[number];

export function openTextLog(level: LogLevel, write = writeToStderr): Log {
  return textLog(level, write, undefined);
}

export function writeToStderr(line: string): void {
  process.stderr.write(line);
}

/** `2026-11-20T16:40:00.123Z INFO  leader elected term=5 node=h2` */
function textLog(lowest: LogLevel, write: (line: string) => void, shared: LogFields | undefined): Log {
  const method = (level: LogLevel): Log[LogLevel] => {
    if (levels.indexOf(level) < levels.indexOf(lowest)) return () => {};
    const label = level.toUpperCase().padEnd(5);
    return (message, own = {}) => {
      const fields = shared ? { ...shared, ...own } : own;
      let line = `${new Date().toISOString()} ${label} ${message}`;
      for (const key of Object.keys(fields)) if (fields[key] !== undefined) line += ` ${key}=${fieldText(fields[key])}`;
      write(`${line}\n`);
    };
  };
  return {
    debug: method("debug"),
    info: method("info"),
    warn: method("warn"),
    error: method("error"),
    with: (fields) => textLog(lowest, write, { ...shared, ...fields }),
  };
}

function fieldText(value: unknown): string {
  if (typeof value === "number" || typeof value === "bigint") return String(value);
  const text = typeof value === "string" ? value : jsonOf(value);
  return /[\s"=]/.test(text) || text === "" ? JSON.stringify(text) : text;
}

/** A log call must not throw, even for a value with a cycle. */
function jsonOf(value: unknown): string {
  try {
    return JSON.stringify(value);
  } catch {
    return "[not JSON]";
  }
}
