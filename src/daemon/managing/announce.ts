// Asks the leader to let this manager join the Raft cluster. A manager asks when it is new, and when its address has
// changed. It also asks after a while without a leader: it may have been removed while it was away, and then nobody
// sends it anything.

import { type Clock, exponentialMs, type Log, messageOf, ProblemLog, SwarmError, sleep } from "../../base/index.ts";
import type { JoinMembersResponse } from "../../gen/skep/v1/members.ts";

/** Time between two checks whether a request is needed, without a leader and with a leader. */
const pollIntervalMs = 250;
const idlePollIntervalMs = 2_000;
/** After a response, the manager's own log has this long to show the change before the next request. */
const settleMs = 1_000;
const retryFirstMs = 100;
const retryMaxMs = 5_000;
/** A member without a leader for this long may have been removed; elections take less. */
const leaderlessMaxMs = 3_000;

/** This manager's place in the Raft cluster, as it knows it. */
export interface MembershipStatus {
  /** Whether its own log names it as a voter or a learner. */
  readonly isMember: boolean;
  readonly hasLeader: boolean;
  /** The time since it started, or since it last had a leader. */
  readonly leaderlessMs: number;
  /** The address that the others have for it; undefined while they have none. */
  readonly knownAddr: string | undefined;
  readonly ownAddr: string;
}

/** Whether the leader has to be asked. */
export function needsJoin({ isMember, hasLeader, leaderlessMs, knownAddr, ownAddr }: MembershipStatus): boolean {
  // After a change of address it cannot hear the leader, which still uses the old one.
  if (!isMember || knownAddr !== ownAddr) return true;
  return !hasLeader && leaderlessMs >= leaderlessMaxMs;
}

export interface AnnounceModules {
  readonly clock: Clock;
  readonly log: Log;
  readonly membershipStatus: () => MembershipStatus;
  /** Asks the leader, through managers that may know it. */
  readonly join: (signal: AbortSignal) => Promise<JoinMembersResponse>;
  readonly joined: (response: JoinMembersResponse) => Promise<void>;
  /** The raft id was a member before and can never be one again. */
  readonly replaced: () => void;
}

/** Runs as long as the manager does; rejects with the signal's reason. */
export async function announce(modules: AnnounceModules, signal: AbortSignal): Promise<never> {
  const { clock, log, membershipStatus, join, joined, replaced } = modules;
  const texts = {
    level: "info",
    failureMessage: "registration with the leader failed",
    recoveryMessage: "registration with the leader recovered",
  } as const;
  const problemLog = new ProblemLog(texts, log);
  for (let failures = 0; ;) {
    signal.throwIfAborted();
    const current = membershipStatus();
    if (!needsJoin(current)) {
      failures = 0;
      problemLog.recovered();
      await sleep(clock, current.hasLeader ? idlePollIntervalMs : pollIntervalMs, signal);
      continue;
    }
    try {
      await joined(await join(signal));
      failures = 0;
      log.info("registered with the leader", { addr: membershipStatus().ownAddr });
      await sleep(clock, settleMs, signal);
    } catch (error) {
      signal.throwIfAborted();
      if (error instanceof SwarmError && error.kind === "AlreadyExists") replaced();
      failures += 1;
      problemLog.failed({ reason: messageOf(error) });
      await sleep(clock, exponentialMs({ firstMs: retryFirstMs, maxMs: retryMaxMs }, failures), signal);
    }
  }
}
