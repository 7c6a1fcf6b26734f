// /skep/v1/stacks: removes the volumes of a stack on all nodes. Docker has no such call.

import { SwarmError } from "../../base/index.js";
import { type NodeVolumesReport, stackLabel, toJson } from "../../docker/index.js";
import { specOf } from "../../manager/control/index.js";
import { atLeader, type LeaderCall, type RouteSpec } from "../call.js";
import { type ApiResponse, jsonText } from "../http.js";
import { nodeVolumesOf } from "../volumes/nodes.js";

export const stackRoutes: readonly RouteSpec[] = [atLeader("POST", "/skep/v1/stacks/{id}/volumes/prune", pruneVolumes)];

async function pruneVolumes(call: LeaderCall): Promise<ApiResponse> {
  const { id: stack, control } = call;
  const { view } = control;
  for (const service of view.table("service").all()) {
    if (specOf(view, service).annotations?.labels[stackLabel] !== stack) continue;
    throw new SwarmError(
      "FailedPrecondition",
      `stack ${stack} keeps its volumes: remove its service ${service.name} first`,
    );
  }
  await refuseMoving(call);
  const pruned = await nodeVolumesOf(call).prune(stackLabel, stack);
  await control.volumeRecords.dropCopies(
    pruned.flatMap(({ node, removed }) => removed.map((name) => ({ name, nodeId: node.id }))),
  );
  const reports = pruned.map(
    ({ node, removed, errors }): NodeVolumesReport => ({
      NodeID: node.id,
      Hostname: node.description?.hostname || node.id,
      VolumesDeleted: removed,
      Errors: errors,
    }),
  );
  return jsonText(toJson(reports));
}

async function refuseMoving(call: LeaderCall): Promise<void> {
  const moving = [...call.control.view.table("volume").all()].filter(({ move }) => move !== undefined);
  const query = { names: moving.map(({ id }) => id), nodeIds: moving.map(({ home }) => home) };
  const copies = (await nodeVolumesOf(call).list(query)).flatMap(({ copies = [] }) => copies);
  const own = copies.find(({ labels }) => labels[stackLabel] === call.id);
  if (own) throw new SwarmError("FailedPrecondition", `stack ${call.id} keeps its volumes: ${own.name} is moving`);
}
