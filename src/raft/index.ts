/**
 * A replicated log: a Raft library that knows nothing of Skep. `core/` decides (pure), `log/` and `snapshot/` store the
 * decisions on a disk, `node.ts` is the loop between them, and `transport.ts` the interface to a network. Start at
 * types.ts, then node.ts, then core/core.ts. "raft-bugs 26" in a comment, or "check-list 26" in a test, is line 26 of
 * test/raft/raft-bugs.md.
 *
 * What must stay true, whatever crashes and when:
 * - S1 Nothing is acknowledged, applied or promised to others before it is on disk. A failed write or sync ends the
 *   member.
 * - S2 A frame of the log is written only when the one before it is on disk. So a bad frame before a good one is
 *   damage, and only the last frame can be half written.
 * - S3 Term and vote are on disk in one atomic frame with the entries that belong to them.
 * - S4 Entries are applied in index order, each once, and only when committed. An entry of an earlier term commits only
 *   with one of the leader's own term.
 * - S5 Every segment begins with the hard state. Segments are dropped oldest first, and only if a snapshot on disk
 *   covers them.
 * - S6 A snapshot is complete before it replaces the old one.
 * - S7 If the disk returns other data than was written, the member refuses to start and names file and offset.
 * - S8 Other members learn of a term or a vote, and a leader of an acknowledgement, only when it is on disk here.
 *   Appends alone are sent before the leader's own sync, because the leader counts itself only after that.
 * - RC1 Two majorities in use at the same time share a member: see core/conf.ts.
 */
export type { ConfChangeRejection } from "./core/conf.js";
export { LogLostError } from "./core/errors.js";
export { graceTimeouts } from "./core/peer-activity.js";
export type { ProbeOutcome, ProgressStatus } from "./core/types.js";
export { LogDamagedError, NewerFormatError, WrongKeyError } from "./log/errors.js";
export { RaftMember } from "./node.js";
export type { RaftOptions, SnapshotPolicy } from "./options.js";
export type { RaftModules } from "./parts.js";
export { noopSealer, type Sealer } from "./sealer.js";
export { seedMember } from "./seed.js";
export type { Transport } from "./transport.js";
export {
  type CommittedEntry,
  type Leadership,
  NotLeaderError,
  type RaftStatus,
  type StateMachine,
  UnknownOutcomeError,
} from "./types.js";
