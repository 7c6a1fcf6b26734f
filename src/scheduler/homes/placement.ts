// Decides where a task with local mounts goes: to the home of its data, to a node that it prefers, or anywhere.
// Otherwise the task waits. Pure.
//
// The aim is that no task starts without its data unless a user has allowed that. The first rule that applies decides:
//
// 1. The task waits while a move of its data is switching nodes, and if its directory was converted to a volume.
// 2. A global task keeps its node.
// 3. It waits until the nodes have said where data without a certain home is, and until the homes have confirmed
//    theirs.
// 4. It goes to its home. If that node cannot take it, it waits. It leaves only under the policy `prefer`, or if the
//    home is Down or removed and holds nothing but retained anonymous volumes. Even then it waits out a brief obstacle.
// 5. It goes to the node that its slot requires, such as the one on which Docker ran it before a migration.
// 6. After `volume forget`, it goes to a node without a stale copy, which it would take for its data.
// 7. It prefers its slot's last node, and then a node that has a copy. Replicas that share new data prefer the node of
//    their project's group, whose members may mount that data too.
// 8. It may go anywhere.
//
// directory-needs.ts adds the rules for bind mounts without a home, and can replace the choice of rules 4 to 8 by a
// wait or another node, though never a home by another node. Of replicas that share a volume, only the one that owns it
// is bound to its home: see `isBoundToHome`.
//
// For example, the volume of `db` has its home on h1, which goes Down. Under `follow`, rule 4 keeps the new task
// pending. Under `prefer`, the obstacle is noted in `inputs.blocker` and a later rule chooses a node. record.ts turns
// that note into the row's warning.

import { listSome } from "../../base/index.ts";
import { NodeState, type Task } from "../../gen/skep/v1/objects.ts";
import { NodeAvailability } from "../../gen/skep/v1/specs.ts";
import { type Volume } from "../../gen/skep/v1/volume.ts";
import {
  dataName,
  groupKeyOf,
  hasChosenPrefer,
  hasFailed,
  isBindDirectory,
  isCopyLost,
  isGlobal,
  isKeptMount,
  isResponsive,
  isStaged,
  isWanted,
  keptMountsOf,
  type LocalData,
  placementConstraints,
  predecessorWait,
  type RequiredNode,
  requiredNodeOf,
  satisfiesAll,
  stackOf,
  staleNodesOf,
  targetNodeOf,
  unaskedNodesOf,
  writtenDataOf,
} from "../../model/index.ts";
import {
  type DataUser,
  isBoundToHome,
  nestedHomesOf,
  nodeNameById,
  ownerTaskOf,
  predecessorOf,
  specOf,
  switchingTreeOf,
  taskSpecOf,
  volumesToMove,
} from "../../store/index.ts";
import { isOnlyPaused, type NodeInfo } from "../decide/node-info.ts";
import { comparator } from "../decide/scorers.ts";
import {
  anyNode,
  type Choice,
  type DataPlacement,
  type DecisionInputs,
  failedFilter,
  type PlacementContext,
  waiting,
} from "./decision.ts";
import { DirectoryNeeds } from "./directory-needs.ts";
import { hasBeenOn, lastPlacedTask, successorNode } from "./history.ts";
import { rejoinedNodes } from "./rejoin.ts";
import { isSwitching, signatureOf } from "./signature.ts";
import {
  type Blocker,
  blockerAt,
  blockerFor,
  checkingText,
  homesText,
  listedNodesMax,
  lostCopy,
  rejoinedHome,
  removedHome,
} from "./waits.ts";

export function decideDataPlacement(user: DataUser, context: PlacementContext): DataPlacement {
  const decision = new Decision(user, context);
  return {
    ...decision.choose(),
    watched: [...decision.watched, ...decision.directories.watched],
    inputs: decision.inputs,
  };
}

/** Whether the task failed without an exit code, so its program never ran. */
function hasFailedToStart(task: Task | undefined): boolean {
  return task !== undefined && hasFailed(task) && !task.status?.container?.exitCode;
}

const anywhere: Choice = { kind: "anywhere" };

/** One decision for one task. Its `#choose…` methods return undefined to leave the decision to the next rule. */
class Decision {
  /** The services, volumes and nodes whose change makes the scheduler decide again. */
  readonly watched: string[];
  /** What the decision relied on, for the transaction that writes the placement. */
  readonly inputs: DecisionInputs;
  readonly directories: DirectoryNeeds;
  readonly #user: DataUser;
  readonly #context: PlacementContext;
  /** The slot's last task on a node. */
  readonly #last: Task | undefined;

  constructor(user: DataUser, context: PlacementContext) {
    this.#user = user;
    this.#context = context;
    this.#last = lastPlacedTask(context.view, {
      id: context.task?.id ?? "",
      serviceId: user.serviceId,
      slot: user.slot,
    });
    this.watched = [user.serviceId, ...user.data.map(({ id }) => id)];
    this.directories = new DirectoryNeeds(user, context);
    this.inputs = {
      signature: signatureOf(context.view, user),
      locations: new Map(),
      directories: this.directories.answers,
    };
  }

  choose(): Choice {
    const { view } = this.#context;
    const named = this.#user.data.map((data) => ({ data, row: view.table("volume").get(data.id) }));
    this.watched.push(...nestedHomesOf(view, this.#user).map(({ id }) => id));
    // `switchingTreeOf` adds the directories above and below the task's bind mounts that a move or a restore is
    // switching.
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
      [this.#lookUp(data, row) ?? [], this.directories.lookInDirectory(data, row) ?? []].flat(),
    );
    const [unknownToGroup] = (this.#context.companions ?? []).flatMap((user) =>
      user.data.flatMap((data) => {
        this.watched.push(data.id);
        return this.directories.lookInDirectory(data, view.table("volume").get(data.id), user) ?? [];
      }),
    );
    const asking = unknown ?? unknownToGroup;
    if (asking !== undefined) return asking;
    const rows = named.flatMap(({ data, row }) => (row && isBoundToHome(view, this.#user, data, row) ? [row] : []));
    // A row's `home` is the node that stores the data. It is empty after `volume forget`.
    const homed = rows.filter(({ home }) => home !== "");
    const forgotten = rows.filter(({ home }) => home === "");
    const choice =
      this.#refuseOtherHome(homed) ??
      (homed.length === 0 && !this.#required ? this.directories.lookInTrees() : undefined) ??
      this.#awaitHomes(homed) ??
      this.#chooseHome(homed, forgotten) ??
      this.#chooseRequiredNode() ??
      this.#chooseWithoutStaleCopy(forgotten) ??
      this.#choosePreferred() ??
      anywhere;
    const staysHome = homed.length > 0 && this.inputs.blocker === undefined;
    const hasStaleCopy = ({ id }: NodeInfo): boolean => forgotten.some((row) => staleNodesOf(row).includes(id));
    return this.directories.narrow(choice, (info) => !staysHome && !hasStaleCopy(info));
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

  get #service() {
    return this.#context.view.table("service").get(this.#user.serviceId);
  }

  /**
   * The node that a migration from Docker requires for the slot. It binds until the slot has had a task, and whenever
   * the service is *staged*: prepared, but not yet started.
   */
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
    const failed = failedFilter(this.#context, info, isPaused ? ["ready"] : []);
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
    // Data that gets a home is looked up, and so is a volume that no other slot of the service mounts.
    const needsLookup = data.isOnlyCopy || (data.isOwn && !isBindDirectory(data.id));
    const isUnsure = row === undefined ? needsLookup : row.isUnverified || row.home === "";
    if (!isUnsure) return undefined;
    const location = locations.of(data);
    // While no node at all has answered, the question is only slow.
    const isSlow = location?.isFinal === false && location.silent.length === view.table("node").size;
    if (location?.isFinal === false && !isSlow) {
      const names = location.silent.slice(0, listedNodesMax).map((id) => nodeNameById(view, id));
      const text = `${dataName(data.id)} may be on a node that has not responded: ${listSome(names, listedNodesMax, location.silent.length)}`;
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
      // Even without `prefer`, a task does not wait for a lost node that has only its anonymous volumes.
      const isGivenUp = (found.cause === "down" || found.cause === "removed") && this.#areAllAnonymous(homed);
      if (!(mayLeave || isGivenUp) || this.#isTransient(found, row.home))
        return waiting(found.cause, row.id, found.text);
      this.inputs.blocker ??= found;
    }
    // The users of a volume stay together.
    const next = this.#context.nodes.get(successorNode(this.#context.view, first) ?? "");
    return next !== undefined && failedFilter(this.#context, next) === undefined
      ? { kind: "node", info: next }
      : undefined;
  }

  /**
   * Whether these are all anonymous volumes that Skep has retained. Nobody has asked that the service waits for them.
   */
  #areAllAnonymous(rows: readonly Volume[]): boolean {
    const kept = keptMountsOf(this.#user.spec).filter(isKeptMount);
    return rows.every(({ id }) => kept.some(({ source }) => source === id));
  }

  /**
   * Whether the home is drained, and the policy is `prefer` only as the default of an upgraded swarm. Such a task
   * leaves a home that is Down, but a drain must not leave its data behind.
   */
  #isDrainedUnasked({ home }: Volume): boolean {
    const { view } = this.#context;
    const node = view.table("node").get(home);
    const isDrained = node?.spec?.availability === NodeAvailability.DRAIN && node.status?.state !== NodeState.DOWN;
    return isDrained && !hasChosenPrefer(this.#user.spec, view.cluster);
  }

  /** Whether a restored swarm waits for a home that has never answered, instead of starting empty. */
  #awaitsRestore(row: Volume): boolean {
    return unaskedNodesOf(row).includes(row.home) && !hasChosenPrefer(this.#user.spec, this.#context.view.cluster);
  }

  /** The home, if it can take the task, or else the obstacle. */
  #tryHome(row: Volume, forgotten: readonly Volume[]): NodeInfo | Blocker {
    const { nodes, group, view } = this.#context;
    const info = nodes.get(row.home);
    if (info === undefined || info.node.status?.state === NodeState.DOWN) {
      this.watched.push(anyNode);
      if (rejoinedNodes(view, row).length > 0) return rejoinedHome(view, row, info ? "down" : "removed");
    }
    if (info === undefined) return removedHome(row);
    const stale = forgotten.find((other) => staleNodesOf(other).includes(row.home));
    if (stale !== undefined)
      return { cause: "stale", text: `${homesText(view, [row])}, which has a stale copy of ${dataName(stale.id)}` };
    // A pause keeps the tasks that a node has. A slot that cannot go elsewhere would otherwise end at its next restart.
    const ranHere = (this.#last?.nodeId ?? this.#required?.nodeId) === info.id || this.#hasArrived(row);
    const isResident = ranHere && isOnlyPaused(info.node);
    if (isResident) this.inputs.pausedHome = info.id;
    const isKept = this.#staysUntilMoved(row, info);
    if (isKept) this.inputs.keptHome = info.id;
    const waivedByPause = isResident ? (["ready"] as const) : [];
    const failed = failedFilter(this.#context, info, isKept ? ["ready", "constraint"] : waivedByPause);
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

  /** Whether the node may soon answer again, suit a rule again, or get back what the replaced task has reserved. */
  #isTransient({ cause }: Pick<Blocker, "cause">, nodeId: string): boolean {
    return cause === "unavailable" || cause === "affinity" || (cause === "full" && this.#isStoppingOn(nodeId));
  }

  /**
   * Whether a failed move leaves the slot at its present home, even if it has never run there. Either a move to some
   * node failed (`failure.to`), or the data came from the slot's last node and no further node could take it.
   */
  #hasArrived(row: Volume): boolean {
    const lastId = this.#last?.nodeId ?? "";
    return row.failure !== undefined && (row.failure.to !== "" || (lastId !== row.home && hasBeenOn(row, lastId)));
  }

  /** Whether the task that this one replaces has yet to stop on the node, which will free its resources. */
  #isStoppingOn(nodeId: string): boolean {
    const { view, task } = this.#context;
    const predecessor = task && predecessorOf(view, task);
    return task !== undefined && predecessor?.task.nodeId === nodeId && !!predecessorWait(task, predecessor);
  }

  /** Chooses a node. Forgotten data starts empty, so its task gets the best node without a stale copy. */
  #chooseWithoutStaleCopy(forgotten: readonly Volume[]): Choice | undefined {
    const { nodes, group, nowMs } = this.#context;
    const staleOn = (info: NodeInfo): Volume | undefined =>
      forgotten.find((row) => staleNodesOf(row).includes(info.id));
    if (forgotten.every((row) => staleNodesOf(row).length === 0)) return undefined;
    this.watched.push(anyNode);
    const fitting = [...nodes.all()].filter((info) => failedFilter(this.#context, info) === undefined);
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
    const local = [...this.inputs.locations.values()].filter(({ isShared }) => !isShared);
    // The first of these gives the preferred node: the task whose anonymous volumes a job borrows, the container that
    // the task takes over, and the slot's last task.
    const ownerTask = ownerTaskOf(this.#context.view, this.#user.serviceId);
    const containerNode = this.#context.task?.identity?.nodeId || undefined;
    const lastId = ownerTask?.nodeId ?? containerNode ?? (this.#isRebalanced() ? undefined : this.#last?.nodeId);
    const last = lastId === undefined ? undefined : nodes.get(lastId);
    const penalties = nodes.failures.penalties(group.key, nowMs);
    // A program's own crashes are no reason to leave its container behind.
    const isBound = containerNode !== undefined && !hasFailedToStart(this.#last);
    if (last !== undefined && (isBound || !penalties.has(last))) {
      const failed = failedFilter(this.#context, last);
      if (failed === undefined) return { kind: "node", info: last };
      this.watched.push(last.id);
      if (failed.name !== "ready" && failed.name !== "constraint" && this.#isStoppingOn(last.id))
        return waiting("full", this.#user.data[0]?.id ?? "", "the task it replaces is stopping");
    }
    const order = comparator({ ...group, nodes, nowMs });
    const copyNodeIds = local.flatMap((each) => each.copyNodeIds);
    const joinsProject = this.#user.spec.sharesVolumes && local.length > 0 && copyNodeIds.length === 0;
    const [best] = [...new Set(joinsProject ? this.#projectNodeIds() : copyNodeIds)]
      .flatMap((id) => nodes.get(id) ?? [])
      .filter((info) => !penalties.has(info) && failedFilter(this.#context, info) === undefined)
      .sort(order);
    return best && { kind: "node", info: best };
  }

  /** The nodes on which the groups of the service's stack run. */
  #projectNodeIds(): readonly string[] {
    const { view } = this.#context;
    return [...view.table("service").all()].flatMap((service) => {
      const spec = specOf(view, service);
      if (stackOf(spec) !== stackOf(this.#user.spec) || groupKeyOf(spec) === "") return [];
      return [...view.table("task").by("service", service.id)].filter(isWanted).map(({ nodeId }) => nodeId);
    });
  }

  /** `service update --force` spreads the tasks again, unless they write to their mounts. */
  #isRebalanced(): boolean {
    if (this.#last === undefined || writtenDataOf(this.#user.spec).length > 0) return false;
    return taskSpecOf(this.#context.view, this.#last).task?.forceUpdate !== this.#user.spec.task?.forceUpdate;
  }
}
