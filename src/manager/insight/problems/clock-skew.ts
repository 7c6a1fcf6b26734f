// Decides whose clock is wrong. The leader measures each clock against its own, so the majority may outvote the leader.

import { humanDuration, millis } from "../../../base/index.ts";
import { type Node, NodeState } from "../../../gen/skep/v1/objects.ts";
import { clockSkewMinMs, nodeName } from "../../../model/index.ts";
import type { ProblemReport, SwarmFacts } from "./kind.ts";

interface Vote {
  /** The time of the majority minus the leader's. Undefined: there is no majority. */
  readonly offsetMs: number | undefined;
  /** Since when the majority has differed from the leader. */
  readonly sinceMs: number;
}

/** All nodes of one scan share the vote. */
const votes = new WeakMap<SwarmFacts, Vote>();

export function clockSkewFinding(node: Node, swarm: SwarmFacts): ProblemReport | undefined {
  const vote = votes.get(swarm) ?? voteOf(swarm);
  votes.set(swarm, vote);
  // A skew is stored only for a clock that differs from the leader's. A Ready node without one agrees with the leader.
  const skew = node.status?.clockSkew;
  if (skew === undefined && !tellsTime(node)) return undefined;
  const offsetMs = offsetOf(node) - (vote.offsetMs ?? 0);
  if (Math.abs(offsetMs) < clockSkewMinMs / 2) return undefined;
  const name = nodeName(node);
  const leaderId = [...swarm.managers].find(([, { leader }]) => leader)?.[0] ?? "";
  const leader = swarm.view.table("node").get(leaderId);
  const isDecided = vote.offsetMs !== undefined;
  const reference = isDecided ? "the other nodes" : `the leader${leader ? ` ${nodeName(leader)}` : ""}`;
  const how = `${humanDuration(Math.abs(offsetMs)).toLowerCase()} ${offsetMs > 0 ? "ahead of" : "behind"}`;
  const effect =
    node.id === leaderId ? ` ${name} is the leader, so schedules and credential expiry depend on its clock.` : "";
  return {
    severity: "failure",
    message: `The clock of ${name} is ${how} ${reference}.${effect}`,
    remedies: [`'timedatectl set-ntp true' on ${isDecided ? name : `${name} and on ${reference}`}`],
    sinceMs: skew ? millis(skew.since) : vote.sinceMs,
  };
}

/** Finds the time on which most nodes agree. A majority always includes the median. */
function voteOf({ view }: SwarmFacts): Vote {
  const voters = [...view.table("node").all()].filter(tellsTime).sort((a, b) => offsetOf(a) - offsetOf(b));
  const median = voters[voters.length >> 1];
  if (median === undefined) return { offsetMs: undefined, sinceMs: 0 };
  const agreeing = voters.filter((node) => Math.abs(offsetOf(node) - offsetOf(median)) < clockSkewMinMs / 2);
  const offsetMs = 2 * agreeing.length > voters.length ? offsetOf(median) : undefined;
  return { offsetMs, sinceMs: millis(median.status?.clockSkew?.since) };
}

function tellsTime(node: Node): boolean {
  return node.status?.state === NodeState.READY;
}

function offsetOf({ status }: Node): number {
  return status?.clockSkew?.offsetMs ?? 0;
}
