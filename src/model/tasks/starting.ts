// Writes and parses the status message of a task that is STARTING.

/** Docker's word, with what a probe has found so far. */
export function startingText(reason?: string): string {
  return reason === undefined ? "starting" : `starting: ${reason}`;
}

/** The `reason` of such a text. */
export function startingReasonIn(text: string): string | undefined {
  return text.slice(startingText("").length) || undefined;
}

export function isStartingText(text = ""): boolean {
  return text === startingText() || text.startsWith(startingText(""));
}
