/**
 * The certificate authority of the swarm: its root, the two join tokens, and a certificate for every node.
 *
 * What must stay true:
 * CA1 the CA signs only for callers who have shown a token or a valid certificate of this swarm. The key of the node's
 *     last certificate counts, too.
 * CA2 the transaction that records a certificate checks again whether it is allowed. Signing takes time, and meanwhile
 *     a token may have been rotated or a node removed.
 * CA3 a certificate is sent only after the node row that records it is committed.
 * CA4 no token, key or request is ever in a log line or an error.
 * CA5 without a leader a manager signs only for itself, and only when its certificate is not valid. It signs only as
 *     the manager that its own log says it is.
 * CA6 a root signs only after every node trusts it, and stays trusted while a node has a certificate from it.
 * CA7 a user's root or external CA is stored only after TLS has accepted a certificate that it signed.
 *
 * Start at ca.ts. grant.ts decides who gets a certificate, profile.ts decides its contents, pki.ts is the interface of
 * the cryptography (`host/` has the real one). rotation.ts has the steps to a new root.
 */

export { Ca, type Caller } from "./ca.js";
export { createCluster, type NewCluster } from "./create.js";
export { issueWithoutLeader, type LeaderlessModules } from "./leaderless.js";

export type { CertificateFacts, IssuedCertificate, KeyPair, NewRequest, Pki, SigningRoot } from "./pki.js";
export { type CertificateProfile, nodeProfile } from "./profile.js";
export { recreateCluster } from "./recreate.js";
export { RemovedNodes } from "./removed.js";
export { RootRotator } from "./rotator.js";
export { joinToken, type ParsedToken, parseJoinToken, tokenSecretBytes } from "./token.js";
export { parseUnlockKey, unlockKeyOf, unlockKeyText } from "./unlock.js";
