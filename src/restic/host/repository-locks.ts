// Waits for a locked repository, and removes the locks that a reboot of this host has left.

import { systemClock } from "../../base/host/index.ts";
import { sleep } from "../../base/index.ts";
import type { Repository } from "../../gen/skep/v1/transfer.ts";
import { hasFailedWith, ResticFailure } from "../failures.ts";
import { type Lock, mayBeInterrupted, parseLock, unlockMethod } from "../locks.ts";
import { isSnapshotId } from "../tags.ts";
import { CallRecords, type CallRecordsPlace, lockOwnerOf } from "./call-records.ts";
import type { ResticCalls } from "./calls.ts";
import type { Invocation } from "./process.ts";

/** The timeout for a repository that another restic process has locked. */
const lockMsMax = 60_000;
const lockRetryMs = 5_000;
/** Any further locks of a repository count as unreadable. */
const locksReadMax = 20;
const inNewPidNamespace = ["unshare", "--pid", "--fork", "--kill-child"];

export interface LockOptions {
  readonly lockMs?: number;
  /** Where to record the calls that take a lock. Absent: a lock outlasts a reboot. */
  readonly records?: CallRecordsPlace;
}

export class RepositoryLocks {
  readonly #calls: ResticCalls;
  readonly #lockMs: number;
  readonly #records: CallRecords | undefined;
  /** The running `removeDeadLocks` of each repository. A second one could remove a lock that was taken in between. */
  readonly #removals = new Map<string, Promise<void>>();

  constructor(calls: ResticCalls, { lockMs = lockMsMax, records }: LockOptions) {
    this.#calls = calls;
    this.#lockMs = lockMs;
    this.#records = records && new CallRecords(records);
  }

  /**
   * Runs `work`, and retries while the repository is locked. It removes only the locks that restic finds stale, or that
   * a reboot has left, because a user's own restic may be pruning.
   */
  async unlocked<T>(invocation: Invocation, work: (invocation: Invocation) => Promise<T>): Promise<T> {
    const { repository, signal } = invocation;
    // A worker gets the target's credentials only with a job, so it cannot remove dead locks any earlier. If a lock
    // stays, `work` reports that.
    await this.removeDeadLocks(repository, signal).catch(() => undefined);
    const onStart = (pid: number) => this.#records?.add(repository.name, pid);
    const endMs = systemClock.monotonic() + this.#lockMs;
    for (let count = 0; ; count++) {
      try {
        return await work({ ...invocation, onStart });
      } catch (error) {
        if (!hasFailedWith(error, "locked") || (count > 0 && systemClock.monotonic() >= endMs)) throw error;
      }
      if (count > 0) await sleep(systemClock, lockRetryMs, signal);
      await this.#calls.text({ repository, args: ["unlock"], signal });
    }
  }

  async interruptedRepositories(): Promise<readonly string[]> {
    return [...new Set((await this.#records?.interrupted())?.map(({ repository }) => repository))];
  }

  removeDeadLocks(repository: Repository, signal: AbortSignal): Promise<void> {
    return this.#removals.getOrInsertComputed(repository.name, () =>
      this.#removeDeadLocks(repository, signal).finally(() => this.#removals.delete(repository.name)),
    );
  }

  /** locks.ts has the rules. */
  async #removeDeadLocks(repository: Repository, signal: AbortSignal): Promise<void> {
    const calls = (await this.#records?.interrupted())?.filter((call) => call.repository === repository.name) ?? [];
    if (calls.length === 0) return;
    const read = (...args: string[]) => this.#calls.text({ repository, args, isReadOnly: true, signal });
    const lockIds = async (): Promise<string[]> => (await read("list", "locks")).split("\n").filter(isSnapshotId);
    const locks = new Map<string, Lock | undefined>();
    for (const id of await lockIds())
      locks.set(id, locks.size < locksReadMax ? parseLock(await read("cat", "lock", id).catch(() => "")) : undefined);
    const owner = await lockOwnerOf(calls);
    const method = unlockMethod([...locks.values()], owner);
    if (method)
      await this.#calls.text({
        repository,
        args: ["unlock"],
        wrapper: method === "plain" ? [] : inNewPidNamespace,
        signal,
      });
    const left = method ? await lockIds() : [...locks.keys()];
    if (left.some((id) => locks.has(id) && mayBeInterrupted(locks.get(id), owner)))
      throw new ResticFailure("locked", repository);
    for (const { file } of calls) await this.#records?.remove(file);
  }
}
