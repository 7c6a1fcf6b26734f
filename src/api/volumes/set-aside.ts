// Serves `volume rm --set-aside`, which renames a bind-mounted directory on its node so that the next task starts with
// an empty one. Skep never deletes such a directory.

import type { SwarmVolumeCopy } from "../../docker/index.ts";
import { hasPermission, isDirectoryPath, permissionDenied } from "../../model/index.ts";
import type { LeaderCall } from "../call.ts";
import { invalid } from "../texts.ts";
import { leaderPart } from "../to-leader.ts";

/** `copies`: the directory on each node that the request covers. Resolves with them as they are afterwards. */
export async function setHomeAside(call: LeaderCall, copies: readonly SwarmVolumeCopy[]) {
  const { id: path, rights, request } = call;
  if (!hasPermission(rights, "admin")) throw permissionDenied("--set-aside needs the role admin", "needs-role-admin");
  // The home is the node that has the current data. Other nodes have only leftover copies.
  const home = copies.find(({ Role }) => Role === "home");
  if (!isDirectoryPath(path) || (copies.length > 0 && home === undefined))
    throw invalid("--set-aside applies only to a directory on its home node, such as ./data");
  if (home === undefined || home.Presence === "missing") return { left: copies, notes: [] };
  const aside = await leaderPart(call, "mover").setAside(path, request.closed());
  return {
    left: copies.map((copy): SwarmVolumeCopy => (copy === home ? { ...copy, Presence: "missing" } : copy)),
    notes: [`the old files remain in ${aside} on ${home.Node.Hostname}`],
  };
}
