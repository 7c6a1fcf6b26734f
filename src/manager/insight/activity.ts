// Says in a few words what the new tasks of a service do now. A deploy shows that in the service's line.

import { plural } from "../../base/index.ts";
import type { Activity } from "../../docker/index.ts";
import { type Service, type Task, TaskState } from "../../gen/skep/v1/objects.ts";
import {
  isActive,
  isOnNode,
  isStartingText,
  isWanted,
  pullProgressIn,
  startingReasonIn,
  stateOf,
} from "../../model/index.ts";
import { predecessorOf, pullingNodeFor, type View } from "../../store/index.ts";
import { isUpToDate } from "../control/index.ts";
import { waitCauseOf } from "./explain/waits.ts";
import { lastHandoverMs } from "./handover.ts";
import { bySlot, hostname } from "./names.ts";

/** A shorter step is not worth a word. */
const briefMs = 1_000;
/** The scheduler and the nodes answer within this time, also on a busy machine. */
const briefWaitMs = 5_000;
/** A pull has reported its first progress by then, unless it waits for other pulls or for its registry. */
const silentPullMs = 15_000;
/** A large service has many tasks that do the same. */
const examinedMax = 50;
/** The step that holds the service up the most comes first. */
const steps: readonly Activity["Step"][] = ["waiting", "pulling", "preparing", "stopping", "starting"];

interface TaskActivity {
  readonly step: Activity["Step"];
  /** Makes the text. `where`: such as `on h1`. */
  readonly text: (where: string) => string;
  readonly nodeId?: string;
  readonly detail?: string | undefined;
}

/** Undefined: no task has been busy or waiting for more than a moment. */
export function activityOfService(view: View, service: Service, nowMs: number): Activity | undefined {
  const all = [...view.table("task").by("service", service.id)]
    .filter((task) => isActive(task) && stateOf(task) < TaskState.RUNNING && isUpToDate(view, task))
    .sort(bySlot);
  const found = all.slice(0, examinedMax).flatMap((task) => activityOfTask(view, task, nowMs) ?? []);
  const [first] = found.sort((a, b) => steps.indexOf(a.step) - steps.indexOf(b.step));
  if (first === undefined) return undefined;
  const nodes = new Set(found.flatMap(({ step, nodeId }) => (step === first.step ? nodeId : [])));
  const where = nodes.size > 1 ? plural(nodes.size, "node") : hostname(view, first.nodeId ?? "");
  const Text = first.text(all.length > examinedMax ? "on several nodes" : `on ${where}`);
  return { Step: first.step, Text, ...(first.detail && { Detail: first.detail }) };
}

function activityOfTask(view: View, task: Task, nowMs: number): TaskActivity | undefined {
  const { stage, reason, sinceMs } = waitCauseOf(view, task);
  const { nodeId, status } = task;
  // Whether the reason is the node's own status message for the task, such as "preparing".
  const isOwnWord = stage === "node" && reason === status?.message;
  const progress = isOwnWord ? pullProgressIn(reason) : undefined;
  if (progress !== undefined) return pulling(nodeId, progress);
  const ageMs = Math.abs(nowMs - sinceMs);
  // `stage` is what the task waits for. `restart` is its restart delay, and `predecessor` the task that it replaces.
  if (ageMs < briefMs || stage === "restart") return undefined;
  const old = predecessorOf(view, task)?.task;
  const pullingNode = pullingNodeFor(view, task);
  if (pullingNode !== undefined) return pulling(pullingNode, old?.status?.container?.successorPull?.progress);
  if (stage === "predecessor" && old && !isWanted(old) && isOnNode(old))
    return { step: "stopping", text: (where) => `waiting for the old task ${where} to stop`, nodeId: old.nodeId };
  if (isOwnWord && isStartingText(reason))
    return { step: "starting", text: (where) => `starting ${where}`, nodeId, detail: startDetail(task, reason) };
  if (isOwnWord && reason === "preparing")
    return ageMs < silentPullMs ? undefined : { step: "preparing", text: (where) => `preparing ${where}`, nodeId };
  const waitedMs = Math.min(ageMs, Math.abs(nowMs - lastHandoverMs(old ? [old] : [])));
  // A task that waits for its predecessor, or is prepared and held at READY, is only waiting for its turn.
  if (waitedMs < briefWaitMs || stage === "predecessor" || stateOf(task) === TaskState.READY) return undefined;
  return { step: "waiting", text: () => `not started: ${reason}` };
}

function pulling(nodeId: string, detail: string | undefined): TaskActivity {
  return { step: "pulling", text: (where) => `pulling ${where}`, nodeId, detail };
}

function startDetail({ status }: Task, message: string): string | undefined {
  const closed = status?.container?.closedPorts;
  if (closed === undefined) return startingReasonIn(message);
  const instead = closed.listening.length > 0 ? `, only ${closed.listening.join(", ")}` : "";
  return `${closed.ports.join(", ")} is not open yet${instead}`;
}
