/**
 * A manager's keys on disk: the data key that encrypts its log and snapshots, and its TLS key. While managers are
 * locked, the swarm's unlock key (`SWMKEY-1-…`) is needed to read them.
 *
 * What must stay true:
 * K1  after a crash at any point one file decides. It can be read without a key, with the old unlock key or with the
 *     new one, and then everything else can be read, too.
 * K2  a file never goes back to an older unlock key, because it stores the version that it follows.
 * K3  while managers are locked, new data is encrypted with a data key that was never on disk unencrypted.
 * K4  no key is ever in a log line or an error.
 *
 * Start at key-ring.ts (whether a node has keys), then node-keys.ts. autolock.ts follows the cluster row, file.ts is
 * the format on disk.
 */
export { AutolockReconciler } from "./autolock.js";
export { KeyRing, NodeLockedError } from "./key-ring.js";
export { NodeKeys } from "./node-keys.js";
export { sealerFor } from "./seal.js";
