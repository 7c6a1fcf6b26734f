// Refuses to restore a bind-mounted directory that has since been converted to a volume, or that contains a directory
// which another service writes. Pure.

import { SwarmError, shellQuote } from "../../../base/index.ts";
import { isBindDirectory, isCopyLost, isWithin, localDataOf, stackOf } from "../../../model/index.ts";
import { derived, specOf, type View } from "../../../store/index.ts";
import { nodesWriting, volumeUsers } from "../../control/index.ts";

/** A search for lost volumes asks for each directory. */
const knownUsers = derived((view) => volumeUsers(view));

/** Refuses a directory that has become a volume. `saved`: the data whose backup is wanted; absent for an archive. */
export function requireUnconverted(view: View, directory: string, saved?: string): void {
  const volume = view.table("volume").get(directory)?.convertedTo;
  if (volume === undefined) return;
  const command =
    saved === undefined
      ? `skep volume restore ${volume}`
      : `skep backup restore ${shellQuote(saved)}${saved === volume ? "" : ` --into ${volume}`}`;
  const text = `the directory ${directory} was converted to the volume ${volume}, so no service would get the files: '${command}' restores the volume`;
  throw new SwarmError("FailedPrecondition", text);
}

/**
 * Refuses a directory around another service's directory. A restore replaces both, and stops only the outer one's
 * tasks.
 */
export function requireNoInnerWriter(view: View, directory: string, nodeId: string): void {
  if (!isBindDirectory(directory)) return;
  const users = knownUsers(view);
  const owners = (users.get(directory) ?? []).map(({ service }) => service);
  const stacks = new Set(owners.map((service) => stackOf(specOf(view, service))));
  const inner = [...users].filter(([path]) => isWithin(path, directory) && !isWithin(directory, path));
  for (const [path, innerUsers] of inner) {
    // A directory without a home is where the outer directory is.
    const row = view.table("volume").get(path) ?? view.table("volume").get(directory);
    const isHere = row === undefined || (row.home === nodeId && !isCopyLost(row));
    for (const { service } of innerUsers.filter((each) => !owners.includes(each.service))) {
      const spec = specOf(view, service);
      const refusal = (remedy: string) =>
        new SwarmError(
          "FailedPrecondition",
          `a restore of ${directory} would also replace ${path}, which ${service.name} writes: ${remedy}, or restore a copy with --as`,
        );
      const writes = localDataOf(spec, service.id, row?.slot || 1).some(
        ({ id, isWritten }) => id === path && isWritten,
      );
      // Another stack's data is refused even while no task runs. The same stack's is refused only while a task writes
      // it.
      if (writes && isHere && !stacks.has(stackOf(spec))) throw refusal("move that directory out and change its mount");
      if (nodesWriting(view, service.id, path).includes(nodeId))
        throw refusal("scale that service to 0 to restore both");
    }
  }
}
