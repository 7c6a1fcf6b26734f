// Decides the next step for the lease of one pool. Pure.
//
//     none → OFFERED ⇄ HELD → REVOKED → the standby is promoted, or the home returns and is offered a new lease
//
// For example, the home loses its power at 0 s:
//
// 1. At 10 s, neither the leader nor the witness has heard it. The leader stores the revocation.
// 2. At 12 s, the witness has got that order, and reports that it last renewed the lease 12 s ago.
// 3. At 30 s, both have been quiet for long enough. Had the home only been cut off, it would have frozen at 20 s.

import { type LeaseReport, Shutdown } from "../../../gen/skep/v1/lease.ts";
import { type Lease, LeaseState, type Standby } from "../../../gen/skep/v1/standby.ts";
import { leaseCovers } from "../../../store/index.ts";

/**
 * The 20 s of a lease, and a margin for clocks that run at different speeds and for a guard that is late.
 * @limit Volumes: time from the last renewal of a lease until its standby takes over
 */
const leaseWaitMs = 30_000;
/** @limit Volumes: how far a standby may be behind its lost home, and still take over by itself */
const standbyLagMaxMs = 60_000;
/** A node that has not been heard for this long counts as silent. */
const silenceMs = 10_000;
/** A standby that restarts, or whose network is still being set up, is no problem. */
const unwitnessedMaxMs = 60_000;

export const notSwitchingText = "would not switch to its standby by itself";

/** What the leader has last heard from a node. Without a report, the silence counts from the leader's start. */
export interface Contact {
  readonly report: LeaseReport | undefined;
  readonly silentMs: number;
}

/**
 * The *home* has the data, and may write it only while its lease is renewed. The *witness* is the node with the standby
 * copy. Both the witness and the leader renew the lease.
 */
export interface Facts {
  /** The label asks for a failover, and the swarm and the standby allow one. */
  readonly isWanted: boolean;
  readonly home: Contact;
  readonly witness: Contact;
  readonly isHomeDown: boolean;
  /** The tasks could run on the standby's node. */
  readonly canTakeOver: () => boolean;
  /** Since the standby last equalled its home. Undefined: unknown. */
  readonly standbyAgeMs: number | undefined;
  /** The standby has received a copy since the tasks stopped for the host's shutdown. */
  readonly isSaved: boolean;
}

/**
 * `drop` removes the lease, and `offer` issues a new one. `confirm` makes it HELD, and `suspend` takes it back to
 * OFFERED, where no failover can happen. `lastCycle` sends the last writes of a home that shuts down. `promote` makes
 * the standby the home. Undefined: there is nothing to do.
 */
export type Step = "drop" | "offer" | "confirm" | "suspend" | "lastCycle" | "revoke" | "promote" | undefined;

export function nextStep(row: Standby, facts: Facts): Step {
  const { lease } = row;
  if (!facts.isWanted) return lease && "drop";
  if (lease === undefined || !leaseCovers(lease, row)) return "offer";
  const report = recent(facts.home);
  if (lease.state === LeaseState.REVOKED)
    return report ? "offer" : hasSurelyExpired(lease, facts) ? "promote" : undefined;
  if (report) return stepForLiveHome(lease, report, facts.isSaved);
  return lease.state === LeaseState.HELD && mayRevoke(lease, facts) ? "revoke" : undefined;
}

/**
 * What is wrong with a lease, in words that follow the name of its data. Empty: nothing. Undefined: the home is silent.
 */
export function leaseFault({ id, lease }: Standby, { home, witness }: Facts): string | undefined {
  const report = recent(home);
  if (report === undefined) return undefined;
  if (report.error) return `${notSwitchingText}: ${report.error}`;
  const { unwitnessedMs = 0 } = report.holds.find((hold) => hold.id === id) ?? {};
  // A standby that is down is a problem of its own.
  if (unwitnessedMs < unwitnessedMaxMs || recent(witness) === undefined) return "";
  const effect = lease?.state === LeaseState.HELD ? "would be frozen if the swarm lost its quorum" : notSwitchingText;
  return `${effect}: its node does not reach the standby through the ingress network`;
}

function recent({ report, silentMs }: Contact): LeaseReport | undefined {
  return silentMs < silenceMs ? report : undefined;
}

/**
 * A lease is HELD only while the home reports that it enforces it, and not while a shutdown has left writes that the
 * standby lacks (FO1 and FO5).
 */
function stepForLiveHome({ key, state }: Lease, { holds, shutdown }: LeaseReport, isSaved: boolean): Step {
  const isEnforced = holds.some((hold) => hold.key === key);
  const lacksLastWrites = (shutdown === Shutdown.STOPPING || shutdown === Shutdown.STOPPED) && !isSaved;
  if (isEnforced && !lacksLastWrites) return state === LeaseState.HELD ? undefined : "confirm";
  if (state === LeaseState.HELD) return "suspend";
  return lacksLastWrites && shutdown === Shutdown.STOPPED ? "lastCycle" : undefined;
}

/** FO4. A lease stays valid if no promotion would follow, so that the home goes on when it reaches either node. */
function mayRevoke({ key }: Lease, { home, witness, standbyAgeMs = Infinity, canTakeOver }: Facts): boolean {
  const witnessed = recent(witness)?.witnessed.find((each) => each.key === key);
  const silentMs = Math.min(home.silentMs, witnessed?.silentMs ?? 0);
  // This is how far the standby was behind when the home fell silent, and so what a failover would lose.
  const lagMs = standbyAgeMs - silentMs;
  return silentMs >= silenceMs && lagMs <= standbyLagMaxMs && canTakeOver();
}

/**
 * Whether the home must have frozen its writes (FO2). Each of the leader's renewals counts from a report of the home,
 * so the home's silence bounds those. `revokedMs` is the time since the witness's last renewal.
 */
function hasSurelyExpired({ key }: Lease, { home, witness, isHomeDown }: Facts): boolean {
  const { revokedMs = 0 } = recent(witness)?.witnessed.find((each) => each.key === key) ?? {};
  return home.silentMs >= leaseWaitMs && revokedMs >= leaseWaitMs && isHomeDown;
}
