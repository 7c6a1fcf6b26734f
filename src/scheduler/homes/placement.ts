// Decides where a task with local mounts goes: to the home of its data, to a node that it prefers, or anywhere.
// Otherwise the task waits. Pure.

import { NodeState, type Task } from "../../gen/skep/v1/objects.js";
import { NodeAvailability } from "../../gen/skep/v1/specs.js";
import { MovePhase, type Volume } from "../../gen/skep/v1/volume.js";
import {
  dataName,
  hasChosenPrefer,
  hasFailed,
  isBindFolder,
  isCopyLost,
  isGlobal,
  isKeptMount,
  isResponsive,
  isStaged,
  keptMountsOf,
  type LocalData,
  placementConstraints,
  predecessorWait,
  type RequiredNode,
  replacedIdOf,
  requiredNodeOf,
  satisfiesAll,
  targetNodeOf,
  writtenDataOf,
} from "../../model/index.js";
import {
  type DataUser,
  dataUserOf,
  groupVolumesOf,
  isBoundToHome,
  nestedHomesOf,
  nodeNameById,
  ownerTaskOf,
  predecessorOf,
  switchingTreeOf,
  taskSpecOf,
  type View,
  volumesToMove,
} from "../../store/index.js";
import type { Filter, FilterName } from "../decide/filters.js";
import { isOnlyPaused, type NodeInfo } from "../decide/node-info.js";
import type { NodeSet } from "../decide/node-set.js";
import { type Group, mayExceedLimit } from "../decide/place.js";
import { comparator } from "../decide/scorers.js";
import { type FolderAnswers, type FolderNeed, folderNeedOf, writtenFolderOf } from "./folders.js";
import { hasBeenOn, lastPlacedTask, successorNode } from "./history.js";
import { rejoinedNodes } from "./rejoin.js";
import { treeNeedOf, treeNodeIds, treesOf } from "./trees.js";
import {
  type Blocker,
  blockerAt,
  blockerFor,
  checkingText,
  type DataWait,
  dataWait,
  homesText,
  lostCopy,
  rejoinedHome,
  removedHome,
} from "./waits.js";

export function decideDataPlacement(user: DataUser, context: PlacementContext): DataPlacement {
  const decision = new Decision(user, context);
  return { ...decision.choose(), watched: decision.watched, inputs: decision.inputs };
}

export interface PlacementContext {
  readonly view: View;
  readonly nodes: NodeSet;
  readonly group: Group;
  /** Absent: the task is only planned. */
  readonly task?: Task | undefined;
  /** The other members of its group, whose directories the node must have too. */
  readonly companions?: readonly DataUser[];
  readonly locations: DataLocations;
  readonly nowMs: number;
}

/** What the nodes said about data that has no home. */
export interface DataLocation {
  /** The volume is on a network file system, or belongs to another driver. */
  readonly isShared: boolean;
  /** The nodes that have it, the best first. */
  readonly holders: readonly string[];
  /** The nodes that did not answer. */
  readonly silent: readonly string[];
  /** False: the silent nodes are asked again, and tasks wait. */
  readonly isFinal: boolean;
}

/** What the nodes say. While they are being asked, the results are undefined or false. */
export interface DataLocations {
  of(data: LocalData): DataLocation | undefined;
  /** `id`: the data that needs the folder. */
  inFolder(path: string, id: string): FolderAnswers | undefined;
  /** Whether the home has just confirmed the row. */
  isCurrent(row: Volume): boolean;
}

export const nothingFound: DataLocations = {
  of: () => ({ isShared: false, holders: [], silent: [], isFinal: true }),
  inFolder: () => new Map(),
  isCurrent: () => true,
};

type Choice =
  | { readonly kind: "node"; readonly info: NodeInfo }
  | { readonly kind: "anywhere" }
  | { readonly kind: "wait"; readonly wait: DataWait };

export type DataPlacement = Choice & {
  /** The nodes, volumes and services whose change can change the decision. */
  readonly watched: readonly string[];
  readonly inputs: DecisionInputs;
};

/** Stands for all nodes in `watched`. */
export const anyNode = "*";

/** The facts that the write of a placement needs. */
export interface DecisionInputs {
  /** The rows that the decision read, as text. */
  signature: string;
  readonly locations: Map<string, DataLocation>;
  /** What the nodes said about the folders that the engine would create, by path. */
  readonly folders: Map<string, FolderAnswers>;
  /** Why the task may leave its home. */
  blocker?: Blocker;
  /** A paused node that takes the task all the same. */
  pausedHome?: string;
  /** A home that takes the task despite a drain or a constraint, because the data has yet to move. */
  keptHome?: string;
  /** For a member of a group: the owner's task, and the group's node at the time of the decision. */
  readonly group?: { readonly ownerTaskId: string | undefined; readonly nodeId: string | undefined };
}

/** Whether the homes are still those that the decision read. */
export function isDecisionCurrent(view: View, task: Task, { signature }: DecisionInputs): boolean {
  return signatureOf(view, dataUserOf(view, task)) === signature;
}

function signatureOf(view: View, user: DataUser): string {
  const rows = user.data.map((data) => {
    const row = view.table("volume").get(data.id);
    return row
      ? [
          row.home,
          row.home === "" && row.stale,
          row.successor,
          isSwitching(row),
          row.isUnverified,
          isCopyLost(row),
          isBoundToHome(view, user, data, row),
        ]
      : data.isOnlyCopy;
  });
  const trees = treesOf(view, user).map((tree) => [treeNodeIds(tree).toSorted(), tree.homes.some(isSwitching)]);
  const isLeaving = volumesToMove(view, user.spec, user).length > 0;
  return JSON.stringify([user.policy, isLeaving, rows, trees]);
}

function hasFailedToStart(task: Task | undefined): boolean {
  return task !== undefined && hasFailed(task) && !task.status?.container?.exitCode;
}

function isSwitching({ move }: Volume): boolean {
  return move?.phase === MovePhase.SWITCHING;
}

const hadContainer = ({ status }: Task): boolean => !!status?.container?.containerId;
const anywhere: Choice = { kind: "anywhere" };
const waiting = (...wait: Parameters<typeof dataWait>): Choice => ({ kind: "wait", wait: dataWait(...wait) });

class Decision {
  readonly watched: string[];
  readonly inputs: DecisionInputs;
  readonly #user: DataUser;
  readonly #context: PlacementContext;
  /** The slot's last task on a node. */
  readonly #last: Task | undefined;
  readonly #folderNeeds: FolderNeed[] = [];

  constructor(user: DataUser, context: PlacementContext) {
    this.#user = user;
    this.#context = context;
    this.#last = lastPlacedTask(context.view, {
      id: context.task?.id ?? "",
      serviceId: user.serviceId,
      slot: user.slot,
    });
    this.watched = [user.serviceId, ...user.data.map(({ id }) => id)];
    this.inputs = { signature: signatureOf(context.view, user), locations: new Map(), folders: new Map() };
  }

  choose(): Choice {
    const { view } = this.#context;
    const named = this.#user.data.map((data) => ({ data, row: view.table("volume").get(data.id) }));
    this.watched.push(...nestedHomesOf(view, this.#user).map(({ id }) => id));
    const moving = [...named.flatMap(({ row }) => row ?? []), ...switchingTreeOf(view, this.#user)].find((row) =>
      this.#waitsForMove(row),
    );
    if (moving?.move)
      return waiting("moving", moving.id, `${dataName(moving.id)} is moving to ${nodeNameById(view, moving.move.to)}`);
    const old = named.find(({ row }) => row?.convertedTo !== undefined)?.row;
    if (old) return waiting("converted", old.id, `${dataName(old.id)} was converted to the volume ${old.convertedTo}`);
    if (isGlobal(this.#user.spec)) return anywhere;
    // All are looked up before the task waits for the first, so that the nodes get one question.
    const [unknown] = named.flatMap(({ data, row }) =>
      [this.#lookUp(data, row) ?? [], this.#lookInFolder(data, row) ?? []].flat(),
    );
    const [unknownToGroup] = (this.#context.companions ?? []).flatMap((user) =>
      user.data.flatMap((data) => {
        this.watched.push(data.id);
        return this.#lookInFolder(data, view.table("volume").get(data.id), user) ?? [];
      }),
    );
    const asking = unknown ?? unknownToGroup;
    if (asking !== undefined) return asking;
    const rows = named.flatMap(({ data, row }) => (row && isBoundToHome(view, this.#user, data, row) ? [row] : []));
    const homed = rows.filter(({ home }) => home !== "");
    const forgotten = rows.filter(({ home }) => home === "");
    const choice =
      this.#refuseOtherHome(homed) ??
      (homed.length === 0 ? this.#lookInTrees() : undefined) ??
      this.#awaitHomes(homed) ??
      this.#chooseHome(homed, forgotten) ??
      this.#chooseRequiredNode() ??
      this.#chooseWithoutStaleCopy(forgotten) ??
      this.#choosePreferred() ??
      anywhere;
    return this.#withFolders(choice, homed.length > 0 && this.inputs.blocker === undefined);
  }

  /** Waits until the homes have answered. A home that lacks its data would start the task empty. */
  #awaitHomes(homed: readonly Volume[]): Choice | undefined {
    const { view, locations } = this.#context;
    const [unsure] = homed.filter((row) => !locations.isCurrent(row));
    if (unsure) return waiting("asking", unsure.id, checkingText("its home node", unsure.id));
    const lost = homed.find(isCopyLost);
    if (lost === undefined || hasChosenPrefer(this.#user.spec, view.cluster)) return undefined;
    return waiting("missing", lost.id, lostCopy(view, lost).text);
  }

  /** Notes what a folder without a home asks of a node. The result is a wait, or undefined. */
  #lookInFolder(data: LocalData, row: Volume | undefined, user = this.#user): Choice | undefined {
    const { view, locations, task } = this.#context;
    // A folder that the engine never creates asks nothing of a node. The answers only show whether replicas split it.
    const path = data.folder ?? writtenFolderOf(data);
    if (path === undefined || row !== undefined || task === undefined) return undefined;
    if (hasChosenPrefer(user.spec, view.cluster)) return undefined;
    const answers = locations.inFolder(path, data.id);
    if (answers === undefined) return waiting("asking", data.id, checkingText("the nodes", path));
    if (path === data.id && user === this.#user) this.inputs.folders.set(path, answers);
    const last = lastPlacedTask(view, { ...user, id: task.id }, hadContainer);
    const need = data.folder && folderNeedOf(view, { user, data, path, answers, last });
    if (need) this.#folderNeeds.push(need);
    return undefined;
  }

  /** Notes what the rest of each mount's tree asks of a node. The directory's own needs come first. */
  #lookInTrees(): Choice | undefined {
    const { view, nodes, locations, task, companions = [] } = this.#context;
    if (this.#required) return undefined;
    const fits = (nodeId: string): boolean => {
      const info = nodes.get(nodeId);
      const isWithGroup = groupVolumesOf(view, this.#user).every(({ home }) => home === nodeId);
      return info !== undefined && isWithGroup && this.#failedFilter(info, ["group"]) === undefined;
    };
    for (const user of [this.#user, ...companions]) {
      for (const tree of treesOf(view, user)) {
        const { id } = tree.mount;
        this.watched.push(...tree.homes.map((row) => row.id));
        const answers = locations.inFolder(id, id);
        if (answers === undefined) return waiting("asking", id, checkingText("the nodes", id));
        const last = lastPlacedTask(view, { ...user, id: task?.id ?? "" }, hadContainer);
        const need = treeNeedOf(view, tree, { answers, last, fits });
        const agrees = ({ node }: NodeInfo): boolean =>
          !!need?.isMetBy(node) && (!isResponsive(node) || this.#folderNeeds.every((other) => other.isMetBy(node)));
        if (need && [...nodes.all()].some(agrees)) this.#folderNeeds.push(need);
      }
    }
    return undefined;
  }

  /** `isBound`: the choice is the home of other data. */
  #withFolders(choice: Choice, isBound: boolean): Choice {
    const { nodes, group, nowMs } = this.#context;
    const unmetOn = ({ node }: NodeInfo) => this.#folderNeeds.find((need) => !need.isMetBy(node));
    const [first] = this.#folderNeeds;
    if (first === undefined || choice.kind === "wait" || (choice.kind === "node" && !unmetOn(choice.info)))
      return choice;
    const fitting = [...nodes.all()].filter((info) => this.#failedFilter(info) === undefined);
    this.watched.push(anyNode);
    if (choice.kind === "anywhere" && fitting.length > 0 && !fitting.some(unmetOn)) return choice;
    const [best] = isBound ? [] : fitting.filter((info) => !unmetOn(info)).sort(comparator({ ...group, nodes, nowMs }));
    if (best !== undefined) return { kind: "node", info: best };
    // Without a fitting node the task waits like any other, and its filters give the reason.
    if (fitting.length === 0 && choice.kind === "anywhere" && ![...nodes.all()].some(unmetOn)) return choice;
    const need = (choice.kind === "node" ? unmetOn(choice.info) : fitting.map(unmetOn)[0]) ?? first;
    return waiting("folder", need.path, need.text);
  }

  get #service() {
    return this.#context.view.table("service").get(this.#user.serviceId);
  }

  /** The required node. A required node binds until the slot has had a task, and whenever its service is staged. */
  get #required(): RequiredNode | undefined {
    const applies = this.#last === undefined || isStaged(this.#service);
    return applies ? requiredNodeOf(this.#service, this.#user.slot) : undefined;
  }

  /** Refuses a home that is not the required node. Two such nodes may each have their own volume of that name. */
  #refuseOtherHome(homed: readonly Volume[]): Choice | undefined {
    const nodeId = this.#last === undefined ? this.#required?.nodeId : undefined;
    const row = homed.find(({ home }) => home !== nodeId);
    if (nodeId === undefined || row === undefined) return undefined;
    const { view } = this.#context;
    const text = `${homesText(view, [row])}, but Docker ran this slot with the copy on ${nodeNameById(view, nodeId)}`;
    return waiting("imported", row.id, text);
  }

  /** Chooses the slot's required node. A paused node keeps the slots that it has. */
  #chooseRequiredNode(): Choice | undefined {
    const info = this.#context.nodes.get(this.#required?.nodeId ?? "");
    if (info === undefined) return undefined;
    this.watched.push(info.id);
    const isPaused = isOnlyPaused(info.node);
    const failed = this.#failedFilter(info, isPaused ? ["ready"] : []);
    if (failed === undefined) {
      if (isPaused) this.inputs.pausedHome = info.id;
      return { kind: "node", info };
    }
    if (!this.#required?.isStrict) return undefined;
    return waiting("imported", "", blockerFor("the slot last ran", info, failed, this.#context.group).text);
  }

  #waitsForMove(row: Volume): boolean {
    const given = this.#context.task?.nodeId ?? "";
    return isSwitching(row) && (given === "" || given === row.home || given === row.move?.to);
  }

  /** Notes what the nodes said about data without a sure home. The result is a wait, or undefined. */
  #lookUp(data: LocalData, row: Volume | undefined): Choice | undefined {
    const { view, locations } = this.#context;
    const needsLookup = data.isOnlyCopy || (data.isOwn && !isBindFolder(data.id));
    const isUnsure = row === undefined ? needsLookup : row.isUnverified || row.home === "";
    if (!isUnsure) return undefined;
    const location = locations.of(data);
    // While no node at all has answered, the question is only slow.
    const isSlow = location?.isFinal === false && location.silent.length === view.table("node").size;
    if (location?.isFinal === false && !isSlow) {
      const names = location.silent.slice(0, listedNodesMax).map((id) => nodeNameById(view, id));
      const text = `${dataName(data.id)} may be on a node that has not responded: ${names.join(", ")}`;
      return waiting("unanswered", data.id, text);
    }
    if (location === undefined || isSlow || row?.isUnverified)
      return waiting("asking", data.id, checkingText("the nodes", data.id));
    this.inputs.locations.set(data.id, location);
    return undefined;
  }

  /** Undefined: the task has no home, or may leave it. */
  #chooseHome(homed: readonly Volume[], forgotten: readonly Volume[]): Choice | undefined {
    const [first] = homed;
    if (first === undefined) return undefined;
    this.watched.push(...homed.map(({ home }) => home));
    const mayLeave = this.#user.policy === "prefer" && !this.#isDrainedUnasked(first) && !this.#awaitsRestore(first);
    if (homed.some(({ home }) => home !== first.home)) {
      const text = homesText(this.#context.view, homed);
      if (!mayLeave) return waiting("split", first.id, `${text}: move them to one node`);
      this.inputs.blocker = { cause: "split", text };
    }
    const last = this.#last?.nodeId;
    for (const row of homed.toSorted((a, b) => Number(b.home === last) - Number(a.home === last))) {
      const found = this.#tryHome(row, forgotten);
      if (!("cause" in found)) return { kind: "node", info: found };
      const isGivenUp = (found.cause === "down" || found.cause === "removed") && this.#namesNone(homed);
      if (!(mayLeave || isGivenUp) || this.#isTransient(found, row.home))
        return waiting(found.cause, row.id, found.text);
      this.inputs.blocker ??= found;
    }
    // The users of a volume stay together.
    const next = this.#context.nodes.get(successorNode(this.#context.view, first) ?? "");
    return next !== undefined && this.#failedFilter(next) === undefined ? { kind: "node", info: next } : undefined;
  }

  /** Whether only Skep has named these volumes. Nobody has asked that the service waits for them. */
  #namesNone(rows: readonly Volume[]): boolean {
    const kept = keptMountsOf(this.#user.spec).filter(isKeptMount);
    return rows.every(({ id }) => kept.some(({ source }) => source === id));
  }

  /** Whether a drain must wait. An upgraded swarm fails over as before, but its drains leave no data behind. */
  #isDrainedUnasked({ home }: Volume): boolean {
    const { view } = this.#context;
    const node = view.table("node").get(home);
    const isDrained = node?.spec?.availability === NodeAvailability.DRAIN && node.status?.state !== NodeState.DOWN;
    return isDrained && !hasChosenPrefer(this.#user.spec, view.cluster);
  }

  /** Whether a restored swarm waits for a home that has never answered, instead of starting empty. */
  #awaitsRestore({ home, unasked }: Volume): boolean {
    return unasked.includes(home) && !hasChosenPrefer(this.#user.spec, this.#context.view.cluster);
  }

  #tryHome(row: Volume, forgotten: readonly Volume[]): NodeInfo | Blocker {
    const { nodes, group, view } = this.#context;
    const info = nodes.get(row.home);
    if (info === undefined || info.node.status?.state === NodeState.DOWN) {
      this.watched.push(anyNode);
      if (rejoinedNodes(view, row).length > 0) return rejoinedHome(view, row, info ? "down" : "removed");
    }
    if (info === undefined) return removedHome(row);
    const stale = forgotten.find((other) => other.stale.includes(row.home));
    if (stale !== undefined)
      return { cause: "stale", text: `${homesText(view, [row])}, which has a stale copy of ${dataName(stale.id)}` };
    // A pause keeps the tasks that a node has. A slot that cannot go elsewhere would otherwise end at its next restart.
    const ranHere = (this.#last?.nodeId ?? this.#required?.nodeId) === info.id || this.#hasArrived(row);
    const isResident = ranHere && isOnlyPaused(info.node);
    if (isResident) this.inputs.pausedHome = info.id;
    const isKept = this.#staysUntilMoved(row, info);
    if (isKept) this.inputs.keptHome = info.id;
    const failed = this.#failedFilter(info, isKept ? ["ready", "constraint"] : isResident ? ["ready"] : []);
    return failed === undefined ? info : blockerAt(row, info, failed, group);
  }

  /** Whether a slot runs at home until its data has moved. One that ran there does, and all do after a failed move. */
  #staysUntilMoved(row: Volume, { id, node }: NodeInfo): boolean {
    const { view, task } = this.#context;
    if (node.status?.suspended) return false;
    if (task === undefined || !isResponsive(node) || (this.#last?.nodeId !== id && !this.#hasArrived(row)))
      return false;
    if (volumesToMove(view, this.#user.spec, task).length === 0) return false;
    // A reader stays on a drained home, but never runs there against its constraints.
    return (
      satisfiesAll(node, placementConstraints(this.#user.spec)) || this.#user.data.some(({ isWritten }) => isWritten)
    );
  }

  /** Whether the node may soon answer again, suit a rule again, or get back what the replaced task holds. */
  #isTransient({ cause }: Pick<Blocker, "cause">, nodeId: string): boolean {
    return cause === "unavailable" || cause === "affinity" || (cause === "full" && this.#isStoppingOn(nodeId));
  }

  /** Whether a move failed, or took the data from the slot's last node and found no further node. */
  #hasArrived(row: Volume): boolean {
    const lastId = this.#last?.nodeId ?? "";
    return row.failure !== undefined && (row.failure.to !== "" || (lastId !== row.home && hasBeenOn(row, lastId)));
  }

  #isStoppingOn(nodeId: string): boolean {
    const { view, task } = this.#context;
    const predecessor = task && predecessorOf(view, task);
    return task !== undefined && predecessor?.task.nodeId === nodeId && !!predecessorWait(task, predecessor);
  }

  /** Chooses a node. Forgotten data starts empty, so its task gets the best node without a stale copy. */
  #chooseWithoutStaleCopy(forgotten: readonly Volume[]): Choice | undefined {
    const { nodes, group, nowMs } = this.#context;
    const staleOn = (info: NodeInfo): Volume | undefined => forgotten.find(({ stale }) => stale.includes(info.id));
    if (forgotten.every(({ stale }) => stale.length === 0)) return undefined;
    this.watched.push(anyNode);
    const fitting = [...nodes.all()].filter((info) => this.#failedFilter(info) === undefined);
    const order = comparator({ ...group, nodes, nowMs });
    const [best] = fitting.filter((info) => staleOn(info) === undefined).sort(order);
    if (best !== undefined) return { kind: "node", info: best };
    const id = (fitting.map(staleOn)[0] ?? forgotten[0])?.id ?? "";
    return waiting("stale", id, `${dataName(id)} was forgotten, and every suitable node has a stale copy`);
  }

  /** The slot's last node, or a node that has the data. A node on which such tasks keep failing is not preferred. */
  #choosePreferred(): Choice | undefined {
    if (targetNodeOf(this.#context.task) !== undefined) return undefined;
    const { nodes, group, nowMs } = this.#context;
    const holders = [...this.inputs.locations.values()].filter(({ isShared }) => !isShared).map((each) => each.holders);
    const ownerTask = ownerTaskOf(this.#context.view, this.#user.serviceId);
    const containerNode = this.#context.task?.identity?.nodeId || undefined;
    const lastId = ownerTask?.nodeId ?? containerNode ?? (this.#isRebalanced() ? undefined : this.#last?.nodeId);
    const last = lastId === undefined ? undefined : nodes.get(lastId);
    const penalties = nodes.failures.penalties(group.key, nowMs);
    // A program's own crashes are no reason to leave its container behind.
    const isBound = containerNode !== undefined && !hasFailedToStart(this.#last);
    if (last !== undefined && (isBound || !penalties.has(last))) {
      const failed = this.#failedFilter(last);
      if (failed === undefined) return { kind: "node", info: last };
      this.watched.push(last.id);
      if (failed.name !== "ready" && failed.name !== "constraint" && this.#isStoppingOn(last.id))
        return waiting("full", this.#user.data[0]?.id ?? "", "the task it replaces is stopping");
    }
    const order = comparator({ ...group, nodes, nowMs });
    const [best] = [...new Set(holders.flat())]
      .flatMap((id) => nodes.get(id) ?? [])
      .filter((info) => !penalties.has(info) && this.#failedFilter(info) === undefined)
      .sort(order);
    return best && { kind: "node", info: best };
  }

  /** `service update --force` spreads the tasks again, unless they write to their mounts. */
  #isRebalanced(): boolean {
    if (this.#last === undefined || writtenDataOf(this.#user.spec).length > 0) return false;
    return taskSpecOf(this.#context.view, this.#last).task?.forceUpdate !== this.#user.spec.task?.forceUpdate;
  }

  #failedFilter(info: NodeInfo, waived: readonly FilterName[] = []): Filter | undefined {
    const { group, task } = this.#context;
    return group.filters.find((filter) => {
      if (filter.passes(info, group) || waived.includes(filter.name)) return false;
      return filter.name !== "max replicas" || !mayExceedLimit(info, group, replacedIdOf(task));
    });
  }
}

/** A reason names at most this many nodes. */
export const listedNodesMax = 5;
