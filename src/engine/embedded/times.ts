// Formats timestamps as Docker does.

/** Milliseconds since 1970 → RFC 3339 in Docker's form: without trailing zeros in the fraction. */
export function rfc3339(wallMs: number): string {
  return new Date(wallMs).toISOString().replace(/\.?0*Z$/, "Z");
}

/** The same with nine digits in the fraction, for timestamps of logs. */
export function rfc3339Nano(wallMs: number): string {
  return new Date(wallMs).toISOString().replace("Z", "000000Z");
}
