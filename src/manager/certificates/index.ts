/**
 * Orders and renews site certificates through ACME, on the leader. Nodes respond to challenges statelessly.
 *
 * Invariants:
 * CE1 An order and its key are stored before the CA validates or signs, so a new leader can resume the order.
 * CE2 No order is placed before the nodes serve the name, or for a name that fails the leader's preflight check.
 * CE3 The CA's clock determines when a certificate is due. Waits use the monotonic clock.
 * CE4 A failure never removes a certificate, and a name that is waiting never blocks another name.
 * CE5 A leader accepts a challenge once, after the nodes have started responding to it.
 *
 * Start at decide.ts; issuer.ts is the loop, steps.ts talks to the CA, and host/ performs the I/O.
 */
export {
  type Acme,
  type Authority,
  AuthorityError,
  type ChallengeAnswer,
  type Login,
  type OpenOrder,
  type OrderProgress,
  type RenewalWindow,
} from "./acme.js";
export { CertificateIssuer } from "./issuer.js";
