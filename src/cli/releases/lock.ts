// Holds the lock of a stack during a deploy, so that two deploys never interleave.

import { truncate } from "../../base/index.ts";
import type {
  DeployEndRequest,
  DeployStartRequest,
  DeployStartResponse,
  StackLockRequest,
  StackLockResponse,
} from "../../docker/index.ts";
import { lockLeaseMs, releaseTextMax } from "../../model/index.ts";
import type { Client } from "../client.ts";
import type { CommandContext } from "../command.ts";
import { CliError, hasCode, ignoreCliError } from "../errors.ts";
import type { Io } from "../io.ts";
import { Skipped } from "./auto.ts";
import { HeldError } from "./manual.ts";
import { stackPath } from "./path.ts";
import { daemonPrefix, whenUnlocked } from "./when-unlocked.ts";

/** Timeout for an interrupted command to release its lock. */
const unlockWaitMs = 2_000;
const renewEveryMs = lockLeaseMs / 6;

export class StackLock {
  /** Its writes carry the lock's token, so the leader refuses them once the lock is lost. */
  readonly client: Client;
  readonly answer: StackLockResponse;
  readonly #stack: string;
  readonly #io: Io;
  readonly #lost = new AbortController();
  readonly #released = new AbortController();
  readonly #renewing: Promise<void>;
  #holdReason: string | undefined;

  private constructor(stack: string, answer: StackLockResponse, { client, io }: CommandContext) {
    this.client = client.withWriteQuery({ lock: answer.Token });
    this.answer = answer;
    this.#stack = stack;
    this.#io = io;
    this.#renewing = this.#keepRenewing();
  }

  /**
   * Waits for the deploy that has the lock.
   * @throws Skipped
   */
  static async take(stack: string, body: StackLockRequest, waitMs: number | undefined, context: CommandContext) {
    const request = () => context.client.post<StackLockResponse>(stackPath(stack, "lock"), { body });
    const answer = await whenUnlocked(stack, request, waitMs, context.io);
    // A held stack rejects automatic deploys, for example because one would undo a manual change.
    if (answer.Held) throw new CliError(answer.Held);
    if (answer.Skipped) throw new Skipped(answer.Skipped);
    return new StackLock(stack, answer, context);
  }

  /** Aborts with the leader's error when the lock is no longer ours. */
  get lost(): AbortSignal {
    return this.#lost.signal;
  }

  /** From now on, the holder's writes make a release. */
  async announce(body: DeployStartRequest): Promise<DeployStartResponse> {
    const answer = await this.client
      .post<DeployStartResponse | undefined>(stackPath(this.#stack, "deploy"), { body })
      .catch((error: unknown) => Promise.reject(plainIfHeld(error)));
    // An older leader sends no body. @compat 0.10
    return answer ?? {};
  }

  /** Frees the stack, once. If the request fails, the lock runs out and the leader finds the result. */
  release(Result?: DeployEndRequest["Result"], KeptFiles?: DeployEndRequest["KeptFiles"]): Promise<void> {
    return this.#unlock({ ...(Result && { Result }), ...(KeptFiles && { KeptFiles }) });
  }

  /** Frees the stack after an error that says nothing about the release. */
  abort(): Promise<void> {
    return this.#unlock({ Aborted: true });
  }

  /** If this client has found a reason to reject automatic deploys, the leader learns of it when the stack is freed. */
  noteFailure(error: unknown): void {
    if (error instanceof HeldError) this.#holdReason = truncate(error.reason, releaseTextMax);
  }

  async #unlock(end: DeployEndRequest): Promise<void> {
    if (this.#released.signal.aborted) return;
    this.#released.abort();
    await this.#renewing;
    const body: DeployEndRequest = { ...end, ...(this.#holdReason && { Held: this.#holdReason }) };
    await this.client.post(stackPath(this.#stack, "unlock"), { body }).catch(ignoreCliError);
  }

  /** Runs work that a signal ends on the spot, such as a build. The stack is freed before the process ends. */
  async freeOnSignal<T>(work: () => Promise<T>): Promise<T> {
    let ending: Promise<void> | undefined;
    const end = async (signal: string): Promise<void> => {
      await Promise.race([this.abort(), this.#io.sleep(unlockWaitMs)]);
      for (const forget of listeners) forget();
      this.#io.endBy(signal);
    };
    const listeners = ["SIGINT", "SIGTERM"].map((signal) =>
      this.#io.onInterrupt(() => void (ending ??= end(signal)), [signal]),
    );
    try {
      return await work();
    } finally {
      await ending;
      for (const forget of listeners) forget();
    }
  }

  /** Ends the renewals of a lock that a rollback has taken over. */
  forget(): void {
    this.#released.abort();
  }

  async #keepRenewing(): Promise<void> {
    const { signal } = this.#released;
    while (!signal.aborted) {
      try {
        await this.#io.sleep(renewEveryMs, signal);
        await this.client.post(stackPath(this.#stack, "renew"), { signal });
      } catch (error) {
        // The managers may be electing a leader. The deploy's own requests report a longer outage.
        if (!(error instanceof CliError) || hasCode(error, "lock-lost")) return this.#lost.abort(error);
      }
    }
  }
}

/** The rejection of an automatic deploy is expected, so it is shown without "Error response from daemon". */
function plainIfHeld(error: unknown): unknown {
  return hasCode(error, "stack-held") ? new CliError(error.message.replace(daemonPrefix, "")) : error;
}
