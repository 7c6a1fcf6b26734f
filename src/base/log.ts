// The interface for structured logging.

/** The fields of a log line. They never contain a secret or a stack. */
export type LogFields = Readonly<Record<string, unknown>>;

/** One line, one event: constant text, then fields. */
export interface Log {
  debug(message: string, fields?: LogFields): void;
  info(message: string, fields?: LogFields): void;
  warn(message: string, fields?: LogFields): void;
  error(message: string, fields?: LogFields): void;
  /** A log that adds `fields` to every line. */
  with(fields: LogFields): Log;
}

/** Logs nothing, for tests and for code that runs before there is a log. */
export const silentLog: Log = {
  debug() {},
  info() {},
  warn() {},
  error() {},
  with: () => silentLog,
};
