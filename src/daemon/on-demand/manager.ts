// The code that only a manager needs. Load the files of this directory with `import()`, so that other daemons save
// their memory and time.

export { createCluster, recreateCluster } from "../../manager/ca/index.js";
export { readBackup, restoredNodeId, restoredSnapshot } from "../../manager/index.js";
export { createInsight } from "../../manager/insight/index.js";
export { seedMember } from "../../raft/index.js";
export { ManagerRuntime } from "../managing/runtime.js";
export { createBackup } from "../storage/state-file.js";
