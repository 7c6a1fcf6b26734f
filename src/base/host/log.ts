// The daemon's log: pino's JSON lines for programs, or one readable line per event for people.

import { type Logger, pino } from "pino";
import type { Log, LogFields } from "../log.js";
import { type LogLevel, openTextLog, writeToStderr } from "./text-log.js";

export type LogFormat = "text" | "json";

export interface LogOptions {
  readonly level: LogLevel;
  readonly format: LogFormat;
  /** Writes a line; the process's standard error when absent. */
  readonly write?: (line: string) => void;
}

/** Opens the log of a process. */
export function openLog(options: LogOptions): Log {
  const write = options.write ?? writeToStderr;
  if (options.format === "text") return openTextLog(options.level, write);
  const logger = pino(
    {
      level: options.level,
      base: null,
      timestamp: pino.stdTimeFunctions.isoTime,
      formatters: { level: (level) => ({ level }) },
    },
    { write },
  );
  return wrap(logger);
}

function wrap(logger: Logger): Log {
  return {
    debug: (message, fields) => logger.debug(fields ?? {}, message),
    info: (message, fields) => logger.info(fields ?? {}, message),
    warn: (message, fields) => logger.warn(fields ?? {}, message),
    error: (message, fields) => logger.error(fields ?? {}, message),
    with: (fields: LogFields) => wrap(logger.child({ ...fields })),
  };
}
