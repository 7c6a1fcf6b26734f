/**
 * Keeps a copy of each pool that asks for it on a second node. docs/internals/standby.md has the design.
 *
 * Invariants:
 * SB1 A snapshot that a standby lists is complete, flushed, and one instant of the whole pool.
 * SB2 A cycle never waits for the application, nor the application for a cycle. One that succeeds writes no row.
 * SB3 A node rejects an earlier epoch. A stream reaches only the pool that was made for its home.
 * SB4 A copy is deleted only when its successor is complete, or when nobody wants it and the home has the data.
 * SB5 A sudden loss of data on the home leaves the standby a snapshot from before it.
 *
 * Start at loop.ts. rows.ts, choice.ts and next-step.ts are pure, cycles.ts repeats the cycle of one pool, and
 * upkeep.ts changes its row.
 */
export { groupOf, placementBlocker } from "./choice.ts";
export { StandbyLoop } from "./loop.ts";
export { listStandbys, standbyStep } from "./orders.ts";
export { isInDoubt } from "./rows.ts";
