// Concludes from the nodes' answers where data is: its first home, its home after a restore or a rejoin, and its stale
// copies. Pure.
//
// The row says which question is open:
//
// - No row: which node has the data? The slot's required node wins, and then its own node, if that uses the copy right
//   now or is silent. Otherwise the copy that was written last wins. If there is none, the scheduler chooses.
// - `isUnverified`: the row comes from a backup of the swarm, and the data may have moved since.
// - No home: a user has forgotten the data, so the nodes are only asked which stale copies remain.
// - A home: has its host rejoined under a new ID, or has a node responded that was silent when the home was chosen?
//
// A silent node may have the newest copy. It is awaited for up to 15 s, or 60 s after a restore, and then listed as
// `unasked`. Unlike a volume, an existing directory gets a home only if `adoptsDirectory` says so.
//
// For example, `db` is deployed while h2 is unreachable, and h1 has an old volume of that name:
//
// 1. After 15 s, h1 becomes the home. The row lists h2 as unasked, and warns of the guess.
// 2. h2 returns with a copy that was written later.
// 3. If no task is on h1 by then, h2 becomes the home, and h1's copy is examined. Otherwise h1 stays the home, and h2's
//    copy is diverged.

import { millis } from "../../base/index.ts";
import type { VolumeCopy } from "../../gen/skep/v1/copies.ts";
import { type Node, NodeState, type Task, TaskState } from "../../gen/skep/v1/objects.ts";
import { HomeCopyState, type Volume } from "../../gen/skep/v1/volume.ts";
import {
  copyTransitions,
  dataName,
  hasChosenPrefer,
  isBindDirectory,
  isLocalVolume,
  isOnNode,
  isResponsive,
  isWanted,
  mayStartEmpty,
  nodeName,
  optionalCopy,
  requiredNodeOf,
  staleNodesOf,
  stateOf,
  unaskedNodesOf,
} from "../../model/index.ts";
import { boundVolumesOf, dataUserOf, nodeLevel, nodeNameById, standbyOf, type View } from "../../store/index.ts";
import type { DataLocation } from "./decision.ts";
import { adoptsDirectory } from "./directories.ts";
import { lastPlacedTask } from "./history.ts";
import { newVolumeRow, type RowUpdate, unansweredText, withChosenHome, withStale } from "./record.ts";
import { isFromEarlierDisk, isNewerNamesake, rejoinedNodes } from "./rejoin.ts";
import { withSplitCopies } from "./split.ts";
import { type Answers, surveyTickMs } from "./survey.ts";
import { homeName } from "./waits.ts";

/**
 * Timeout for locating existing copies of a volume that has no home.
 * The first task of a volume waits this long for nodes that may have a copy. A node measures for up to 10 s.
 */
const firstLookupTimeoutMs = 15_000;
/**
 * Timeout for locating a volume that has no home, after a swarm restore.
 * After a restore the nodes must find the manager first.
 */
const restoreLookupTimeoutMs = 60_000;
/** Nobody waits for a node that has been Down for this long. */
const longDownMs = 300_000;

export interface HomeQuery {
  readonly id: string;
  /** The task that needs the answer. Absent: the row itself needs verification. */
  readonly task: Task | undefined;
  readonly answers: Answers;
  readonly nowMs: number;
}

export interface HomeResolution {
  readonly location: DataLocation;
  /** Present: the row must be written first. */
  readonly next?: RowUpdate | undefined;
}

export function resolveHome(view: View, query: HomeQuery): HomeResolution {
  const row = view.table("volume").get(query.id);
  const evidence = evidenceOf(view, query);
  if (row === undefined) return resolveNewVolume(view, query, evidence);
  if (row.isUnverified) return resolveAfterRestore(view, row, evidence);
  if (row.home === "") return resolveForgotten(view, row, evidence);
  const next = homeAfterRejoin(view, row, evidence) ?? homeAfterLateAnswer(view, row, evidence);
  const awaited = [...unaskedNodesOf(row), row.home, ...rejoinedNodes(view, row).map(({ id }) => id)];
  // A node that could change the home is connected, but has not answered yet.
  const isOpen = evidence.silent.some((node) => awaited.includes(node.id) && isResponsive(node));
  if (isOpen && evidence.waitedMs < firstLookupTimeoutMs) return resolution(evidence, false);
  return resolution(evidence, true, next);
}

/** Whether the nodes can now tell something new about the row. */
export function needsVerification(view: View, row: Volume): boolean {
  if (row.isUnverified) return true;
  const returned = unaskedNodesOf(row)
    .flatMap((id) => view.table("node").get(id) ?? [])
    .some(isResponsive);
  return row.move === undefined && (returned || rejoinedNodes(view, row).length > 0);
}

interface NodeCopy {
  readonly node: Node;
  readonly copy: VolumeCopy;
}

interface Evidence extends Answers {
  /** The copies, the last written first. */
  readonly nodeCopies: readonly NodeCopy[];
  readonly silent: readonly Node[];
  readonly nowMs: number;
}

function evidenceOf(view: View, { answers, nowMs }: HomeQuery): Evidence {
  const nodeCopies: NodeCopy[] = [];
  const silent: Node[] = [];
  for (const node of view.table("node").all()) {
    const copy = answers.copies.get(node.id);
    if (copy !== undefined) nodeCopies.push({ node, copy });
    // A row without an engine is left of a join that never ended.
    else if (!answers.copies.has(node.id) && node.description?.engine !== undefined) silent.push(node);
  }
  nodeCopies.sort(
    (a, b) => writtenAtMs(b.copy) - writtenAtMs(a.copy) || Number(isInUse(b.copy)) - Number(isInUse(a.copy)),
  );
  return { ...answers, nodeCopies, silent, nowMs };
}

/** `isFinal`: false while the task should wait for silent nodes. */
function resolution({ nodeCopies, silent }: Evidence, isFinal: boolean, next?: RowUpdate): HomeResolution {
  const isShared = nodeCopies.some(({ copy }) => copy.isShared || !isLocalVolume(copy.driver, copy.options));
  return {
    location: { isShared, copyNodeIds: nodeIdsOf(nodeCopies), silent: silent.map(({ id }) => id), isFinal },
    next,
  };
}

function resolveNewVolume(view: View, { id, task }: HomeQuery, evidence: Evidence): HomeResolution {
  const found = resolution(evidence, true);
  if (task === undefined || found.location.isShared) return found;
  const user = dataUserOf(view, task);
  const isOnlyCopy = user.data.some((data) => data.id === id && data.isOnlyCopy);
  const { nodeCopies, silent, waitedMs } = evidence;
  // Where a wrong guess costs little, responsive nodes get one second to answer, and other nodes are not awaited.
  const isBriefWaitOver = waitedMs >= surveyTickMs || !silent.some(isResponsive);
  // `isOnlyCopy`: the data gets a home, usually because only this slot writes it. `isMeasured`: the answers have each
  // copy's last write.
  if (!isOnlyCopy && evidence.isMeasured) return resolveForReader(evidence);
  const host = stateOf(task) === TaskState.RUNNING ? view.table("node").get(task.nodeId) : undefined;
  // A task that already runs on a directory can give it a home. A new task does so when it is placed (record.ts).
  const mayAdopt = isOnlyCopy && isBindDirectory(id) && isBriefWaitOver;
  if (mayAdopt && host && adoptsDirectory(view, user, host, evidence.copies)) {
    const row = withStale(view, newVolumeRow(view, user, { id, home: host, silent: [] }), nodeIdsOf(nodeCopies));
    return resolution(evidence, true, { row: withSplitCopies(view, row) });
  }
  // Nothing is recorded here for data that gets no home, or for a directory that a node has already.
  if (!isOnlyCopy || (isBindDirectory(id) && nodeCopies.length > 0)) return resolution(evidence, isBriefWaitOver);
  // The *required* node is the one on which Docker ran the slot before a migration.
  const required = isBindDirectory(id) ? undefined : firstRequiredNode(view, task);
  const own = isBindDirectory(id) ? undefined : (required ?? nodeThatUsed(view, task, id));
  const ownCopy = nodeCopies.find(({ node }) => node === own)?.copy;
  const isRunning = stateOf(task) === TaskState.RUNNING;
  const homeAt = (node: Node): HomeResolution => {
    const unasked = silent.filter((other) => other !== node).map((other) => other.id);
    // The slot may never have run on its required node.
    const copy = required !== undefined && ownCopy === undefined ? optionalCopy : undefined;
    const homed = { ...newVolumeRow(view, user, { id, home: node, silent: unasked }), copy };
    // Under the policy `prefer`, the other copies are merely stale. Otherwise those with files are protected.
    const isCache = hasChosenPrefer(user.spec, view.cluster);
    const found = isCache ? withStale(view, homed, nodeIdsOf(nodeCopies)) : withForeignCopies(view, homed, nodeCopies);
    const row = withSplitCopies(view, found);
    const isGuess = node !== own && unasked.length > 0;
    const warning = `${dataName(id)} has its home on ${nodeName(node)}, although ${unansweredText(view, unasked)}`;
    return resolution(evidence, true, { row, warning: isGuess ? warning : undefined });
  };
  // Another node may have a newer copy, but the slot has not used it. Only its node can tell that the volume is local.
  if (required !== undefined)
    return silent.includes(required) && waitedMs < firstLookupTimeoutMs
      ? resolution(evidence, false)
      : homeAt(required);
  // The task is running on its node's copy, so that node is the home, whichever copy is newer.
  const isOwnCopyInUse = own !== undefined && isRunning && ownCopy !== undefined && isInUse(ownCopy);
  if (isOwnCopyInUse) return isBriefWaitOver ? homeAt(own) : resolution(evidence, false);
  const mayAnswer = (node: Node): boolean =>
    user.policy === "prefer" ? isResponsive(node) : mayReturn(node, evidence);
  if (waitedMs < firstLookupTimeoutMs && silent.some(mayAnswer)) return resolution(evidence, false);
  // The slot's own node is still silent. It most likely has the data, so it becomes the home anyway.
  if (own !== undefined && silent.includes(own)) return homeAt(own);
  const home = lastWritten(nodeCopies, own?.id) ?? (isRunning && ownCopy ? own : undefined);
  return home === undefined || isBindDirectory(id) ? found : homeAt(home);
}

/** Finds the data for a reader. A reader prefers the copies that were written last, and gives them no home. */
function resolveForReader(evidence: Evidence): HomeResolution {
  const { nodeCopies, silent, waitedMs } = evidence;
  const latest = nodeCopies.filter(({ copy }) => writtenAtMs(copy) === writtenAtMs(nodeCopies[0]?.copy ?? copy));
  return resolution(
    { ...evidence, nodeCopies: latest },
    waitedMs >= firstLookupTimeoutMs || !silent.some(isResponsive),
  );
}

/** The slot's required node, unless the slot has had a node. */
function firstRequiredNode(view: View, task: Task): Node | undefined {
  if (task.nodeId !== "" || lastPlacedTask(view, task) !== undefined) return undefined;
  return view.table("node").get(requiredNodeOf(view.table("service").get(task.serviceId), task.slot)?.nodeId ?? "");
}

/** The node on which the task runs, or on which its slot last had a container with this volume. */
function nodeThatUsed(view: View, task: Task, id: string): Node | undefined {
  const used =
    task.nodeId === "" ? lastPlacedTask(view, task, (other) => !!other.status?.container?.containerId) : task;
  if (used === undefined || !dataUserOf(view, used).data.some((data) => data.id === id)) return undefined;
  return view.table("node").get(used.nodeId);
}

/** Finds the home after a restore of the swarm. */
function resolveAfterRestore(view: View, saved: Volume, evidence: Evidence): HomeResolution {
  const row = withRolesChanged(view, saved, evidence.copies.get(saved.home));
  // The data may have moved since the backup. A home that does not respond stays the home, unless its host has
  // rejoined.
  const { nodeCopies, silent, waitedMs } = evidence;
  if (waitedMs < restoreLookupTimeoutMs && silent.some((node) => mayReturn(node, evidence)))
    return resolution(evidence, false);
  const isRemoved = row.home !== "" && view.table("node").get(row.home) === undefined;
  const unasked = [...silent.map(({ id }) => id), ...(isRemoved ? [row.home] : [])];
  // A restored manager may have the id of the old one, on a host that may never have had the data.
  const isGone = evidence.copies.has(row.home) && evidence.copies.get(row.home) === undefined;
  // A copy that `isReceiving` is a standby: it gets snapshots from the home, and so lags behind.
  const current = nodeCopies.filter(({ copy }) => !copy.pool?.isReceiving);
  // If the row has no home, or the home lacks the data, a copy that is known to be stale must not take its place.
  const candidates =
    row.home === "" || isGone ? current.filter(({ node }) => !staleNodesOf(row).includes(node.id)) : current;
  const rejoined = nodeCopies.filter(
    ({ node, copy }) => isNewerNamesake(view, row, node) && !isFromEarlierDisk(row, copy),
  );
  // A silent or removed home can be replaced only by its own host under a new node ID.
  const home = unasked.includes(row.home) ? lastWritten(rejoined) : lastWritten(candidates, row.home);
  // The backup may predate the data's first use. So the data is required from here on, and no task starts empty.
  const kept =
    mayStartEmpty(row) || row.copy === undefined ? { ...row, copy: { state: HomeCopyState.PRESENT, mark: "" } } : row;
  const homed = home === undefined ? kept : withRestoredHome(view, kept, home, nodeCopies);
  const verified = { ...withSilent(view, homed, unasked), isUnverified: false };
  const warning = `after the restore ${dataName(row.id)} has its home on ${homeName(view, verified)}, although ${unansweredText(view, unasked)}`;
  const isGuess = verified.home !== "" && unasked.some((id) => id !== verified.home && id !== row.home);
  return resolution(evidence, true, {
    row: withCopies(view, verified, evidence),
    warning: isGuess ? warning : undefined,
  });
}

/** A saved home that has since become the standby has an old copy. Most likely the saved standby took its place. */
function withRolesChanged(view: View, row: Volume, homeCopy: VolumeCopy | undefined): Volume {
  if (!homeCopy?.pool?.isReceiving) return row;
  const to = standbyOf(view, row)?.nodeId || "unknown";
  const next = copyTransitions.homeChanged(row, view.table("node"), { by: "choice", to });
  // The restore has removed the lost manager, whose data is missing like the rest that it had.
  return view.table("node").get(to) ? next : { ...next, copy: { state: HomeCopyState.MISSING, mark: "" } };
}

/** A move may have copied the former home's writes since the backup, but a replica or a failover has not. */
function withRestoredHome(view: View, row: Volume, home: Node, nodeCopies: readonly NodeCopy[]): Volume {
  if (home.id === row.home || !nodeIdsOf(nodeCopies).includes(row.home)) return withChosenHome(view, row, home);
  return copyTransitions.homeChanged(row, view.table("node"), { by: "takeover", to: home.id, since: undefined });
}

/** Finds the copies that are left. Every copy of forgotten data is stale, also on a node that has rejoined since. */
function resolveForgotten(view: View, row: Volume, evidence: Evidence): HomeResolution {
  if (evidence.waitedMs < firstLookupTimeoutMs && evidence.silent.some(isResponsive))
    return resolution(evidence, false);
  const next = withSilent(view, withCopies(view, row, evidence), []);
  const isSame =
    unaskedNodesOf(row).length === 0 && staleNodesOf(next).toSorted().join() === staleNodesOf(row).toSorted().join();
  return resolution(evidence, true, isSame ? undefined : { row: next });
}

/** Finds the new home. A node that leaves and joins again gets a new id, and keeps its hostname and its volumes. */
function homeAfterRejoin(view: View, row: Volume, { nodeCopies }: Evidence): RowUpdate | undefined {
  const rejoiners = rejoinedNodes(view, row);
  const copies = row.move ? [] : nodeCopies.filter(({ node }) => rejoiners.includes(node));
  const clone = copies.find(({ copy }) => isFromEarlierDisk(row, copy))?.node;
  if (clone !== undefined) {
    const warning = `the ${nodeName(clone)} with the ID ${clone.id} was booted from an earlier snapshot of its disk, so its copy of ${dataName(row.id)} is stale`;
    return { row: withStale(view, row, [clone.id]), warning };
  }
  const home = lastWritten(copies);
  if (home === undefined) return undefined;
  const nodes = view.table("node");
  const former = nodes.get(row.home)?.status;
  // It is the same host if the former node was removed or has left, or had the same address.
  if (former === undefined || former.hasLeft || former.addr === home.status?.addr)
    return { row: copyTransitions.homeChanged(row, nodes, { by: "rejoin", to: home.id }) };
  // It may be a clone from a snapshot too recent for `isFromEarlierDisk`, so the former home may have later writes.
  const since = nodeCopies.find(({ node }) => node === home)?.copy.usage?.lastWrite;
  const warning = `${dataName(row.id)} now has its home on the ${nodeName(home)} at ${home.status?.addr}, but the one at ${former.addr} never left the swarm. If the new host is a clone, the tasks lack the writes since its snapshot`;
  return { row: copyTransitions.homeChanged(row, nodes, { by: "takeover", to: home.id, since }), warning };
}

/** Decides the home again. A copy that turns up later wins only if it was written last and no task is on the home. */
function homeAfterLateAnswer(view: View, row: Volume, evidence: Evidence): RowUpdate | undefined {
  const { copies, nodeCopies } = evidence;
  const unasked = unaskedNodesOf(row).filter(
    (id) => !copies.has(id) && (id === row.home || view.table("node").get(id)),
  );
  if (unasked.length === unaskedNodesOf(row).length || row.move !== undefined) return undefined;
  const late = nodeCopies.filter(({ node }) => unaskedNodesOf(row).includes(node.id));
  const next = withForeignCopies(view, withSilent(view, row, unasked), late);
  // The newest of the late copies that the row did not know.
  const newcomer = lastWritten(late.filter(({ node }) => node.id !== row.home && !staleNodesOf(row).includes(node.id)));
  const contenders = nodeCopies.filter(({ node }) => node.id === row.home || late.some((each) => each.node === node));
  // Without the home's own response, nothing shows that another copy is newer.
  const best = copies.has(row.home) ? lastWritten(contenders, row.home) : undefined;
  if (best !== undefined && best.id !== row.home && !isUsedAtHome(view, row)) {
    // Tasks may have written the home's copy while the other node was away.
    const change = { by: "takeover", to: best.id, since: undefined } as const;
    const moved = copyTransitions.homeChanged(withSilent(view, row, unasked), view.table("node"), change);
    return { row: withForeignCopies(view, moved, late) };
  }
  const other = best !== undefined && best.id !== row.home ? best : newcomer;
  if (other === undefined || row.warning === undefined) return { row: next };
  const text = `${nodeName(other)} has returned with another copy of ${dataName(row.id)}`;
  return { row: next, warning: `${text}, but tasks use the copy on ${nodeNameById(view, row.home)}` };
}

function isUsedAtHome(view: View, row: Volume): boolean {
  const isUser = (task: Task): boolean => boundVolumesOf(view, task).some(({ id }) => id === row.id);
  return [...view.table("task").by("node", row.home)].some((task) => isWanted(task) && isOnNode(task) && isUser(task));
}

/** The row with exactly the stale copies that the answers show, and those of silent nodes. */
function withCopies(view: View, row: Volume, { copies, nodeCopies }: Evidence): Volume {
  const gone = staleNodesOf(row).filter((id) => copies.has(id) && copies.get(id) === undefined);
  const removal = { name: row.id, mayHaveSetAside: !isBindDirectory(row.id) };
  const left = gone.reduce(
    (next, nodeId) => copyTransitions.copyRemoved(next, view.table("node"), { ...removal, nodeId }),
    row,
  );
  return withForeignCopies(view, left, nodeCopies);
}

/** Adds the copies that the nodes have reported. Skep has not made those that are new to it, so the home lacks their files. */
function withForeignCopies(view: View, row: Volume, nodeCopies: readonly NodeCopy[]): Volume {
  const filled = nodeCopies.filter(({ copy: { usage } }) => usage && (usage.files > 0 || usage.isPartial));
  const next = copyTransitions.copyFound(row, view.table("node"), nodeIdsOf(filled), { state: "foreign" });
  return withStale(view, next, nodeIdsOf(nodeCopies));
}

/** The row with exactly these nodes listed as `unasked`. */
function withSilent(view: View, row: Volume, silent: readonly string[]): Volume {
  return copyTransitions.copyExamined(row, view.table("node"), { of: "nodes", silent });
}

/** The newest copy with files. The favourite wins a tie, and if its last write is unknown or may be later. */
function lastWritten(nodeCopies: readonly NodeCopy[], favouriteId?: string): Node | undefined {
  const filled = nodeCopies.filter(({ copy: { usage } }) => usage === undefined || usage.files > 0 || usage.isPartial);
  const [best] = filled;
  const favourite = filled.find(({ node }) => node.id === favouriteId);
  if (best === undefined || favourite === undefined) return best?.node;
  const { usage } = favourite.copy;
  const isUnknown = usage === undefined || (usage.isPartial && isInUse(favourite.copy));
  return isUnknown || writtenAtMs(favourite.copy) >= writtenAtMs(best.copy) ? favourite.node : best.node;
}

function writtenAtMs({ usage }: VolumeCopy): number {
  return millis(usage?.lastWrite);
}

function isInUse({ containers }: VolumeCopy): boolean {
  return containers.some(({ isRunning }) => isRunning);
}

function mayReturn(node: Node, { nowMs }: Evidence): boolean {
  const isLongDown = node.status?.state === NodeState.DOWN && nowMs - millis(node.status.since) > longDownMs;
  // A node at level 0 has never announced its version, so it is not awaited.
  return nodeLevel(node) > 0 && !isLongDown;
}

function nodeIdsOf(nodeCopies: readonly NodeCopy[]): readonly string[] {
  return nodeCopies.map(({ node }) => node.id);
}
