// Records which node has a task's volumes, their *home*, in the transaction that assigns the task to a node.
//
// For example, `cache` has one replica, a new volume and the label `skep.data=prefer`:
//
// 1. Its first task is placed on h1. `rowForFirstStart` creates the volume's row, with h1 as the home.
// 2. h1 goes down, and the next task is placed on h2. `rowForLaterStart` warns that it lacks its data, and notes it as
//    the row's `successor`. The home is still h1, which may return in time.
// 3. The task starts, and `recordStart` makes h2 the home.

import { listSome, type WallTime } from "../../base/index.ts";
import type { Node, Task } from "../../gen/skep/v1/objects.ts";
import type { Volume } from "../../gen/skep/v1/volume.ts";
import {
  copyTransitions,
  dataName,
  dataPolicyOf,
  deepEqual,
  firstRowOf,
  hasChosenPrefer,
  hasLocalMounts,
  isBindDirectory,
  isCopyLost,
  isDataSource,
  isGlobal,
  isJob,
  isOnNode,
  isTerminal,
  isWanted,
  type LocalData,
  lossText,
  nodeName,
  optionalCopy,
  stateOf,
} from "../../model/index.ts";
import {
  type DataUser,
  dataUserOf,
  isBoundToHome,
  nameKey,
  nodeNameById,
  restoredHostnameOf,
  slotKey,
  specOf,
  syncsOneFile,
  type Transaction,
  type View,
} from "../../store/index.ts";
import { type DecisionInputs } from "./decision.ts";
import { adoptsDirectory } from "./directories.ts";
import { lastPlacedTask, successorNode } from "./history.ts";
import { rowsSplitBy, withSplitCopies } from "./split.ts";
import { homesText, listedNodesMax } from "./waits.ts";

/** A task starts without its data, or may do so. */
export interface DataWarning {
  readonly volume: string;
  readonly message: string;
}

export function recordHomes(
  tx: Transaction,
  task: Task,
  node: Node,
  inputs: DecisionInputs,
  now: WallTime,
): readonly DataWarning[] {
  const user = dataUserOf(tx, task);
  if (isGlobal(user.spec)) return [];
  return user.data.flatMap((data) => {
    const row = tx.table("volume").get(data.id);
    const start = { view: tx, user, data, node, task };
    const next = row === undefined ? rowForFirstStart(start, inputs) : rowForLaterStart(start, row, inputs);
    return next === undefined ? [] : putRow(tx, next, now);
  });
}

/** The directories that have content on the task's node. If that node did not respond, the slot's last task tells. */
export function filledDirectoriesOn(
  view: View,
  task: Task,
  nodeId: string,
  { directories }: DecisionInputs,
): readonly string[] {
  const earlier = directories.size > 0 ? lastPlacedTask(view, task)?.filledFolders : undefined;
  return [...directories]
    .filter(([path]) => dataUserOf(view, task).data.some(({ directory }) => directory === path))
    .filter(([path, answers]) =>
      answers.has(nodeId) ? answers.get(nodeId)?.isEmpty === false : earlier?.includes(path),
    )
    .map(([path]) => path);
}

/** The task's identity on this node. Restored data may need another hostname, which needs a new container. */
export function identityOn(view: View, task: Task, nodeId: string): Task["identity"] {
  const { identity } = task;
  const hostname = identity?.hostname && restoredHostnameOf(view, task, nodeId);
  return hostname && hostname !== identity.hostname ? { hostname, containerId: "", nodeId: "" } : identity;
}

export interface RowUpdate {
  readonly row: Volume;
  readonly warning?: string | undefined;
}

/** Writes the row if it differs. */
export function putRow(tx: Transaction, { row, warning: message }: RowUpdate, at: WallTime): readonly DataWarning[] {
  const next = message === undefined ? row : { ...row, warning: { message, at } };
  if (!deepEqual(next, tx.table("volume").get(row.id))) tx.put("volume", next);
  return message === undefined ? [] : [{ volume: row.id, message }];
}

/** The row of data that has just got its first home. `silent`: the nodes that could not be asked for a copy. */
export function newVolumeRow(
  view: View,
  user: DataUser,
  { id, home, silent }: { readonly id: string; readonly home: Node; readonly silent: readonly string[] },
): Volume {
  const { serviceName, slot } = user.owner ?? user;
  const row = firstRowOf(view.table("node"), home.id, { id, service: serviceName, slot });
  return copyTransitions.copyExamined(row, view.table("node"), { of: "nodes", silent });
}

export function withChosenHome(view: View, row: Volume, home: Node): Volume {
  return copyTransitions.homeChanged(row, view.table("node"), { by: "choice", to: home.id });
}

/** The row with a copy on each of these nodes. A copy that it lists already keeps its state. */
export function withStale(view: View, row: Volume, nodeIds: readonly string[]): Volume {
  return copyTransitions.copyFound(row, view.table("node"), nodeIds, { state: "superseded" });
}

export function unansweredText(view: View, silent: readonly string[]): string {
  const names = silent.slice(0, listedNodesMax).map((id) => nodeNameById(view, id));
  return `${listSome(names, listedNodesMax, silent.length)} did not respond`;
}

/** A task starts on a node. */
interface Start {
  readonly view: View;
  readonly user: DataUser;
  readonly data: LocalData;
  readonly node: Node;
  readonly task: Task;
}

/** The row for new data. A directory gets a home if the node has said that it lacks it, as Skep then creates it. */
function rowForFirstStart({ view, user, data, node }: Start, inputs: DecisionInputs): RowUpdate | undefined {
  const location = inputs.locations.get(data.id);
  // Data gets a home if only this replica writes it, or if the service keeps its replicas together (`isOnlyCopy`). Data
  // on a shared file system gets none.
  if (!data.isOnlyCopy || location === undefined || location.isShared) return undefined;
  const { copyNodeIds, silent } = location;
  const isDirectory = isBindDirectory(data.id);
  // Only directories have homes. The task still stays with its file, as with a file that the node has.
  if (isDirectory && syncsOneFile(view, user.spec, data.id)) return undefined;
  // An existing directory may belong to the host, so it gets a home only if it is *adopted* as this task's data.
  const isAdopted = isDirectory && adoptsDirectory(view, user, node, inputs.directories.get(data.id));
  if (isDirectory && !isAdopted && (copyNodeIds.includes(node.id) || silent.includes(node.id))) return undefined;
  const unasked = silent.filter((id) => id !== node.id);
  // `optionalCopy` lets the task start although the home does not have the data yet.
  const homed = { ...newVolumeRow(view, user, { id: data.id, home: node, silent: unasked }), copy: optionalCopy };
  const row = withSplitCopies(view, withStale(view, homed, copyNodeIds));
  if (isAdopted) return { row };
  const begins = `${taskName(user)} was placed on ${nodeName(node)} with a new ${dataName(data.id)}`;
  const [otherId] = copyNodeIds;
  if (isDirectory && otherId !== undefined)
    return { row, warning: `${begins}, but ${nodeNameById(view, otherId)} already has that directory` };
  return { row, warning: unasked.length > 0 ? `${begins}, while ${unansweredText(view, unasked)}` : undefined };
}

function rowForLaterStart(start: Start, row: Volume, { blocker }: DecisionInputs): RowUpdate {
  const { view, user, data, node, task } = start;
  // A further replica of a scaled-up service is not tied to the home, so its node is listed as having a copy.
  if (!isBoundToHome(view, user, data, row)) {
    // The replica may write before the leader learns of its start, and may never be seen running.
    const isCache = hasChosenPrefer(user.spec, view.cluster) || !isDataSource(data.id);
    // The writes to a cache do not matter, so its copy is listed as merely outdated.
    const state = isCache ? "superseded" : "replica";
    return { row: copyTransitions.copyFound(row, view.table("node"), [node.id], { state }) };
  }
  // A user has forgotten the data, so it starts empty on this node.
  if (row.home === "") return { row: { ...withChosenHome(view, withOwner(start, row), node), copy: optionalCopy } };
  if (row.home === node.id) {
    const kept = withChosenHome(view, withOwner(start, row), node);
    if (!isCopyLost(row)) return { row: kept };
    const loss = `${dataName(row.id)} ${lossText(row, nodeName(node))}`;
    return { row: { ...kept, copy: optionalCopy }, warning: `${taskName(user)} started without its data: ${loss}` };
  }
  // The task was placed away from its home. `blocker` says why.
  const why = blocker?.text ?? homesText(view, [row]);
  const warning = `${taskName(user)} was placed on ${nodeName(node)} without its data: ${why}`;
  const isLost = blocker?.cause === "down" || blocker?.cause === "drained" || blocker?.cause === "removed";
  const succeeds = successorNode(view, row) === undefined && takesOverHome(start, row, isLost);
  return { row: { ...withStale(view, row, [node.id]), successor: succeeds ? task.id : row.successor }, warning };
}

/** Moves the homes of a task that was placed away from them and has started. Until then the old home may return. */
export function recordStart(tx: Transaction, taskId: string): void {
  const task = tx.table("task").get(taskId);
  if (task === undefined) return;
  const node = tx.table("node").get(task.nodeId);
  const user = dataUserOf(tx, task);
  for (const data of user.data) {
    const row = tx.table("volume").get(data.id);
    if (node === undefined || row?.successor !== task.id) continue;
    const start = { view: tx, user, data, node, task };
    const next = isSuperseded(start, row)
      ? row
      : copyTransitions.homeChanged(withOwner(start, row), tx.table("node"), { by: "failover", to: node.id });
    tx.put("volume", { ...next, successor: "" });
  }
  if (isWanted(task)) for (const row of rowsSplitBy(tx, task)) tx.put("volume", row);
}

/** The home returned and kept the slot's task, and its replacement started before it got the stop request. */
function isSuperseded({ view, task }: Start, { home }: Volume): boolean {
  const slot = view.table("task").by("slot", slotKey(task.serviceId, task.slot, ""));
  return !isWanted(task) && [...slot].some((other) => other.nodeId === home && isWanted(other) && isOnNode(other));
}

/**
 * The row's `service` and `slot` are the data's *owner*. A writer becomes the owner once the former owner is gone. A
 * job that fills a volume yields to a service.
 */
function withOwner({ view, user, data }: Start, row: Volume): Volume {
  const owner = ownerSpec(view, row);
  const isOwner = row.service === user.serviceName;
  // The service's replicas share this data on one node, so the row keeps the slot that it has.
  if (isOwner && data.isOnlyCopy && !data.isOwn) return row;
  // Right after a scale-down, a surplus slot may still get a node. The slot that has the data must be the one that stays.
  if (isOwner && hasTaskAtHome(view, user, row)) return row;
  const succeeds = data.isOnlyCopy && !isJob(user.spec) && (owner === undefined || isJob(owner));
  return isOwner || succeeds ? { ...row, service: user.serviceName, slot: user.slot } : row;
}

/** Whether the row's slot has a wanted task on the home. */
function hasTaskAtHome(view: View, { serviceId }: DataUser, { slot, home }: Volume): boolean {
  const tasks = [...view.table("task").by("slot", slotKey(serviceId, slot, ""))];
  return tasks.some((task) => task.nodeId === home && isWanted(task) && isOnNode(task));
}

/** Whether the home moves. A second service never takes the home from a service that can stay there, or that must. */
function takesOverHome({ view, user, data }: Start, row: Volume, isLost: boolean): boolean {
  if (!data.isWritten || hasStrictWriter(view, user, row)) return false;
  if (row.service === user.serviceName) return true;
  const owner = ownerSpec(view, row);
  if (owner === undefined) return !isJob(user.spec);
  return isLost && !isJob(user.spec) && dataPolicyOf(owner, view.cluster) === "prefer";
}

/**
 * Whether another service writes this data, and lacks the policy `prefer`. Its task counts if it is on the home or
 * still waits for a node, because it would start on the new home without its data.
 */
function hasStrictWriter(view: View, { serviceId }: DataUser, row: Volume): boolean {
  const isWriter = (task: Task): boolean => {
    if (!isWanted(task) || isTerminal(stateOf(task)) || (task.nodeId !== "" && task.nodeId !== row.home)) return false;
    return dataUserOf(view, task).data.some(({ id, isOnlyCopy }) => id === row.id && isOnlyCopy);
  };
  return [...view.table("service").all()].some((service) => {
    const spec = specOf(view, service);
    if (service.id === serviceId || !hasLocalMounts(spec) || dataPolicyOf(spec, view.cluster) === "prefer")
      return false;
    return [...view.table("task").by("service", service.id)].some(isWriter);
  });
}

function ownerSpec(view: View, row: Volume): DataUser["spec"] | undefined {
  const [service] = view.table("service").by("name", nameKey(row.service));
  return service && specOf(view, service);
}

function taskName({ serviceName, slot }: DataUser): string {
  return slot > 0 ? `${serviceName}.${slot}` : serviceName;
}
