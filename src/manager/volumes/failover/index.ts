/**
 * Lets a standby take over by itself when its home is lost. docs/internals/standby.md has the design.
 *
 * The home runs its tasks under a *lease*, which the leader and the standby can each renew. The standby does so as its
 * *witness*, without the leader. A guard process on the home freezes the tasks when the lease expires.
 *
 * Invariants:
 * FO1 A standby is promoted only if the home has confirmed that it enforces this very lease, also after a reboot.
 * FO2 Before a promotion, the revocation is stored, and neither the leader nor the witness has renewed the lease for 30 s.
 * FO3 A revoked key is never renewed again. A home that returns in time gets a new one.
 * FO4 A lease is revoked only if neither the leader nor the witness hears the home.
 * FO5 After an orderly shutdown, a standby is promoted only if it has the last writes.
 *
 * Start at decide.ts, which is pure. orders.ts says what each node gets, exchange.ts talks to one node, and loop.ts
 * carries out the decisions.
 */
export { FailoverLoop } from "./loop.ts";
