// Refuses a task whose directory is a link to the data of the same service in another stack. A deploy refuses that too,
// but a link can change at any time.

import { SwarmError } from "../../base/index.ts";
import type { TaskAssignment } from "../../gen/skep/v1/dispatcher.ts";
import { dataWriters, isWithin, withParents } from "../../model/index.ts";
import { type HostFiles, resolveLinks } from "./copies.ts";

/** The service that names the directory without a link may start. @throws SwarmError FailedPrecondition */
export async function requireOwnDirectories({ data }: TaskAssignment, files: HostFiles | undefined): Promise<void> {
  const known = new Map<string, Promise<string>>();
  const realPathOf = (path: string): Promise<string> =>
    known.getOrInsertComputed(path, () => withoutLinks(path, files));
  // Each entry pairs a directory of this task with one that `service`, its counterpart in another stack, writes.
  for (const { own, other, service } of data?.rivalFolders ?? []) {
    const mine = await realPathOf(own);
    if (mine === own) continue;
    const theirs = await realPathOf(other);
    if (!isWithin(mine, theirs) && !isWithin(theirs, mine)) continue;
    const text = `the directory ${own} resolves to ${mine}, which ${service} writes: change the symlink, or set the label ${dataWriters.name}=many`;
    throw new SwarmError("FailedPrecondition", text);
  }
}

/** Gives the path without links. A node that cannot see its directories gives the path as it is. */
async function withoutLinks(path: string, files: HostFiles | undefined): Promise<string> {
  for (const directory of withParents(path)) {
    const facts = await resolveLinks(directory, files).catch(() => undefined);
    if (facts) return (facts.realPath ?? directory) + path.slice(directory.length);
  }
  return path;
}
