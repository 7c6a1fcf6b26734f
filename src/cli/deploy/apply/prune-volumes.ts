// Deletes the volumes of a stack whose services are gone.
import { groupBy, keptPathLabel } from "../../../base/index.js";
import {
  type NodeVolumesReport,
  type StackVolumesRequest,
  type SwarmVolume,
  type SwarmVolumeList,
  type VolumeRemoval,
} from "../../../docker/index.js";
import { anonymousCopyLabels, isBindFolder, namesVolume, stackIn } from "../../../model/index.js";
import { type Client, segment } from "../../client.js";
import { CliError, hasCode } from "../../errors.js";
import { stackPath } from "../../releases/path.js";

/**
 * `only`: the named volumes that the Compose file declares as the stack's own. Undefined: all that have the stack's
 * label, which a volume keeps for life. The stack's anonymous volumes are deleted in both cases.
 */
export async function pruneVolumes(
  stack: string,
  only: readonly string[] | undefined,
  client: Client,
): Promise<NodeVolumesReport[]> {
  if (only === undefined) return pruneAll(stack, client);
  return client
    .post<NodeVolumesReport[]>(stackPath(stack, "volumes/remove"), {
      body: { Names: only } satisfies StackVolumesRequest,
    })
    .catch((error: unknown) =>
      hasCode(error, "unknown-route") ? pruneFromList(stack, only, client) : Promise.reject(error),
    );
}

const pruneAll = (stack: string, client: Client) => client.post<NodeVolumesReport[]>(stackPath(stack, "volumes/prune"));

/** For a leader that can only delete all volumes of a stack. @compat 0.7 */
async function pruneFromList(stack: string, only: readonly string[], client: Client): Promise<NodeVolumesReport[]> {
  const { Volumes, Warnings } = await client.get<SwarmVolumeList>("/skep/v1/volumes");
  const made = Volumes.filter((volume) => isMadeFor(stack, volume));
  const own = made.filter((volume) => isAnonymous(volume) || only.some((name) => namesVolume(name, volume.Name)));
  if (own.length === made.length && Warnings.length === 0) return pruneAll(stack, client);
  const used = own.find(({ Services }) => Services.length > 0);
  if (used)
    throw new CliError(
      `cannot remove the volumes of stack ${stack}: ${used.Name} is in use by service ${used.Services[0]}: remove that service first`,
    );
  const reports = await removeByName(own, client);
  if (Warnings.length === 0) return reports;
  return [...reports, { NodeID: "", Hostname: "some nodes", VolumesDeleted: [], Errors: Warnings }];
}

/** A restored volume has no label. */
function isMadeFor(stack: string, { Name, Copies }: SwarmVolume): boolean {
  const owners = Copies.flatMap(({ Labels }) => stackIn(Labels) ?? Labels[anonymousCopyLabels.stack] ?? []);
  return !isBindFolder(Name) && (owners.length > 0 ? owners.includes(stack) : Name.startsWith(`${stack}_`));
}

function isAnonymous({ RetainedAt, Copies }: SwarmVolume): boolean {
  return Boolean(RetainedAt) || Copies.some(({ Labels }) => Labels[keptPathLabel] ?? Labels[anonymousCopyLabels.stack]);
}

async function removeByName(volumes: readonly SwarmVolume[], client: Client): Promise<NodeVolumesReport[]> {
  const reports: NodeVolumesReport[] = [];
  const copies = volumes.flatMap(({ Copies }) => Copies);
  for (const [name, [first]] of groupBy(copies, ({ Name }) => Name)) {
    const { Removed, Errors } = await client
      .delete<VolumeRemoval>(`/skep/v1/volumes/${segment(name)}`, { query: { force: true } })
      .catch((error: unknown) =>
        error instanceof CliError ? { Removed: [], Errors: [error.message] } : Promise.reject(error),
      );
    for (const { Node, Name, Presence } of Removed)
      if (Presence === "present")
        reports.push({ NodeID: Node.ID, Hostname: Node.Hostname, VolumesDeleted: [Name], Errors: [] });
    if (first && Errors.length > 0)
      reports.push({ NodeID: first.Node.ID, Hostname: first.Node.Hostname, VolumesDeleted: [], Errors });
  }
  return reports;
}
