// /skep/v1/stacks: removes the volumes of a stack on all nodes. Docker has no such call.

import { SwarmError } from "../../base/index.ts";
import { type NodeVolumesReport, stackLabel, toJson } from "../../docker/index.ts";
import { specOf, validateDataRemoval, volumeUsers } from "../../manager/control/index.ts";
import { acceptFindings } from "../../model/index.ts";
import { prunesStackVolumes } from "../access/deployer-rules.ts";
import { isDeployer } from "../access/permits.ts";
import { type LeaderCall } from "../call.ts";
import { readBody } from "../decode/body.ts";
import { decodeVolumeNames } from "../decode/projects.ts";
import { type ApiResponse, jsonText } from "../http.ts";
import { atLeader, type Route } from "../route.ts";
import { isSetAside, keptForAdmin } from "../volumes/kept-for-admin.ts";
import { removeCopies, requireNodeVolumes, survey } from "../volumes/nodes.ts";
import { leftoversOf } from "../volumes/stack-leftovers.ts";
import { pruneStackVolumes, type Spares, sparedVolumes } from "../volumes/stack-prune.ts";

export const stackRoutes: readonly Route[] = [
  atLeader(
    "POST",
    "/skep/v1/stacks/{id}/volumes/prune",
    ["prune-volumes", "stack", "deploy", prunesStackVolumes],
    (call) => pruneVolumes(call, undefined),
  ),
  atLeader(
    "POST",
    "/skep/v1/stacks/{id}/volumes/remove",
    ["prune-volumes", "stack", "deploy", prunesStackVolumes],
    (call) => pruneVolumes(call, decodeVolumeNames(readBody(call.request, "StackVolumesRequest"))),
  ),
];

/** `only`: the named volumes to remove, by default all. Anonymous volumes are removed in any case. */
async function pruneVolumes(call: LeaderCall, only: readonly string[] | undefined): Promise<ApiResponse> {
  const { id: stack, control } = call;
  const { view } = control;
  for (const service of view.table("service").all()) {
    if (specOf(view, service).annotations?.labels[stackLabel] !== stack) continue;
    throw new SwarmError(
      "FailedPrecondition",
      `cannot remove the volumes of stack ${stack}: remove its service ${service.name} first`,
    );
  }
  // Tells which volumes to spare: external ones, and named ones outside `only`.
  const spares = sparedVolumes(view, stack, only);
  await refuseVolumesInUse(call, spares);
  // A deployer also may not remove set-aside copies, which hold a volume's older data, or any restore points.
  const stays: Spares = (copy) =>
    spares?.(copy) === true || keptForAdmin(call, { Name: copy.name, Labels: copy.labels }) !== undefined;
  const pruned = await pruneStackVolumes(requireNodeVolumes(call), stack, isDeployer(call.rights) ? stays : spares);
  await control.volumeRecords.dropCopies(
    pruned.flatMap(({ node, removed }) => removed.map((name) => ({ name, nodeId: node.id, mayHaveSetAside: false }))),
  );
  const removedNames = new Set(pruned.flatMap(({ removed }) => removed));
  const { Volumes } = await survey(call, { measure: false });
  // The prune has found volumes by the stack's label. This second pass finds the stack's copies that lack it.
  const rest = leftoversOf(view, stack, Volumes, removedNames, (copy) => keptForAdmin(call, copy)).filter(
    ({ copy }) => !spares?.({ name: copy.Name, labels: copy.Labels }),
  );
  const reports = await Promise.all(
    pruned.map(async ({ node, removed, errors }): Promise<NodeVolumesReport> => {
      // A set-aside copy that stays does not keep the next deploy from starting empty, so it is only a warning.
      const onNode = rest
        .filter(({ copy }) => copy.Node.ID === node.id)
        .map(({ copy, warning }) => ({
          copy,
          warning: (isSetAside(copy) && keptForAdmin(call, copy)) || warning,
        }));
      const { Removed, Errors } = await removeCopies(
        call,
        onNode.flatMap(({ copy, warning }) => (warning ? [] : copy)),
        Volumes,
      );
      const Warnings = onNode.flatMap(({ warning }) => warning ?? []);
      return {
        NodeID: node.id,
        Hostname: node.description?.hostname || node.id,
        VolumesDeleted: [...removed, ...Removed.flatMap(({ Name, Presence }) => (Presence === "present" ? Name : []))],
        Errors: [...errors, ...Errors],
        ...(Warnings.length > 0 && { Warnings }),
      };
    }),
  );
  return jsonText(toJson(reports));
}

/** Refuses to prune volumes that a service needs. */
async function refuseVolumesInUse(call: LeaderCall, spares: Spares | undefined): Promise<void> {
  // An engine protects only the volumes of containers, and a service that waits or is scaled to 0 has none.
  const { view } = call.control;
  const users = volumeUsers(view);
  // `home` is the node that has the volume's current data, and `move` a transfer to another node.
  const needed = [...view.table("volume").all()].filter(({ id, home, move }) => move || (home && users.has(id)));
  const query = { names: needed.map(({ id }) => id), nodeIds: [...new Set(needed.map(({ home }) => home))] };
  const copies = (await requireNodeVolumes(call).list(query)).flatMap(({ copies = [] }) => copies);
  const own = copies.flatMap((copy) => (copy.labels[stackLabel] === call.id && !spares?.(copy) ? copy.name : []));
  acceptFindings(validateDataRemoval(view, call.id, own));
}
