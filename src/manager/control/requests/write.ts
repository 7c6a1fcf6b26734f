// Writes for users: once per request id, within Docker's 20 seconds, and with Docker's texts for failures.

import { asError, type Clock, type Log, orTimeout, type Random, rpcError, SwarmError } from "../../../base/index.ts";
import {
  ChangeTooLarge,
  NotLeader,
  type Store,
  type Transaction,
  UnknownOutcome,
  type Writer,
} from "../../../store/index.ts";
import type { RequestHooks } from "./hooks.ts";

/**
 * Docker's swarmRequestTimeout.
 * @limit Requests: timeout for a write, which may still be applied later
 */
const requestTimeoutMs = 20_000;

export const noLeaderMessage =
  "The swarm does not have a leader. It's possible that too few managers are online. Make sure more than half of the managers are online.";

/** Makes a transaction refuse the writes that the caller may not make. */
export type Guard = (tx: Transaction) => Transaction;

interface WritesModules {
  readonly writer: Writer;
  readonly clock: Clock;
  readonly hooks?: RequestHooks;
  readonly guard?: Guard;
}

export class Writes {
  readonly #writer: Writer;
  readonly #clock: Clock;
  readonly #hooks: RequestHooks | undefined;
  readonly guard: Guard;

  constructor(modules: WritesModules) {
    this.guard = modules.guard ?? ((tx) => tx);
    this.#hooks = modules.hooks;
    this.#writer = modules.writer;
    this.#clock = modules.clock;
  }

  /** A write whose answer is kept in case the same request is repeated (C3). */
  once(requestId: string, fn: (tx: Transaction) => string): Promise<string> {
    const hook = this.#hooks?.of(requestId);
    hook?.onWrite();
    const write = (tx: Transaction): string => {
      tx.author = hook?.author;
      return hook ? hook.around(tx, () => fn(this.guard(tx))) : fn(this.guard(tx));
    };
    return this.#withTimeout(this.#writer.once(requestId, write));
  }

  /** A preparatory write. It is correct even if the final write, which stores the answer, never happens. */
  step<T>(fn: (tx: Transaction) => T, requestId = ""): Promise<T> {
    const author = this.#hooks?.of(requestId)?.author;
    const write = (tx: Transaction): T => {
      tx.author = author;
      return fn(this.guard(tx));
    };
    return this.#withTimeout(this.#writer.update(write));
  }

  #withTimeout<T>(write: Promise<T>): Promise<T> {
    const translated = write.catch((error: unknown) => Promise.reject(toDockerError(error)));
    const timeoutError = () => rpcError("DeadlineExceeded", "context deadline exceeded", "outcome-unknown");
    return orTimeout(this.#clock, requestTimeoutMs, translated, timeoutError);
  }
}

/**
 * Passes a refusal on only when `isCurrent` confirms this leader. A leader that was replaced without noticing would
 * refuse because of old rows. A write that succeeds needs no such round, because a majority has stored it.
 */
export async function confirmLeaderOnError<T>(
  write: () => Promise<T> | T,
  isCurrent: () => Promise<boolean>,
): Promise<T> {
  try {
    return await write();
  } catch (error) {
    throw isRejection(error) && !(await isCurrent()) ? toDockerError(new NotLeader()) : error;
  }
}

function isRejection(error: unknown): boolean {
  if (!(error instanceof SwarmError) || lostLeadership(error) !== undefined) return false;
  return error.kind !== "DeadlineExceeded" && error.kind !== "Unavailable";
}

/**
 * Whether a write failed because leadership ended, and what became of it: nothing, or nobody knows yet. In both cases
 * the next leader may be asked with the same request id (C3). Undefined: it failed for another reason.
 */
export function lostLeadership(error: unknown): "nothing happened" | "unknown" | undefined {
  if (!(error instanceof SwarmError)) return undefined;
  if (error.cause instanceof NotLeader) return "nothing happened";
  return error.cause instanceof UnknownOutcome ? "unknown" : undefined;
}

function toDockerError(error: unknown): Error {
  if (error instanceof NotLeader)
    return new SwarmError("Unknown", noLeaderMessage, { rpc: true, code: "no-leader", cause: error });
  if (error instanceof UnknownOutcome)
    return new SwarmError("Unknown", outcomeText(error), { rpc: true, code: "outcome-unknown", cause: error });
  // The caller can ask for less.
  if (error instanceof ChangeTooLarge) return rpcError("InvalidArgument", error.message);
  return asError(error);
}

/** Says what became of a failed write. A person can repair a failed disk, so the error names that. */
function outcomeText({ message, cause }: UnknownOutcome): string {
  const code = errnoCode(cause);
  const disk = code === undefined ? undefined : (diskTexts[code] ?? `this manager's disk failed (${code})`);
  return disk === undefined
    ? message
    : `${disk}: the change may or may not have happened, and further changes will fail`;
}

const diskTexts: Readonly<Record<string, string>> = {
  ENOSPC: "this manager's disk is full (ENOSPC)",
  EDQUOT: "this manager's disk quota is exceeded (EDQUOT)",
  EROFS: "this manager's disk is read-only (EROFS)",
};

/** The operating system's code for an error, from anywhere in its chain of causes. */
function errnoCode(error: unknown): string | undefined {
  for (let each: unknown = error; each instanceof Error; each = each.cause) {
    const { code } = each as NodeJS.ErrnoException;
    if (typeof code === "string") return code;
  }
  return undefined;
}

/** What `Control` gives to each of its parts. */
export interface PartModules {
  readonly store: Store;
  readonly writes: Writes;
  readonly clock: Clock;
  readonly random: Random;
  readonly log?: Log;
}
