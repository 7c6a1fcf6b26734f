/**
 * Records what happens in the swarm, for `skep system history`.
 *
 * Invariants:
 * JN1 An event is stored in one transaction with the mark of its cause, so no leader records it twice.
 * JN2 The recorder only follows the store. No other write waits for it, and its errors stop no other loop.
 * JN3 A message has names, figures and fixed words, or is a text that a viewer may read.
 * JN4 What the audit trail or a release has is not stored again. The API adds it to each answer.
 * JN5 Stored times are the swarm's, whatever the leader's clock says.
 *
 * Start at recorder.ts; subjects.ts says what is recorded, and store/journal.ts what is kept.
 */

export { type Election, LeaderWatch } from "./leader-watch.ts";
export { JournalRecorder } from "./recorder.ts";
