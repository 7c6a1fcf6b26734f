// Decides the next step that brings a pool's member to a consistent state, from what is on the disk. Pure.
//
// A member is a volume or a directory whose path is a symlink into a pool. The pool's manifest has its phase, which says
// where the only valid copy is. Every change is one rename or one write of the manifest, so these rules finish or undo
// whatever a crash has interrupted. A copy is deleted only after the manifest has named the other one.
//
//     moving in:   copy into the pool → entering → rename the directory to `former` → link → inside → delete `former`
//     moving out:  copy to `outgoing` → leaving → unlink → rename `outgoing` to the path → delete the pool's copy
//     a restore:   copy to `next` → rename `data` to a set-aside member → rename `next` to `data`
//     a removal:   removing → unlink → the engine removes the volume → delete the pool's copy
//
// For example, after a crash in the phase `entering`, a directory at the path has never been renamed. Tasks may have
// written to it since, so the pool's copy is dropped. If `former` exists instead, the pool's copy is complete and wins.

export type Phase = "copying" | "entering" | "inside" | "leaving" | "removing";

export interface MemberFacts {
  readonly phase: Phase;
  /** What the path has. `blank`: a directory without data. `orphaned`: even its parent is missing. */
  readonly place: "link" | "files" | "blank" | "absent" | "orphaned";
  /** In the pool: the member's files, and a copy that a restore has filled. */
  readonly hasData: boolean;
  readonly hasNext: boolean;
  /** Beside the path: the original directory, and the copy that leaves the pool. */
  readonly hasFormer: boolean;
  readonly hasOutgoing: boolean;
  /** A move or a restore of this daemon still needs its copy. */
  readonly isInTransfer: boolean;
  /** It holds the files that a restore has replaced. */
  readonly isAside: boolean;
}

export type Repair =
  /** Deletes the pool's copy, and takes the member out of the manifest. */
  | "forget"
  | "markInside"
  | "link"
  /** Removes a blank directory at the path. */
  | "clear"
  | "installNext"
  | "installOutgoing"
  | "dropNext"
  | "dropFormer"
  | "dropOutgoing";

/** `conflict`: the path has other files than the pool. `lost`: the pool lacks the files. */
export type Outcome = "settled" | "conflict" | "lost";

export function nextRepair(facts: MemberFacts): Repair | Outcome {
  const { place, hasFormer, hasOutgoing } = facts;
  switch (facts.phase) {
    case "copying":
      return facts.isInTransfer ? "settled" : "forget";
    case "entering":
      return place === "files" && !hasFormer ? "forget" : "markInside";
    // The move out is complete only if the path has files and `outgoing` is gone. If the link was not yet removed, the
    // member stays in the pool.
    case "leaving":
      if (hasOutgoing) return place === "absent" ? "installOutgoing" : "markInside";
      return place === "files" ? "forget" : "markInside";
    // The engine has removed the volume if even the parent of its path is gone. Otherwise the member stays.
    case "removing":
      return place === "orphaned" ? "forget" : "markInside";
    case "inside":
      return repairInside(facts);
  }
}

function repairInside(facts: MemberFacts): Repair | Outcome {
  const { place, hasNext, isInTransfer } = facts;
  if (!facts.hasData) return hasNext ? "installNext" : facts.isAside ? "forget" : "lost";
  if (place === "files") return "conflict";
  if (place === "blank") return "clear";
  if (place === "absent") return "link";
  if (facts.hasFormer) return "dropFormer";
  if (facts.hasOutgoing && !isInTransfer) return "dropOutgoing";
  return hasNext && !isInTransfer ? "dropNext" : "settled";
}
