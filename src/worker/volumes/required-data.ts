// Refuses a task whose data is not on this node. The engine would create an empty volume or directory in its place.

import { SwarmError } from "../../base/index.ts";
import type { Engine } from "../../engine/index.ts";
import type { TaskAssignment } from "../../gen/skep/v1/dispatcher.ts";
import { dataName, isBindDirectory } from "../../model/index.ts";
import { type HostFiles, resolveLinks } from "./copies.ts";
import type { VolumeMarks } from "./marks.ts";

export interface RequiredDataModules {
  readonly engine: Pick<Engine, "describeVolumes">;
  readonly files?: HostFiles | undefined;
  readonly marks?: VolumeMarks | undefined;
}

/** @throws SwarmError FailedPrecondition */
export async function requireData(
  task: TaskAssignment,
  modules: RequiredDataModules,
  signal: AbortSignal,
): Promise<void> {
  // A *mark* is the ID that tells a volume from a later one with the same name. It is empty if the leader knows none.
  for (const [id, mark] of Object.entries(task.data?.required ?? {})) {
    const fault = isBindDirectory(id)
      ? await directoryFault(id, modules)
      : await volumeFault(id, mark, modules, signal);
    if (fault !== undefined) throw new SwarmError("FailedPrecondition", `${dataName(id)} ${fault}`);
  }
}

const gone = "is missing on this node, and the task must not start without it";

/** The error for a missing directory. A node that cannot see the directory leaves it to the engine. */
async function directoryFault(path: string, { files }: RequiredDataModules): Promise<string | undefined> {
  const exists = files && (await resolveLinks(path, files).then(Boolean, () => true));
  return exists === false ? gone : undefined;
}

async function volumeFault(
  name: string,
  mark: string,
  { engine, marks }: RequiredDataModules,
  signal: AbortSignal,
): Promise<string | undefined> {
  // A user may have removed the volume through Skep since the leader last asked.
  if (marks === undefined || (mark !== "" && (await marks.isRemoved(mark)))) return undefined;
  const [volume] = await engine.describeVolumes(signal, name);
  if (volume === undefined) return gone;
  const found = mark === "" ? undefined : await marks.read(volume);
  return found === undefined || found === mark
    ? undefined
    : "was replaced on this node by a different volume with the same name";
}
