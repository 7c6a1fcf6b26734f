// Finds the volumes that must move to another node together, and the slots that use them.
//
// For example, `app` mounts the volumes A and B, and `worker` mounts B and C. All three are on h1:
//
// 1. A user moves A. The task of `app` needs A and B on one node, so B joins the group.
// 2. The task of `worker` needs B and C, so C joins too.
// 3. `groupToMove` returns A, B and C, and the slots of both services.
//
// Volumes are also tied by a placement group, and directories by a mount of their parent or child. A drain moves all
// members of a pool with a standby together, because one promotion then moves them all.

import { append } from "../../../base/index.ts";
import { NodeState, type Service, type Task } from "../../../gen/skep/v1/objects.ts";
import { NodeAvailability, type ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import type { Volume } from "../../../gen/skep/v1/volume.ts";
import {
  hasLocalMounts,
  isBindDirectory,
  isCopyLost,
  isGlobal,
  isOnNode,
  isTerminal,
  isWanted,
  stateOf,
} from "../../../model/index.ts";
import {
  dataUserForSpec,
  derived,
  groupServicesOf,
  groupVolumesOf,
  homedVolumesOf,
  homesInTree,
  isGrouped,
  nestedHomesOf,
  onlyReadsChildrenOf,
  possibleUsersOf,
  slotsWithData,
  specOf,
  standbyOf,
  taskSpecOf,
  type View,
  volumesToMove,
} from "../../../store/index.ts";

/** One slot that names local data. A global service counts as one user. */
export interface VolumeConsumer {
  readonly service: Service;
  readonly spec: ServiceSpec;
  readonly slot: number;
  /** The ids of the data that binds it to a node, with the data that an older task of the slot still has. */
  readonly ids: ReadonlySet<string>;
  /** The directories among `ids` that the slot does not mount itself: it only reads paths inside them. */
  readonly readParents?: readonly string[];
  /** Undefined: the slot needs no node now, as in a finished job. */
  readonly task: Task | undefined;
}

export interface Group {
  /** The node that has the volumes' data. */
  readonly home: string;
  /** The volume that was asked for comes first. */
  readonly volumes: readonly Volume[];
  readonly users: readonly VolumeConsumer[];
}

/**
 * The volume, and all data on its home that is tied to it through a chain of slots. That includes the slots that mount a
 * parent or a child of its directories, which would be left without the files.
 */
export function groupToMove(view: View, first: Volume): Group {
  const group = sharedGroupOf(view, first);
  return { ...group, volumes: [first, ...group.volumes.filter(({ id }) => id !== first.id)] };
}

/** The volumes that have the same group as this one, including itself. */
export function movesWith(view: View, first: Volume): readonly Volume[] {
  const group = sharedGroupOf(view, first);
  return knownGroups(view).byVolume.has(first) ? group.volumes : [first];
}

/** The groups found so far, by each volume that has the same group. Callers ask for every volume of a node. */
const knownGroups = derived((view) => ({ view, byVolume: new Map<Volume, Group>() }));

function sharedGroupOf(asked: View, first: Volume): Group {
  const { view, byVolume } = knownGroups(asked);
  const known = byVolume.get(first);
  if (known) return known;
  const group = findGroup(view, first);
  // The group is cached for all members only if each would find the same one. That fails with a slot that only reads
  // inside a directory, or with a directory without files: they follow the others, but do not pull them along.
  const isMutual =
    view.table("volume").get(first.id) === first &&
    group.users.every(({ readParents = [] }) => readParents.length === 0) &&
    group.volumes.every((row) => !isBindDirectory(row.id) || homesInTree(view, row.id).includes(row));
  if (isMutual) for (const row of group.volumes) byVolume.set(row, group);
  return group;
}

function findGroup(view: View, first: Volume): Group {
  // Adds the directories with homes above and below the slot's bind mounts, since the slot needs their files too.
  const withNested = (consumer: VolumeConsumer): VolumeConsumer => {
    const { service, spec, slot, task, ids } = consumer;
    const user = dataUserForSpec(view, { serviceId: service.id, slot }, spec);
    const nodeId = task?.nodeId || homedVolumesOf(view, user)[0]?.home || first.home;
    const nested = nodeId === first.home ? nestedHomesOf(view, user) : [];
    const readParents = nested.flatMap((row) => (!ids.has(row.id) && onlyReadsChildrenOf(user, row) ? row.id : []));
    if (nested.every(({ id }) => ids.has(id))) return consumer;
    return { ...consumer, ids: new Set([...ids, ...nested.map(({ id }) => id)]), readParents };
  };
  const known = new Set<string>();
  const knownGroups = new Set<unknown>();
  /** The members of a group mostly have the same set of ids, so each set is listed and followed once. */
  const usersOfSet = new Map<ReadonlySet<string>, VolumeConsumer[]>();
  const setsById = new Map<string, ReadonlySet<string>[]>();
  // Indexes the slots of a service by the data that they use.
  const learn = ({ service }: { readonly service: Service }): void => {
    if (known.has(service.id)) return;
    known.add(service.id);
    for (const user of consumersOf(view, service).map(withNested)) {
      if (!usersOfSet.has(user.ids)) for (const id of user.ids) append(setsById, id, user.ids);
      append(usersOfSet, user.ids, user);
    }
  };
  const volumes = new Map([[first.id, first]]);
  const followed = new Set<ReadonlySet<string>>();
  const isDrained = view.table("node").get(first.home)?.spec?.availability === NodeAvailability.DRAIN;
  // The loop also visits the volumes that it adds, so it ends when the group is complete.
  for (const id of volumes.keys()) {
    for (const row of isBindDirectory(id) ? homesInTree(view, id) : [])
      if (row.home === first.home) volumes.set(row.id, row);
    for (const row of isDrained ? poolMatesOf(view, volumes.get(id)) : []) volumes.set(row.id, row);
    for (const service of possibleUsersOf(view, id)) {
      const members = groupServicesOf(view, service.id);
      if (!knownGroups.has(members)) members.forEach(learn);
      knownGroups.add(members);
    }
    for (const ids of setsById.get(id) ?? []) {
      if (followed.has(ids)) continue;
      followed.add(ids);
      const user = usersOfSet.get(ids)?.find(({ slot }) => slot > 0);
      for (const volume of user ? tiedVolumesOf(view, user, first) : []) volumes.set(volume.id, volume);
    }
  }
  const users = [...followed].flatMap((ids) => usersOfSet.get(ids) ?? []);
  return { home: first.home, volumes: [...volumes.values()], users };
}

function poolMatesOf(view: View, row: Volume | undefined): readonly Volume[] {
  const standby = row && standbyOf(view, row);
  const rows = standby?.nodeId ? standby.volumes.flatMap((id) => view.table("volume").get(id) ?? []) : [];
  return rows.filter(({ home }) => home === row?.home);
}

/**
 * The volumes that must move with this slot. A directory in which the slot only reads is included only if a user has
 * asked to move directories, if the data is lost, or if it is already part of the same move.
 */
function tiedVolumesOf(view: View, { ids, readParents }: VolumeConsumer, first: Volume): readonly Volume[] {
  const home = view.table("node").get(first.home);
  const isLost = home === undefined || home.status?.state === NodeState.DOWN || isCopyLost(first);
  const takesAll = isLost || isBindDirectory(first.id) || home.spec?.movesDirectories;
  const isTied = ({ id, move }: Volume) =>
    takesAll || !readParents?.includes(id) || (move && move.id === first.move?.id);
  return [...ids]
    .flatMap((id) => view.table("volume").get(id) ?? [])
    .filter((row) => row.home === first.home && isTied(row));
}

/** Whether a drain or a constraint calls for a move of the volume's group. */
export function mustLeave(view: View, volume: Volume): boolean {
  const group = sharedGroupOf(view, volume);
  const known = knownLeaving(view);
  return known.byGroup.getOrInsertComputed(group, () =>
    group.users.some(
      ({ service, spec, slot }) => volumesToMove(known.view, spec, { serviceId: service.id, slot }).length > 0,
    ),
  );
}

const knownLeaving = derived((view) => ({ view, byGroup: new WeakMap<Group, boolean>() }));

/** Whether the task runs or is on its way. */
export function isLive(task: Task): boolean {
  return isWanted(task) && !isTerminal(stateOf(task));
}

function consumersOf(view: View, service: Service): readonly VolumeConsumer[] {
  const spec = specOf(view, service);
  if (!hasLocalMounts(spec) && !isGrouped(view, spec)) return [];
  const slots = new Map<number, Task[]>(
    (isGlobal(spec) ? [0] : slotsWithData(view, service)).map((slot) => [slot, []]),
  );
  for (const task of view.table("task").by("service", service.id)) {
    if (isLive(task) || isOnNode(task)) append(slots, task.slot, task);
  }
  return [...slots].map(([slot, tasks]) => {
    const specs = new Set([spec, ...tasks.filter(isOnNode).map((task) => taskSpecOf(view, task))]);
    const users = [...specs].map((taskSpec) => dataUserForSpec(view, { serviceId: service.id, slot }, spec, taskSpec));
    const data = users.flatMap<{ readonly id: string }>((user) =>
      slot === 0 ? user.data : homedVolumesOf(view, user),
    );
    // A member of a group moves with the data of the others, unless its own data keeps it on another node.
    const homes = users.flatMap((user) => homedVolumesOf(view, user)).map(({ home }) => home);
    const shared = idsOn(groupVolumesOf(view, { serviceId: service.id, slot }), homes);
    const ids = data.every(({ id }) => shared.has(id)) ? shared : new Set([...data.map(({ id }) => id), ...shared]);
    return { service, spec, slot, ids, task: tasks.find(isLive) };
  });
}

const idsByHomes = new WeakMap<readonly Volume[], Map<string, ReadonlySet<string>>>();

/** The ids of the rows on these homes, or of all if there is none. The same rows and homes give the same set. */
function idsOn(rows: readonly Volume[], homes: readonly string[]): ReadonlySet<string> {
  const find = () => new Set(rows.flatMap(({ id, home }) => (homes.length === 0 || homes.includes(home) ? id : [])));
  return idsByHomes.getOrInsertComputed(rows, () => new Map()).getOrInsertComputed([...new Set(homes)].join(), find);
}
