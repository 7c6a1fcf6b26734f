/**
 * A promotion makes a standby's snapshot the live data, and its node the home. A move to the standby and the restore of
 * a lost host share it.
 *
 * Invariants:
 * PR1 One transaction changes the epoch and all homes, after the node has flushed the new data. Until then no task uses it.
 * PR2 A promotion deletes nothing. The node's older copies are set aside, and keep their state.
 * PR3 The rows list the node's new copies before they exist, so an interrupted promotion can be repeated or abandoned.
 * PR4 The former home becomes the standby. Unless its tasks had stopped, it is examined for the writes that it kept.
 *
 * Start at promoter.ts. rows.ts has the transactions, and is pure.
 */
export { Promoter } from "./promoter.ts";
export { isCovered, type Promoted, type Promotion, recordPromotion } from "./rows.ts";
