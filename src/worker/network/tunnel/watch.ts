// Follows the WireGuard session of one peer, and decides what to try while that peer is silent. Pure.

import type { Session } from "./commands.ts";

/** @limit Networks: minimum wait for a WireGuard handshake before two new nodes fall back to unencrypted traffic */
export const handshakeMs = 15_000;
/** WireGuard repeats a handshake after 5 s. So the first address gets one try, and each later address at least one. */
const turnMs = { first: 4_000, later: 6_000 };
/** A working session has a handshake every two minutes. */
const silenceMs = 150_000;
/** Silence before the WireGuard session with a node that is up is reset. */
const resetMs = 30_000;

/** What this process has seen of one peer. */
export interface Watch {
  readonly session: Session | undefined;
  /** The address with port from which the peer's latest packet came. */
  readonly heard: string | undefined;
  readonly heardAtMs: number;
  readonly wasUp: boolean;
  /**
   * When the attempt to reach the peer began, and `turns` at that time. It begins once the peer is up and configured.
   */
  readonly tried: { readonly sinceMs: number; readonly turns: number };
  /** How often a silent peer was moved to its next address. `turnAtMs` is the earliest time for the next such turn. */
  readonly turns: number;
  readonly turnAtMs: number;
  /** Until then, an encrypted pair still accepts unencrypted frames. */
  readonly sealAtMs: number;
}

export function newWatch(nowMs: number): Watch {
  return {
    session: undefined,
    heard: undefined,
    heardAtMs: nowMs,
    wasUp: false,
    tried: { sinceMs: nowMs, turns: 0 },
    turns: 0,
    turnAtMs: nowMs,
    sealAtMs: nowMs,
  };
}

/** Adds a new reading of the session. */
export function withSession(watch: Watch, session: Session | undefined, isUp: boolean, nowMs: number): Watch {
  const isTried = isUp && watch.wasUp && watch.session;
  const isHeard = session?.hasHandshake && session.receivedBytes !== watch.session?.receivedBytes;
  return {
    ...watch,
    session,
    wasUp: isUp,
    // The attempt starts over unless the peer was up and configured at the last reading, and is still up.
    ...(!isTried && { tried: { sinceMs: nowMs, turns: watch.turns } }),
    ...(!watch.session && { turnAtMs: nowMs + turnMs.first }),
    ...(isHeard && { heard: session.endpoint, heardAtMs: nowMs, turnAtMs: nowMs + turnMs.later }),
  };
}

export function turned(watch: Watch, nowMs: number): Watch {
  return { ...watch, turns: watch.turns + 1, turnAtMs: nowMs + turnMs.later };
}

/** `isLost`: the path probes through the tunnel get no response. */
export function isSilent({ session, heardAtMs }: Watch, isLost: boolean, nowMs: number): boolean {
  return !session?.hasHandshake || isLost || nowMs > heardAtMs + silenceMs;
}

/** Whether the peer has been up for long enough to complete a handshake. */
export function hasHadTime({ session, wasUp, tried }: Watch, nowMs: number): boolean {
  return session !== undefined && wasUp && nowMs >= tried.sinceMs + handshakeMs;
}

/**
 * Whether to make WireGuard forget a silent peer. It ignores a handshake with an older timestamp than the peer's last,
 * which locks out a peer whose clock went back. A reset clears the byte count, so each silence causes only one.
 */
export function needsReset(watch: Watch, nowMs: number): boolean {
  return Boolean(watch.session?.receivedBytes) && hasHadTime(watch, nowMs) && nowMs >= watch.heardAtMs + resetMs;
}
