/**
 * Restores volumes from the backup target, or from a standby. It chooses the snapshot and the node; manager/volumes does
 * the rest.
 *
 * Invariants:
 * RV1 The target is the source of truth for snapshots, because a restored cluster state may predate them.
 * RV2 Data counts as lost only on the nodes' evidence. They are asked again before the copy takes the volume's name.
 * RV3 Nothing here writes to the target.
 *
 * Start at recovery.ts. loss.ts decides whether data is lost, node.ts where to restore it, and standby-choice.ts which
 * standby has it; all three are pure.
 */
export { type AssignmentOf, type LoadOrders, loaderOf } from "./load.ts";
export { Recovery } from "./recovery.ts";
