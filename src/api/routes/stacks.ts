// /skep/v1/stacks: removes the volumes of a stack on all nodes. Docker has no such call.

import { SwarmError } from "../../base/index.js";
import { type NodeVolumesReport, stackLabel, toJson } from "../../docker/index.js";
import { specOf } from "../../manager/control/index.js";
import { atLeader, type LeaderCall, type RouteSpec } from "../call.js";
import { type ApiResponse, jsonText } from "../http.js";

export const stackRoutes: readonly RouteSpec[] = [atLeader("POST", "/skep/v1/stacks/{id}/volumes/prune", pruneVolumes)];

async function pruneVolumes({ id: stack, control: { view }, shared }: LeaderCall): Promise<ApiResponse> {
  for (const service of view.table("service").all()) {
    if (specOf(view, service).annotations?.labels[stackLabel] !== stack) continue;
    throw new SwarmError(
      "FailedPrecondition",
      `stack ${stack} keeps its volumes: remove its service ${service.name} first`,
    );
  }
  const volumes = shared.modules.node.volumes?.();
  if (volumes === undefined) throw new SwarmError("Unavailable", "this manager no longer leads");
  const reports = (await volumes.prune(stackLabel, stack)).map(
    ({ node, removed, errors }): NodeVolumesReport => ({
      NodeID: node.id,
      Hostname: node.description?.hostname || node.id,
      VolumesDeleted: removed,
      Errors: errors,
    }),
  );
  return jsonText(toJson(reports));
}
