// Quotes a value in an error that has the text of Go.

/** Like strconv.Quote, for all texts that a shell can pass. */
export function goQuote(value: string): string {
  return JSON.stringify(value).replace(/\\u00([01][0-9a-f])/g, "\\x$1");
}
