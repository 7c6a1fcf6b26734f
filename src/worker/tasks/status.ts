// Makes the statuses that this node gives its tasks.

import { wallTime } from "../../base/index.ts";
import type { AnonymousMount, Container, PullProgress } from "../../engine/index.ts";
import { type ContainerStatus, TaskState, type TaskStatus } from "../../gen/skep/v1/objects.ts";
import { pullingText } from "../../model/index.ts";
import { portStatus } from "../container/ports.ts";
import type { ObservedContainer, Report } from "./step.ts";

/** Time between two reports of a pull's progress. */
export const progressMs = 5_000;
/** @limit Volumes: anonymous volumes that a task reports, each with a path of at most 256 characters */
const anonymousPathsMax = 32;
const pathLengthMax = 256;

export function buildTaskStatus(
  report: Report,
  previous: TaskStatus,
  container: ObservedContainer,
  nowMs: number,
): TaskStatus {
  const facts = containerStatus(container, previous.container);
  // A container that starts again stays unhealthy until a check passes.
  const health = report.state === previous.state && report.err === undefined ? previous.container?.health : undefined;
  return {
    timestamp: wallTime(nowMs),
    state: report.state,
    message: report.message,
    err: report.err ?? (health ? previous.err : ""),
    container: facts && (health ?? facts.health) ? { ...facts, health } : facts,
    ports: report.state === TaskState.RUNNING && !("kind" in container) ? portStatus(container.ports) : [],
    appliedAt: undefined,
  };
}

/** Chooses the steps of one task's pull that are reported. */
export class PullProgressThrottle {
  #atMs: number | undefined;
  /** The last message that was reported. The same message again is no progress. */
  #lastMessage = "";

  /** Undefined: nothing is reported now. */
  next(status: TaskStatus, image: string, progress: PullProgress, nowMs: number): TaskStatus | undefined {
    this.#atMs ??= nowMs;
    if (status.state !== TaskState.PREPARING || nowMs - this.#atMs < progressMs) return undefined;
    const next = withProgress(status, image, progress);
    if (next.message === this.#lastMessage) return undefined;
    this.#atMs = nowMs;
    this.#lastMessage = next.message;
    return next;
  }
}

/**
 * The same state with the progress of a pull, so that users see what the task waits for. `timestamp` stays the
 * beginning of the state.
 */
function withProgress(status: TaskStatus, image: string, progress: PullProgress): TaskStatus {
  return { ...status, message: pullingText(image, progressText(progress)) };
}

export function progressText({ status, currentBytes, totalBytes }: PullProgress): string {
  const percent = Math.floor((100 * currentBytes) / totalBytes);
  const amount = totalBytes > 0 ? ` ${megabytes(currentBytes)} of ${megabytes(totalBytes)} MB, ${percent} %` : "";
  return `${status}${amount}`;
}

function megabytes(bytes: number): string {
  return (bytes / 1e6).toFixed(1);
}

function containerStatus(
  container: ObservedContainer,
  previous: ContainerStatus | undefined,
): ContainerStatus | undefined {
  // A value with `kind` stands for a container that is absent or has not been inspected, so the last facts stay.
  if ("kind" in container) return previous;
  const anonymousVolumes = anonymousVolumesIn(container) ?? previous?.anonymousVolumes;
  return {
    containerId: container.id,
    ...pidAndExitCode(container.state),
    anonymousVolumes,
    keptFiles: previous?.keptFiles,
    unnamed: previous?.unnamed,
    hasImageCheck: previous?.hasImageCheck,
    oomKills: previous?.oomKills,
    localRestarts: previous?.localRestarts,
  };
}

/** Adds the anonymous volumes to the stored status of a running task that lacks them. */
export function withAnonymousVolumes(status: TaskStatus, container: ObservedContainer): TaskStatus | undefined {
  if (status.state !== TaskState.RUNNING || "kind" in container || !container.anonymous) return undefined;
  if (status.container === undefined || status.container.anonymousVolumes) return undefined;
  return { ...status, container: { ...status.container, anonymousVolumes: anonymousVolumesIn(container) } };
}

function anonymousVolumesIn({ anonymous }: Container): ContainerStatus["anonymousVolumes"] {
  // A volume that `isKept` is reused for the next task, so it is not reported as anonymous.
  const paths = reportedMounts(anonymous).flatMap(({ path, isKept }) => (isKept ? [] : path));
  return anonymous && { paths };
}

export function reportedMounts(anonymous: Container["anonymous"]): readonly AnonymousMount[] {
  const mounts = anonymous?.mounts.filter(({ path }) => path.length <= pathLengthMax) ?? [];
  return mounts.sort((a, b) => (a.path < b.path ? -1 : 1)).slice(0, anonymousPathsMax);
}

function pidAndExitCode(state: Container["state"]): Pick<ContainerStatus, "pid" | "exitCode"> {
  switch (state.kind) {
    case "running":
    case "paused":
      return { pid: state.pid, exitCode: 0 };
    case "exited":
    case "dead":
      return { pid: 0, exitCode: state.exitCode };
    case "created":
    case "restarting":
    case "removing":
      return { pid: 0, exitCode: 0 };
    default:
      return state satisfies never;
  }
}
