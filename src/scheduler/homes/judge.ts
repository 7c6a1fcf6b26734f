// Concludes from the nodes' answers where data is: its first home, its home after a restore or a rejoin, and its stale
// copies. Pure.

import { millis } from "../../base/index.js";
import type { VolumeCopy } from "../../gen/skep/v1/copies.js";
import { type Node, NodeState, type Task, TaskState } from "../../gen/skep/v1/objects.js";
import type { Volume } from "../../gen/skep/v1/volume.js";
import {
  dataName,
  isAnswering,
  isBindFolder,
  isLocalVolume,
  isOnNode,
  isWanted,
  nodeName,
  stateOf,
} from "../../model/index.js";
import { dataUserOf, levelIn, type View, volumesOf } from "../../store/index.js";
import { lastPlaced } from "./history.js";
import { type NextRow, ownedBy, silentText, withHome, withStale } from "./record.js";
import type { Finding } from "./stay.js";
import { type Answers, surveyTickMs } from "./survey.js";
import { homeName, nameOfNode } from "./waits.js";

/** The first task of a volume waits this long for nodes that may have a copy. A node measures for up to 10 s. */
const firstAnswerMs = 15_000;
/** After a restore the nodes must find the manager first. */
const restoredAnswerMs = 60_000;
/** Nobody waits for a node that has been Down for this long. */
const longDownMs = 300_000;
/** A node may rejoin this long before the leader marks its former self Down. */
const rejoinSlackMs = 60_000;
/** An agent of a lower level cannot list its copies. */
const listLevel = 3;

export interface Question {
  readonly id: string;
  /** The task that needs the answer. Absent: the row itself is in doubt. */
  readonly task: Task | undefined;
  readonly answers: Answers;
  readonly nowMs: number;
}

export interface Verdict {
  readonly finding: Finding;
  /** Present: the row must be written first. */
  readonly next?: NextRow | undefined;
}

export function judge(view: View, question: Question): Verdict {
  const row = view.table("volume").get(question.id);
  const evidence = evidenceOf(view, question);
  if (row === undefined) return withoutRow(view, question, evidence);
  if (row.isUnverified) return restored(view, row, evidence);
  if (row.home === "") return forgotten(view, row, evidence);
  const next = rejoined(view, row, evidence) ?? answeredLate(view, row, evidence);
  const awaited = [...row.unasked, row.home, ...rejoinersOf(view, row).map(({ id }) => id)];
  const isOpen = evidence.silent.some((node) => awaited.includes(node.id) && isListening(node));
  if (isOpen && evidence.waitedMs < firstAnswerMs) return verdict(evidence, false);
  return verdict(evidence, true, next);
}

/** Whether the nodes can now tell something new about the row. */
export function isInDoubt(view: View, row: Volume): boolean {
  if (row.isUnverified) return true;
  const returned = row.unasked.flatMap((id) => view.table("node").get(id) ?? []).some(isListening);
  return row.move === undefined && (returned || rejoinersOf(view, row).length > 0);
}

interface Held {
  readonly node: Node;
  readonly copy: VolumeCopy;
}

interface Evidence extends Answers {
  /** The copies, the last written first. */
  readonly held: readonly Held[];
  readonly silent: readonly Node[];
  readonly nowMs: number;
}

function evidenceOf(view: View, { answers, nowMs }: Question): Evidence {
  const held: Held[] = [];
  const silent: Node[] = [];
  for (const node of view.table("node").all()) {
    const copy = answers.copies.get(node.id);
    if (copy !== undefined) held.push({ node, copy });
    // A row without an engine is left of a join that never ended.
    else if (!answers.copies.has(node.id) && node.description?.engine !== undefined) silent.push(node);
  }
  held.sort((a, b) => writtenAtMs(b.copy) - writtenAtMs(a.copy) || Number(isInUse(b.copy)) - Number(isInUse(a.copy)));
  return { ...answers, held, silent, nowMs };
}

function verdict({ held, silent }: Evidence, isFinal: boolean, next?: NextRow): Verdict {
  const isShared = held.some(({ copy }) => !isLocalVolume(copy.driver, copy.options));
  return { finding: { isShared, holders: idsOf(held), silent: silent.map(({ id }) => id), isFinal }, next };
}

function withoutRow(view: View, { id, task }: Question, evidence: Evidence): Verdict {
  const found = verdict(evidence, true);
  if (task === undefined || found.finding.isShared) return found;
  const user = dataUserOf(view, task);
  const isOnlyCopy = user.data.some((data) => data.id === id && data.isOnlyCopy);
  const { held, silent, waitedMs } = evidence;
  const isBriefWaitOver = waitedMs >= surveyTickMs || !silent.some(isListening);
  if (!isOnlyCopy && evidence.isMeasured) return forReader(evidence);
  if (!isOnlyCopy || (isBindFolder(id) && held.length > 0)) return verdict(evidence, isBriefWaitOver);
  const own = isBindFolder(id) ? undefined : nodeThatUsed(view, task, id);
  const ownCopy = held.find(({ node }) => node === own)?.copy;
  const isRunning = stateOf(task) === TaskState.RUNNING;
  const homeAt = (node: Node): Verdict => {
    const unasked = silent.filter((other) => other !== node).map((other) => other.id);
    const row = withStale(view, { ...withHome(view, ownedBy(user, id), node), unasked }, idsOf(held));
    const isGuess = node !== own && unasked.length > 0;
    const warning = `${dataName(id)} has its home on ${nodeName(node)}, although ${silentText(view, unasked)}`;
    return verdict(evidence, true, { row, warning: isGuess ? warning : undefined });
  };
  const isOwnSure = own !== undefined && isRunning && ownCopy !== undefined && isInUse(ownCopy);
  if (isOwnSure) return isBriefWaitOver ? homeAt(own) : verdict(evidence, false);
  const mayAnswer = (node: Node): boolean => (user.policy === "prefer" ? isListening(node) : mayReturn(node, evidence));
  if (waitedMs < firstAnswerMs && silent.some(mayAnswer)) return verdict(evidence, false);
  if (own !== undefined && silent.includes(own)) return homeAt(own);
  const home = lastWritten(held, own?.id) ?? (isRunning && ownCopy ? own : undefined);
  return home === undefined || isBindFolder(id) ? found : homeAt(home);
}

/** A reader prefers the copies that were written last, and gives them no home. */
function forReader(evidence: Evidence): Verdict {
  const { held, silent, waitedMs } = evidence;
  const latest = held.filter(({ copy }) => writtenAtMs(copy) === writtenAtMs(held[0]?.copy ?? copy));
  return verdict({ ...evidence, held: latest }, waitedMs >= firstAnswerMs || !silent.some(isListening));
}

/** The node on which the task runs, or on which its slot last had a container with this volume. */
function nodeThatUsed(view: View, task: Task, id: string): Node | undefined {
  const used = task.nodeId === "" ? lastPlaced(view, task, (other) => !!other.status?.container?.containerId) : task;
  if (used === undefined || !dataUserOf(view, used).data.some((data) => data.id === id)) return undefined;
  return view.table("node").get(used.nodeId);
}

/** The data may have moved since the backup. A home that does not answer stays the home. */
function restored(view: View, row: Volume, evidence: Evidence): Verdict {
  const { held, silent, waitedMs } = evidence;
  if (waitedMs < restoredAnswerMs && silent.some((node) => mayReturn(node, evidence))) return verdict(evidence, false);
  const unasked = silent.map(({ id }) => id);
  const candidates = row.home === "" ? held.filter(({ node }) => !row.stale.includes(node.id)) : held;
  const home = unasked.includes(row.home) ? undefined : lastWritten(candidates, row.home);
  const verified = { ...(home === undefined ? row : withHome(view, row, home)), isUnverified: false, unasked };
  const warning = `after the restore ${dataName(row.id)} has its home on ${homeName(view, verified)}, although ${silentText(view, unasked)}`;
  const isGuess = verified.home !== "" && unasked.some((id) => id !== verified.home);
  return verdict(evidence, true, { row: withCopies(view, verified, evidence), warning: isGuess ? warning : undefined });
}

/** Every copy of forgotten data is stale, also on a node that has rejoined since. */
function forgotten(view: View, row: Volume, evidence: Evidence): Verdict {
  if (evidence.waitedMs < firstAnswerMs && evidence.silent.some(isListening)) return verdict(evidence, false);
  const next = { ...withCopies(view, row, evidence), unasked: [] };
  const isSame = row.unasked.length === 0 && next.stale.toSorted().join() === row.stale.toSorted().join();
  return verdict(evidence, true, isSame ? undefined : { row: next });
}

/** A node that leaves and joins again gets a new id, and keeps its hostname and its volumes. */
function rejoined(view: View, row: Volume, { held }: Evidence): NextRow | undefined {
  const rejoiners = rejoinersOf(view, row);
  const home = lastWritten(held.filter(({ node }) => rejoiners.includes(node)));
  if (home === undefined || row.move !== undefined) return undefined;
  const moved = withHome(view, row, home);
  return { row: { ...moved, stale: moved.stale.filter((id) => id !== row.home) } };
}

/** Nodes with the hostname of a lost home, that joined after it was lost. */
export function rejoinersOf(view: View, row: Volume): readonly Node[] {
  const former = view.table("node").get(row.home);
  if (row.home === "" || (former !== undefined && former.status?.state !== NodeState.DOWN)) return [];
  const afterMs = Math.max(millis(row.meta?.createdAt), former ? millis(former.status?.since) - rejoinSlackMs : 0);
  return [...view.table("node").by("hostname", former?.description?.hostname ?? row.hostname)].filter(
    (node) => isListening(node) && !row.stale.includes(node.id) && millis(node.meta?.createdAt) >= afterMs,
  );
}

/** A copy that turns up later wins only if it was written last and no task is on the home. */
function answeredLate(view: View, row: Volume, evidence: Evidence): NextRow | undefined {
  const { copies, held } = evidence;
  const unasked = row.unasked.filter((id) => !copies.has(id) && view.table("node").get(id) !== undefined);
  if (unasked.length === row.unasked.length || row.move !== undefined) return undefined;
  const late = held.filter(({ node }) => row.unasked.includes(node.id));
  const next = withStale(view, { ...row, unasked }, idsOf(late));
  const rival = lastWritten(late.filter(({ node }) => node.id !== row.home && !row.stale.includes(node.id)));
  const rivals = held.filter(({ node }) => node.id === row.home || late.some((each) => each.node === node));
  const best = copies.has(row.home) ? lastWritten(rivals, row.home) : undefined;
  if (best !== undefined && best.id !== row.home && !isUsedAtHome(view, row))
    return { row: withHome(view, next, best) };
  const other = best !== undefined && best.id !== row.home ? best : rival;
  if (other === undefined || row.warning === undefined) return { row: next };
  const text = `${nodeName(other)} has returned with another copy of ${dataName(row.id)}`;
  return { row: next, warning: `${text}, but tasks use the copy on ${nameOfNode(view, row.home)}` };
}

function isUsedAtHome(view: View, row: Volume): boolean {
  const isUser = (task: Task): boolean => volumesOf(view, task).some(({ id }) => id === row.id);
  return [...view.table("task").by("node", row.home)].some((task) => isWanted(task) && isOnNode(task) && isUser(task));
}

/** The row with exactly the stale copies that the answers show, and those of silent nodes. */
function withCopies(view: View, row: Volume, { copies, held }: Evidence): Volume {
  return withStale(view, { ...row, stale: row.stale.filter((id) => !copies.has(id)) }, idsOf(held));
}

/** An empty copy never wins. The favourite wins a tie, and if its last write is unknown or may be later. */
function lastWritten(held: readonly Held[], favouriteId?: string): Node | undefined {
  const filled = held.filter(({ copy: { usage } }) => usage === undefined || usage.files > 0 || usage.isPartial);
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

function isListening(node: Node): boolean {
  return isAnswering(node) && levelIn(node) >= listLevel;
}

function mayReturn(node: Node, { nowMs }: Evidence): boolean {
  const isLongDown = node.status?.state === NodeState.DOWN && nowMs - millis(node.status.since) > longDownMs;
  return levelIn(node) >= listLevel && !isLongDown;
}

function idsOf(held: readonly Held[]): readonly string[] {
  return held.map(({ node }) => node.id);
}
