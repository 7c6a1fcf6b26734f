// Quotes a value as Go's error messages do.

/** Like strconv.Quote, for all texts that a shell can pass. */
export function goQuote(value: string): string {
  return JSON.stringify(value).replace(/\\u00([01][0-9a-f])/g, "\\x$1");
}
