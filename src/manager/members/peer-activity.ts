// Records the last message from each other Raft member. A follower has no other way to tell which ones are alive. For
// a leader it is steadier than the library's mark, which is cleared once per election timeout.

import type { Clock } from "../../base/index.ts";

interface Instant {
  readonly monotonicMs: number;
  readonly wallMs: number;
}

export class PeerActivity {
  readonly #clock: Clock;
  readonly #startMs: number;
  readonly #startWallMs: number;
  readonly #last = new Map<number, Instant>();
  /** Connections that broke, each until the next message from its member. */
  readonly #disconnected = new Map<number, Instant>();
  readonly #refusals = new Map<number, { readonly reason: string; readonly monotonicMs: number }>();

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#startMs = clock.monotonic();
    this.#startWallMs = clock.now();
  }

  note(raftId: number): void {
    this.#last.set(raftId, { monotonicMs: this.#clock.monotonic(), wallMs: this.#clock.now() });
    if (this.#disconnected.size > 0) this.#disconnected.delete(raftId);
  }

  /** The connection to or from the member broke: it may be gone. It counts as alive again after its next message. */
  markDisconnected(raftId: number): void {
    if (this.#disconnected.has(raftId)) return;
    this.#disconnected.set(raftId, { monotonicMs: this.#clock.monotonic(), wallMs: this.#clock.now() });
  }

  markRefusing(raftId: number, reason: string): void {
    this.#refusals.set(raftId, { reason, monotonicMs: this.#clock.monotonic() });
  }

  /** Why the member has refused a connection within the last `ms`. */
  refusalWithin(raftId: number, ms: number): string | undefined {
    const last = this.#refusals.get(raftId);
    return last && this.#clock.monotonic() - last.monotonicMs <= ms ? last.reason : undefined;
  }

  isDisconnected(raftId: number): boolean {
    return this.#disconnected.has(raftId);
  }

  /** Whether the member sent a message within the last `ms`. */
  wasActiveWithin(raftId: number, ms: number): boolean {
    const last = this.#last.get(raftId);
    return last !== undefined && this.#clock.monotonic() - last.monotonicMs <= ms;
  }

  /**
   * Wall time of the broken connection, otherwise of the last message. For a member that never sent one, it is this
   * manager's start.
   */
  lastWallMs(raftId: number): number {
    return (this.#disconnected.get(raftId) ?? this.#last.get(raftId))?.wallMs ?? this.#startWallMs;
  }

  /** Whether this manager started less than `ms` ago: members may not have sent their first message yet. */
  startedWithin(ms: number): boolean {
    return this.#clock.monotonic() - this.#startMs <= ms;
  }

  forget(raftId: number): void {
    this.#last.delete(raftId);
    this.#disconnected.delete(raftId);
    this.#refusals.delete(raftId);
  }
}
