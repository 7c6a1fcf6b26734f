// The errors of tasks. Docker's JSON and the rows of every release have only these texts, so this file both writes and
// reads them.

export const unhealthyError = "dockerexec: unhealthy container";
/** Ends the status message of a draining task in every release. */
export const drainingSuffix = " finishing";
export const oomCause = "OOM killed";
const exitPrefix = "task: non-zero exit";
const startPrefix = "starting container failed";

/** `task: non-zero exit (137): <cause>`. An unknown cause is left out. */
export function taskExitError(code: number, cause = ""): string {
  return cause === "" ? `${exitPrefix} (${code})` : `${exitPrefix} (${code}): ${cause}`;
}

export function taskStartError(cause: string): string {
  return `${startPrefix}: ${cause}`;
}

export function isUnhealthyError(error: string | undefined): boolean {
  return error?.includes(unhealthyError) === true;
}

export function isOomError(error: string): boolean {
  return error.includes(oomCause);
}

export function isExitError(error: string | undefined): boolean {
  return error?.startsWith(exitPrefix) === true;
}

/** Whether the program chose its exit code: the error names no cause, such as a lack of memory. */
export function isOwnExitError(error: string): boolean {
  return isExitError(error) && /^ \(\d+\)$/.test(error.slice(exitPrefix.length));
}

export function isStartError(error: string | undefined): boolean {
  return error?.startsWith(startPrefix) === true;
}

/** The scheduler's reasons for a pending task begin with the first text, and may contain the second. */
export const noSuitableNodeText = "no suitable node";
export const lacksResourcesText = "insufficient resources";

export function fitsNoNode(reason = ""): boolean {
  return reason.startsWith(noSuitableNodeText) || reason.includes(lacksResourcesText);
}

const preStopPrefix = "pre_stop failed: ";

export const preStopError = (reason: string): string => preStopPrefix + reason;
export const isPreStopError = (err: string | undefined): boolean => err?.startsWith(preStopPrefix) ?? false;
