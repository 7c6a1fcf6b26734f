/**
 * Brings volumes back from the backup target. It chooses the snapshot and the node, and manager/volumes/transfer does the rest.
 *
 * What must stay true:
 * RV1 the target says which snapshots exist, because a restored state may be older than they are.
 * RV2 data counts as lost only by the answers of the nodes, which are asked again before the copy gets its name.
 * RV3 nothing here writes to the target.
 *
 * Start at recovery.ts. loss.ts says whether data is lost, and node.ts where it goes; both are pure.
 */
export { Recovery } from "./recovery.js";
