// Keeps a Compose project's record small enough for one transaction, so that its services can always be removed. Pure.
//
// - An external volume is never dropped, because a removal could then delete it. volumes.ts bounds them.
// - A removal is never refused. It drops the oldest removed services, and then the oldest hostnames, and names them.

import { type Log, listSome } from "../../../base/index.ts";
import { Project } from "../../../gen/skep/v1/projects.ts";

/**
 * Three quarters of a transaction. The rest is for the other rows of a removal.
 * @limit Stacks: size of a project's record; beyond it, a removal drops the oldest removed services and hostnames, and the leader logs them
 */
export const recordBytesMax = 768 * 1024;
/** @limit Stacks: removed services that a project's record holds; the leader logs those that it drops */
const removedServicesMax = 1_000;
/** Entries that one line of the log names. */
const loggedMax = 200;

/** What a removal had no space to remember, such as `hostname shop_db.1=3545369b0be7`. */
export type Forgotten = readonly string[];

/** Cuts the record that a removal wants to store. If even its bare form is too large, `stored` stays as it is. */
export function fitted(stored: Project, wanted: Project): { readonly project: Project; readonly forgotten: Forgotten } {
  const { removedServices, hostnames } = wanted;
  if (removedServices.length <= removedServicesMax && recordBytesOf(wanted) <= recordBytesMax)
    return { project: wanted, forgotten: [] };
  const bare = { ...wanted, removedServices: [], hostnames: [] };
  if (recordBytesOf(bare) > recordBytesMax) return { project: stored, forgotten: missingIn(stored, wanted) };
  const emptyBytes = recordBytesOf(Project.fromPartial({}));
  const bytesOf = (part: Partial<Project>) => recordBytesOf({ ...Project.fromPartial({}), ...part }) - emptyBytes;
  let room = recordBytesMax - recordBytesOf(bare);
  // Takes entries from the end of the list for as long as they fit. Both calls draw on the same `room`.
  const newest = <T>(list: readonly T[], sizeOf: (each: T) => number): readonly T[] =>
    list.slice(list.findLastIndex((each) => (room -= sizeOf(each)) < 0) + 1);
  // A program may find its data only under its hostname, so these get the space first.
  const project = {
    ...wanted,
    hostnames: newest(hostnames, (each) => bytesOf({ hostnames: [each] })),
    removedServices: newest(removedServices.slice(-removedServicesMax), (each) => bytesOf({ removedServices: [each] })),
  };
  return { project, forgotten: missingIn(project, wanted) };
}

/** Call it once the removal of `service` is stored. */
export function logForgotten(log: Log | undefined, service: string, forgotten: Forgotten): void {
  if (forgotten.length === 0) return;
  // @log A service in `forgotten` can get another build, address and hostname when it returns, and its directories are
  // no longer checked for data.
  log?.warn("no room to remember a removal", { service, forgotten: listSome(forgotten, loggedMax) });
}

export const recordBytesOf = (project: Project): number => Project.encode(project).finish().length;

function missingIn(kept: Project, wanted: Project): Forgotten {
  const keptEntries = new Set(entriesOf(kept));
  return entriesOf(wanted).filter((each) => !keptEntries.has(each));
}

function entriesOf({ externalVolumes, hostnames, removedServices }: Project): Forgotten {
  return [
    ...externalVolumes.map((name) => `external volume ${name}`),
    ...hostnames.map(({ replica, hostname }) => `hostname ${replica}=${hostname}`),
    ...removedServices.map(({ name }) => `service ${name}`),
  ];
}
