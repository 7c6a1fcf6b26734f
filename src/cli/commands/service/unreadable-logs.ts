// Recognizes the logs that a service has chosen not to keep on its nodes, as with the log driver `none`.

/** Docker Engine's text. The error of a log stream has no code. */
export const unreadableText = "configured logging driver does not support reading";

/** Whether a log stream is incomplete for no other reason. */
export function isOnlyUnreadable(message: string): boolean {
  const [, reasons] = message.split("for the following reasons: ", 2);
  const named = reasons?.replace(/, and \d+ more$/, "").split(", ");
  return named?.every((reason) => reason.endsWith(unreadableText)) ?? false;
}
