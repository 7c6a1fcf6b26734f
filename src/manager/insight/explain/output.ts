// The last output of tasks that fail, or that do not become healthy. It is read from their nodes for each request, and
// is never stored or logged, because it may hold secrets.

import { messageOf } from "../../../base/index.ts";
import type { Explanation, TaskOutput } from "../../../docker/index.ts";
import type { LogLine, LogReadOptions } from "../../../gen/skep/v1/logs.ts";
import { type Task, TaskState } from "../../../gen/skep/v1/objects.ts";
import {
  isUnhealthy,
  isWanted,
  type LogPart,
  pausedError,
  shownState,
  stateOf,
  statusAtMs,
} from "../../../model/index.ts";
import { taskSpecOf, type View } from "../../../store/index.ts";
import { bySlot, hostname, slotName } from "../names.ts";
import { maskSecrets } from "./mask.ts";

/** The most tasks whose output `service explain` shows. */
export const outputTasksMax = 3;
/** @limit Logs and dashboards: lines of each log and health check in `service explain` */
export const outputLinesMax = 40;
/** Log lines that `service explain` reads, before it shortens stack traces. */
const readLinesMax = 400;
/** The frames of a stack trace that stay. A long trace would push its error out of the last lines. */
const framesMax = 3;
/** The most characters in each line of output in `service explain`. */
export const outputLineMax = 300;
/** The characters of each line that are searched for secrets. Masks shorten a line, so this is more than is shown. */
const searchedMax = 1_000;

export type ReadLogs = (taskId: string, options: LogReadOptions) => AsyncIterable<LogPart>;

export async function outputsOf(view: View, explanation: Explanation, read: ReadLogs): Promise<readonly TaskOutput[]> {
  const outputs = await Promise.all(
    tasksToSample(view, explanation).map((task) => outputOf(view, explanation, task, read)),
  );
  return outputs.filter(({ Healthcheck, Log, Missing }) => Healthcheck ?? Missing ?? Log.length > 0);
}

/**
 * Chooses the tasks whose output is shown. Tasks that have ended come first, but leave room for an unhealthy task.
 */
function tasksToSample(view: View, explanation: Explanation): readonly Task[] {
  const all = [...view.table("task").by("service", explanation.ID)];
  const tasks = all.filter(({ status }) => status?.container?.containerId);
  const ended = endedTasks(tasks, explanation);
  // The output of a paused task explains nothing, and would hide that of a task which fails.
  const live = tasks.filter((task) => isWanted(task) && task.status?.err !== pausedError).sort(bySlot);
  const starting = ended.length === 0 ? live.find((task) => shownState(task) === TaskState.STARTING) : undefined;
  const last = live.find(isUnhealthy) ?? starting;
  return last ? [...ended.filter((task) => task !== last).slice(0, outputTasksMax - 1), last] : ended;
}

/** Chooses one failed task for each error, or else another task whose end needs a cause. */
function endedTasks(tasks: readonly Task[], { Failures, Update, Verdict }: Explanation): readonly Task[] {
  const failed = tasks.filter((task) => stateOf(task) === TaskState.FAILED);
  const listed = Failures.flatMap(({ TaskID }) => failed.find(({ id }) => id === TaskID) ?? []);
  const distinct = listed.filter((task) => listed.find((each) => each.status?.err === task.status?.err) === task);
  if (distinct.length > 0) return distinct.slice(0, outputTasksMax);
  const ofUpdate = tasks.find(({ id }) => id === Update?.FailedTask?.TaskID);
  if (ofUpdate !== undefined) return [ofUpdate];
  // A program that keeps exiting with 0 may say why.
  const exited = Verdict?.Reason === "restarting" ? tasks.filter((task) => stateOf(task) === TaskState.COMPLETE) : [];
  return exited.sort((a, b) => statusAtMs(b) - statusAtMs(a)).slice(0, 1);
}

async function outputOf(view: View, { Name }: Explanation, task: Task, read: ReadLogs): Promise<TaskOutput> {
  const named = { Task: slotName(view, Name, task), TaskID: task.id, Node: hostname(view, task.nodeId) };
  const { log, check, missing } = await lastLines(task.id, read);
  const checked = lineText(check).split("\n").filter(Boolean).slice(-outputLinesMax);
  const logged = withShortTraces(log.map(lineText)).slice(-outputLinesMax);
  const lines = [...checked, ...logged].map((line) => line.trimEnd());
  // The mask comes before the cut, so that no beginning of a secret stays.
  const shown = maskSecrets(lines, secretsOf(view, task), searchedMax).map(truncate);
  const Output = shown.slice(0, checked.length);
  return {
    ...named,
    ...(check && { Healthcheck: { ExitCode: check.healthcheckExitCode ?? 0, Output } }),
    Log: shown.slice(checked.length),
    ...(missing !== undefined && { Missing: missing }),
  };
}

interface LastLines {
  log: readonly LogLine[];
  check?: LogLine;
  missing?: string;
}

async function lastLines(taskId: string, read: ReadLogs): Promise<LastLines> {
  const options = { follow: false, tail: readLinesMax, since: "", stdout: true, stderr: true, healthcheck: true };
  const found: LastLines = { log: [] };
  try {
    for await (const part of read(taskId, options)) {
      if (part.kind === "incomplete") found.missing = part.text;
      for (const line of part.kind === "lines" ? part.lines : []) {
        if (line.healthcheckExitCode === undefined) found.log = [...found.log, line].slice(-readLinesMax);
        else found.check = line;
      }
    }
  } catch (error) {
    found.missing = messageOf(error);
  }
  return found;
}

/** The frames of Node, Java and .NET, of Ruby, and of PHP. They follow their error. */
const frame = /^(?:\s+at |\s+from \S+:\d+|#\d+ )/;

function withShortTraces(lines: readonly string[]): readonly string[] {
  const kept: string[] = [];
  let frames = 0;
  for (const line of lines) {
    frames = frame.test(line) ? frames + 1 : 0;
    if (frames <= framesMax + 1) kept.push(line);
    else kept[kept.length - 1] = `    … ${frames - framesMax} more frames`;
  }
  return kept;
}

function lineText(line: LogLine | undefined): string {
  return new TextDecoder().decode(line?.data);
}

function* secretsOf(view: View, task: Task): Generator<string> {
  const ids = new Set(taskSpecOf(view, task).task?.container?.secrets.map(({ id }) => id));
  for (const id of ids) yield new TextDecoder().decode(view.table("secret").get(id)?.spec?.data);
}

function truncate(line: string): string {
  return line.length > outputLineMax ? `${line.slice(0, outputLineMax)}…` : line;
}
