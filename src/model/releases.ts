// The words and times that the leader and the CLI share about the releases of a stack.

/**
 * `rolled back`: the release failed, and the stack runs an earlier release again. `interrupted`: its deploy ended before
 * it had sent all services, or was cancelled. `superseded`: another change came before its result.
 */
export type ReleaseResult = "deploying" | "converged" | "failed" | "rolled back" | "interrupted" | "superseded";

/** @limit Stacks: time that a silent deploy keeps the lock of its stack */
export const lockLeaseMs = 30_000;

/** @limit Stacks: characters of the message or the commit's subject of a release */
export const releaseTextMax = 200;

/** @limit Stacks: services of a stack that has releases */
export const releasedServicesMax = 1_000;
