/**
 * The identity of this node: its key, its certificate and the root it trusts, both on disk and in use.
 *
 * What must stay true:
 * ID1 the key never leaves the node; a renewal makes a new one.
 * ID2 key and certificate on disk belong together after any crash.
 * ID3 a certificate is used only if the trusted root issued it, for this key, this node and this swarm.
 * ID4 a node that joins trusts only the root that its token was made for.
 *
 * Start at identity.ts; join.ts gets a node's first certificate, files.ts stores it.
 */
export type { IdentityModules } from "./credentials.js";
export type { KeyAtRest } from "./files.js";
export { adopt, loadIdentity, NodeIdentity } from "./identity.js";
export { type Joined, joinSwarm } from "./join.js";
export type { Issuers } from "./renew.js";
export { RootFollower } from "./root-follower.js";
