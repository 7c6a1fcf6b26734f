// The conditions that the writes of a migration share.

import { listSome, SwarmError } from "../../base/index.js";
import { nodeName } from "../../model/index.js";
import { agentCan, type View } from "../../store/index.js";

export function requireMigration({ cluster }: View): void {
  if (cluster?.moveIn) return;
  throw new SwarmError("FailedPrecondition", "no migration from Docker Swarm is in progress: run 'skep move start'");
}

/** Refuses nodes that are too old. A node without an engine has never had a session, and has no containers. */
export function requireNewAgents(view: View): void {
  const old = [...view.table("node").all()].filter((node) => node.description?.engine && !agentCan(node, "migrate"));
  if (old.length === 0) return;
  throw new SwarmError(
    "FailedPrecondition",
    "a migration from Docker Swarm needs a newer Skep on every node: " +
      `upgrade ${listSome(old.map(nodeName), 10)} first`,
  );
}
