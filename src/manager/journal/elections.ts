// Records an election, and the time without a leader before it.

import { formatSeconds, millis } from "../../base/index.ts";
import { JournalMark } from "../../gen/skep/v1/journal.ts";
import { changeJournalHead, journalHeadId, nodeNameById, type View } from "../../store/index.ts";
import type { Election } from "./leader-watch.ts";
import { aboutSwarm } from "./objects.ts";
import type { Write } from "./problems.ts";

/** The time without a leader that gets its own journal entry and notification. */
const leaderlessMinMs = 30_000;
const markId = "leader";

/**
 * Writes nothing the second time, as when the leader's loops restart. The row `mark` has the last recorded election:
 * the winner's node ID as its `state`, and the Raft term as its `version`.
 */
export function electionWrite(nodeId: string, term: number, election: Election): Write {
  const { atMs, wasDown } = election;
  return function* (tx, nowMs) {
    const gapMs = gapBefore(tx, election);
    const mark = tx.table("journalMark").get(markId);
    if (mark?.state === nodeId && mark.version === term) return;
    tx.put("journalMark", JournalMark.fromPartial({ id: markId, state: nodeId, version: term }));
    // The founder of a swarm is not elected.
    if (mark === undefined && gapMs === undefined) return changeJournalHead(tx, {}, nowMs);
    const node = nodeNameById(tx, nodeId);
    const about = { ...aboutSwarm(tx), kind: "election", node } as const;
    const isLong = gapMs !== undefined && gapMs >= leaderlessMinMs;
    const gap = gapText(gapMs);
    const cause = wasDown ? `At least the daemon on ${node} was down.` : "Too few managers could reach each other.";
    if (isLong) {
      const sinceMs = atMs - gapMs;
      const message = `No manager led the swarm for ${gap}. ${cause}`;
      yield { ...about, node: "", action: "leaderless", severity: "failure", firstMs: sinceMs, lastMs: atMs, message };
      changeJournalHead(tx, { leaderless: { sinceMs, untilMs: atMs, wasDown } }, nowMs);
    }
    const former = mark && mark.state !== nodeId ? ` instead of ${nodeNameById(tx, mark.state)}` : "";
    const message = `${node} became the leader${former}${wasDown ? " after its daemon had started" : ""}.${isLong ? "" : ` No manager led for ${gap}.`}`;
    yield { ...about, action: "elected", severity: "info", firstMs: atMs, message };
  };
}

/**
 * The time without a leader. After a restart it comes from a file that is renewed only every few seconds, so it may be
 * too long. The journal's last write proves that the swarm still had a leader then.
 */
function gapBefore(view: View, { atMs, gapMs, wasDown }: Election): number | undefined {
  const writtenMs = millis(view.table("journalMark").get(journalHeadId)?.meta?.updatedAt);
  return gapMs !== undefined && wasDown && writtenMs < atMs ? Math.min(gapMs, atMs - writtenMs) : gapMs;
}

function gapText(ms: number | undefined): string {
  if (ms === undefined) return "an unknown time";
  return ms < 500 ? "less than a second" : `about ${formatSeconds(Math.round(ms / 1_000))}`;
}
