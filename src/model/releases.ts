// The words and times that the leader and the CLI share about the releases of a stack.

/**
 * `rolled back`: the release failed, and the stack runs an earlier release again. `interrupted`: its deploy ended before
 * it had sent all services, or was cancelled. `superseded`: another change came before its result.
 */
export type ReleaseResult = "deploying" | "converged" | "failed" | "rolled back" | "interrupted" | "superseded";

/** The time before an unresponsive deploy loses its stack lock. */
export const lockLeaseMs = 30_000;

/** @limit Stacks: characters in a release's message or commit subject */
export const releaseTextMax = 200;

/** @limit Stacks: services of a stack that has releases */
export const releasedServicesMax = 1_000;

/** @limit Stacks: dependencies that decide the order of a rollback; with more, a deploy warns */
export const releasedDependenciesMax = 2_000;

export function dataRollbackText(stack: string, to: number): string {
  return `To also restore the data of release ${to}, which discards all later writes, run: skep stack rollback --data --to ${to} ${stack}`;
}
