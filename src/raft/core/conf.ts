// The members of the Raft cluster, as a value. Each applied ConfChange changes one voter at a time (thesis §4.1).
//
// RC1 A change takes effect when it is applied. A leader proposes one only after it has applied an entry of its own
//    term (Ongaro's correction of 2015) and every earlier change. So a member with a change in its log knows that all
//    earlier ones are committed. That holds after a restart, too, because the commit index is written in one batch
//    with the entries. And no member campaigns with a committed change that it has not applied. Hence any
//    two majorities in use at the same time share a member.

import { type ConfChange, ConfChangeKind, type Membership } from "../../gen/skep/raft/v1/raft.ts";

export const emptyMembership: Membership = { voters: [], learners: [] };

export function changedMembership(membership: Membership, change: ConfChange): Membership {
  const { member } = change;
  const voters = membership.voters.filter((id) => id !== member);
  const learners = membership.learners.filter((id) => id !== member);
  switch (change.kind) {
    case ConfChangeKind.ADD_VOTER:
      return { voters: [...voters, member].sort(ascending), learners };
    case ConfChangeKind.ADD_LEARNER:
      return { voters, learners: [...learners, member].sort(ascending) };
    case ConfChangeKind.REMOVE:
      return { voters, learners };
    default:
      return change.kind satisfies never;
  }
}

export type ConfChangeRejection =
  | "not the leader"
  | "leadership is being transferred"
  | "no entry of this term is applied yet"
  | "another change is in progress"
  | "no voter would be left"
  | "it changes nothing"
  | "it has not caught up";

/** The reason why a change is wrong in itself. */
export function checkConfChange(membership: Membership, change: ConfChange): ConfChangeRejection | undefined {
  const changed = changedMembership(membership, change);
  if (changed.voters.length === 0) return "no voter would be left";
  const isSame = String(changed.voters) === String(membership.voters);
  if (isSame && String(changed.learners) === String(membership.learners)) return "it changes nothing";
  return undefined;
}

/** All members but `id`, voters first. */
export function others(membership: Membership, id: number): readonly number[] {
  return [...membership.voters, ...membership.learners].filter((member) => member !== id);
}

function ascending(a: number, b: number): number {
  return a - b;
}
