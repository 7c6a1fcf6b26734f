// Turns an explanation into sentences: how many tasks run, why others wait, what failed, and what would help.
//
// The leader supplies the facts, and this file only selects and words them. `explanationText` is the whole output of
// `service explain`. `failureText`, `briefOf` and `healthcheckText` are excerpts, for commands that wait for a service.
//
// - These four escape every text first, because errors and logs come from containers. The helpers for single lines do
//   not.
// - A fact appears once. The leader may report it as a note, a hint and a problem, so duplicates are found by their
//   text.
// - Ages count from the explanation's own time, so this machine's clock does not matter.

import { escapeControls, listSome, plural } from "../../base/index.ts";
import {
  countFailing,
  type ExplainedFailure,
  type ExplainedNote,
  type ExplainedWait,
  type Explanation,
  type LackingNodes,
  type ScheduledJob,
  type SiteRoute,
  type TaskOutput,
  type UpdateExplanation,
} from "../../docker/index.ts";
import type { Paint } from "../colour.ts";
import { problemLine } from "../problems.ts";
import { humanDuration, parseTimeMs } from "../words.ts";
import { dataLines } from "./data-text.ts";
import { nodeTable } from "./node-table.ts";
import { networkWarningLine } from "./node-warnings.ts";

export function explanationText(answer: Explanation, paint: Paint): string {
  const explanation = escapeTexts(answer);
  const nowMs = parseTimeMs(explanation.At);
  const { LeftOut, WouldHelp, Update, Problems = [], Notes = [], Hints = [] } = explanation;
  const isProblem = (text: string): boolean => Problems.some(({ Message }) => Message.endsWith(text));
  const lines = [
    headline(explanation),
    ...(explanation.Move?.Conflicts ?? []).map((conflict) => `WARNING: ${conflict}`),
    ...(explanation.Move?.Notes ?? []),
    ...(Update === undefined ? [] : updateLines(withoutRepeatedCause(Update, isProblem))),
    ...Notes.filter(({ Kind, Message }) => Kind !== "warning" || !isProblem(Message)).map((note) =>
      noteLine(note, nowMs),
    ),
    ...explanation.Waits.flatMap((wait) => waitLines(wait, nowMs, paint)),
    ...moreLine(LeftOut.Waits, "task is waiting", "tasks are waiting"),
    ...explanation.Failures.map((failure) => failureLine(failure, explanation, nowMs)),
    ...(Update?.FailedTask && explanation.Failures.length === 0
      ? [`In the failed update, ${failedTaskLine(Update.FailedTask)}`]
      : []),
    ...moreLine(LeftOut.Failures, "slot is failing", "slots are failing"),
    ...(explanation.Outputs ?? []).flatMap(outputLines),
    ...siteLines(explanation),
    ...explanation.Lacking.map(shortageLine),
    ...(explanation.Data === undefined ? [] : dataLines(explanation.Data)),
    ...(explanation.ClientAddress === undefined ? [] : [explanation.ClientAddress]),
    ...(explanation.NetworkWarnings ?? []).map(({ Node, Warnings }) => networkWarningLine(Node, Warnings)),
    ...moreLine(LeftOut.NetworkWarnings ?? 0, "node has network warnings", "nodes have network warnings"),
    ...Hints.filter((hint) => !isProblem(hint)).map((hint) => `Hint: ${hint}`),
  ];
  return `${[...lines, ...problemLines(explanation, lines, nowMs), ...helpLines(WouldHelp)].join("\n")}\n`;
}

/** Cuts the cause off the message of a rollback, if a problem names that cause too. */
function withoutRepeatedCause(update: UpdateExplanation, isProblem: (text: string) => boolean): UpdateExplanation {
  const [, Message, cause] = /^(rollback completed): (.+)$/.exec(update.Message) ?? [];
  return Message && isProblem(`${cause}.`) ? { ...update, Message } : update;
}

/** Leaves out the problems that the `shown` lines have word for word. Their remedies are in `WouldHelp`. */
function problemLines(explanation: Explanation, shown: readonly string[], nowMs: number): readonly string[] {
  const { Problems = [] } = explanation;
  return Problems.filter(({ Message }) => !shown.includes(`WARNING: ${Message}`)).map((problem) => {
    // The reader already has the explanation.
    const Remedies = problem.Remedies.filter((each) => !each.startsWith(`'skep service explain ${explanation.Name}'`));
    const hasNewRemedy = Remedies.some((remedy) => !explanation.WouldHelp.includes(remedy));
    return problemLine({ ...problem, Remedies }, nowMs, hasNewRemedy);
  });
}

/** Only the errors of the tasks, their last output and the fixes. "": no task has failed. */
export function failureText(answer: Explanation): string {
  const { Failures, Update, Outputs = [], WouldHelp } = escapeTexts(answer);
  const failed = [
    ...Failures.filter(({ Recovered }) => !Recovered),
    ...(Update?.FailedTask ? [Update.FailedTask] : []),
  ];
  const distinct = failed.filter((each) => failed.find(({ Error }) => Error === each.Error) === each);
  const lines = [...distinct.map(failedTaskLine), ...Outputs.flatMap(outputLines)];
  return lines.length === 0 ? "" : `${[...lines, ...helpLines(WouldHelp)].join("\n")}\n`;
}

/** The least that a failed deploy says about a service. */
export interface Brief {
  /** `line` has the `reason`, and says whom it concerns. */
  readonly cause: { readonly line: string; readonly reason: string } | undefined;
  readonly outputs: readonly string[];
  readonly fix: string | undefined;
}

export function briefOf(answer: Explanation): Brief {
  const { Failures, Update, Waits, Lacking, Outputs = [], WouldHelp } = escapeTexts(answer);
  const failed = Update?.FailedTask ?? Failures.find(({ Recovered }) => !Recovered);
  const wait = Waits.find(({ Stage }) => Stage === "scheduler" || Stage === "allocator");
  const [cause] = [
    failed ? { line: failedTaskLine(failed), reason: failed.Error } : [],
    wait ? { line: `${wait.Tasks[0]} waits: ${wait.Reason}`, reason: wait.Reason } : [],
    Lacking.map((lacking) => ({ line: shortageLine(lacking), reason: lacking.Reason })),
  ].flat();
  return { cause, outputs: Outputs.slice(0, 1).flatMap(outputLines), fix: helpLines(WouldHelp.slice(0, 1))[0] };
}

/** The failed healthchecks of tasks that still start. "": there are none. */
export function healthcheckText(answer: Explanation): string {
  const checks = (escapeTexts(answer).Outputs ?? []).filter(({ Healthcheck }) => Healthcheck);
  const lines = checks.flatMap((output) => outputLines({ ...output, Log: [] }));
  return lines.map((line) => `${line}\n`).join("");
}

/** The proxy holds requests while a stop-first update waits for a task, so that is no failure yet. */
function siteLines({ Sites = [], Waits, Failures, Update }: Explanation): readonly string[] {
  const isStopping = Waits.some(({ Stage }) => Stage === "predecessor");
  const isStarting = Update?.State === "updating" && Waits.some(({ Stage }) => Stage === "node");
  const isReplacing = Failures.length === 0 && (isStopping || isStarting);
  const held = Sites.filter(({ State, Fault }) => isReplacing && State !== "stopped" && Fault?.Kind === "tasks");
  const lines = Sites.map((site) =>
    held.includes(site) ? `Requests to ${site.URL} are queued until the new task is ready.` : siteLine(site),
  );
  const hint =
    "Hint: A program running as PID 1 may ignore the stop signal. " +
    "Use 'init: true' or --init so that it stops immediately.";
  return held.length > 0 && isStopping ? [...lines, hint] : lines;
}

function siteLine({ URL, State, Nodes, Fault }: SiteRoute): string {
  return `${URL} is ${State}${Fault ? `: ${Fault.Reason}` : ` on ${plural(Nodes.Serving, "node")}`}.`;
}

function failedTaskLine({ Task, Node, Error }: Pick<ExplainedFailure, "Task" | "Node" | "Error">): string {
  return `${Task} failed on ${Node}: ${Error}`;
}

/** Escapes each text of an answer, so that no container, image or label can control the terminal. */
function escapeTexts(answer: Explanation): Explanation {
  const reviver = (_: string, value: unknown): unknown => (typeof value === "string" ? escapeControls(value) : value);
  return JSON.parse(JSON.stringify(answer), reviver) as Explanation;
}

/** `cron, at 03:00:00 UTC (2 hours ago): Started run 5.` */
export function noteLine({ Feature, Kind, Message, At }: ExplainedNote, nowMs: number): string {
  // The time of this note is that of the spec, and would pass for the time of a backup.
  if (Feature === "backup" && Kind === "waiting") return `${Feature}: ${Message}`;
  const when = `${Kind === "action" ? "at" : "since"} ${timeText(At, nowMs)}`;
  return `${Kind === "warning" ? "WARNING: " : ""}${Feature}, ${when}: ${Message}`;
}

function outputLines({ Task, Node, Healthcheck, Log, Missing }: TaskOutput): readonly string[] {
  const task = `${Task} on ${Node}`;
  const quoted = (lines: readonly string[]): readonly string[] => lines.map((line) => `  | ${line}`.trimEnd());
  return [
    ...(Healthcheck === undefined ? [] : [failedCheckLine(task, Healthcheck)]),
    ...quoted(Healthcheck?.Output ?? []),
    ...(Log.length === 0 ? [] : [`The last log lines of ${task}:`, ...quoted(Log)]),
    ...(Missing === undefined ? [] : [`The log of ${task} could not be read: ${Missing}`]),
  ];
}

function failedCheckLine(task: string, { ExitCode, Output }: NonNullable<TaskOutput["Healthcheck"]>): string {
  const end = Output.length === 0 ? " and no output." : ":";
  return `The last health check of ${task} failed with exit code ${ExitCode}${end}`;
}

/** `web: 1 of 3 tasks running, 2 waiting.` A scheduled job shows its schedule instead, unless a run is in progress. */
export function headline({
  Name,
  Mode,
  Running,
  Desired,
  Job,
  Waits,
  LeftOut,
  Failures,
  Verdict,
  Notes = [],
  Problems = [],
}: Omit<Explanation, "At">): string {
  const waiting = Waits.reduce((sum, { TaskCount }) => sum + TaskCount, 0) + LeftOut.Waits;
  const restarted = Failures.filter(({ Recovered }) => Recovered).length;
  const failing = countFailing(Failures, LeftOut.Failures);
  const run = Job?.Schedule?.LastRun;
  if (Job?.Schedule && run?.State !== "running") return scheduleLine(Job.Schedule);
  const counts =
    Job === undefined
      ? [`${Running} of ${plural(Desired, "task")} running`]
      : [`run ${run?.Number ?? Job.Iteration + 1} of the ${Mode}`, completedText(Job), `${Running} running`];
  const parts = [
    ...counts,
    ...(waiting === 0 ? [] : [`${waiting} waiting`]),
    ...(failing === 0 ? [] : [`${failing} failing`]),
    ...(restarted === 0 ? [] : [`${restarted} restarted`]),
  ];
  if (Verdict?.State === "stalled") return `${Name}: ${parts.join(", ")}. It is stalled.`;
  const hasProblem = Problems.some(({ Object: { Type } }) => Type === "service");
  const hasOpenNote = Notes.some(({ Kind }) => Kind !== "action");
  const lacksTasks = Job === undefined && Running < Desired;
  const isHealthy = waiting + failing === 0 && !hasProblem && !hasOpenNote && !lacksTasks;
  return `${Name}: ${parts.join(", ")}.${isHealthy ? " Nothing is waiting." : ""}`;
}

function completedText({ Completed, Total }: NonNullable<Explanation["Job"]>): string {
  return Total === undefined ? `${Completed} completed` : `${Completed} of ${Total} completed`;
}

function scheduleLine({ Name, Schedule, TimeZone, LastRun, NextRunAt }: ScheduledJob): string {
  const last = LastRun === undefined ? "no run yet" : `run ${LastRun.Number} ${LastRun.State}`;
  const next = NextRunAt === undefined ? "paused" : `next run at ${NextRunAt.replace("T", " ").replace("Z", " UTC")}`;
  return `${Name}: scheduled "${Schedule}" (${TimeZone}), ${last}, ${next}.`;
}

export function updateLines({
  State,
  Message,
  Total,
  Done,
  Failed,
  Canaries,
  Next,
}: UpdateExplanation): readonly string[] {
  if (Canaries !== undefined) return [`Canary update: ${Message}.`, `  Next: ${Next}.`];
  // A rollback counts only its own tasks, so "0 failed" would seem to deny the failure that caused it.
  const failures = Failed === 0 && State.startsWith("rollback") ? "" : `, ${Failed} failed`;
  const counts = Total === 0 ? "" : ` (${Done} of ${Total} done${failures})`;
  return [`${updateStateTexts[State] ?? State}: ${Message}${counts}.`, `  Next: ${Next}.`];
}

const updateStateTexts: Readonly<Record<string, string>> = {
  updating: "Update in progress",
  paused: "Update paused",
  rollback_started: "Rollback in progress",
  rollback_paused: "Rollback paused",
  rollback_completed: "Rolled back",
};

const places: Readonly<Record<ExplainedWait["Stage"], string>> = {
  allocator: "in the allocator",
  scheduler: "in the scheduler",
  node: "on its node",
  restart: "to be started again",
  predecessor: "for the task it replaces",
  move: "to be started by the migration",
};

export function waitLines(wait: ExplainedWait, nowMs: number, paint: Paint): readonly string[] {
  const { Stage, State, Reason, Since, Until, Node, TaskCount } = wait;
  const where = Stage === "node" && Node !== undefined ? `at ${Node} (${State})` : places[Stage];
  const until = Until === undefined ? "" : `, until ${timeText(Until, nowMs)} at the latest`;
  const subject = `${listSome(wait.Tasks, namesMax, TaskCount)} ${TaskCount === 1 ? "has" : "have"}`;
  const line = `${subject} been waiting ${where} since ${timeText(Since, nowMs)}${until}: ${Reason}.`;
  return [line, ...nodeTable(wait, paint)];
}

/** `web.1 failed 3 times, last on h2 at TIME: ERROR, exit code 1. It will be restarted at TIME. 2 attempts left.` */
export function failureLine(
  failure: ExplainedFailure,
  service: Pick<Explanation, "Name" | "Job">,
  nowMs: number,
): string {
  const { Task, Node, State, Error, ExitCode, At, Ended, NextAt, AttemptsLeft, GivenUp } = failure;
  const code = ExitCode === undefined || Error.includes(String(ExitCode)) ? "" : `, exit code ${ExitCode}`;
  const where = Ended === 1 ? `on ${Node}` : `${Ended} times, last on ${Node}`;
  const restart = NextAt === undefined ? "It was restarted." : `It will be restarted at ${timeText(NextAt, nowMs)}.`;
  const next = GivenUp ? givenUpText(service) : restart;
  const words = State === "rejected" ? "was rejected" : State;
  const left = AttemptsLeft === undefined || GivenUp ? "" : ` ${plural(AttemptsLeft, "attempt")} left.`;
  return `${Task} ${words} ${where} at ${timeText(At, nowMs)}: ${Error}${code}. ${next}${left}`;
}

function givenUpText({ Name, Job }: Pick<Explanation, "Name" | "Job">): string {
  if (Job?.Schedule) return `It will not be retried in this run. Use 'skep job run ${Name}' to start a new run.`;
  if (Job?.Outdated) return "It belongs to a release that the stack does not run: deploy again to retry it.";
  return `Its restart policy allows no more restarts: 'skep service update --force ${Name}' starts it again.`;
}

export function shortageLine({ Reason, Nodes, NodeCount }: LackingNodes): string {
  return `No task on ${listSome(Nodes, namesMax, NodeCount)}: ${Reason}.`;
}

export function helpLines(hints: readonly string[]): readonly string[] {
  const [first, ...others] = hints;
  if (first === undefined) return [];
  return [`Possible fix: ${[first, ...others.map((hint) => `or ${hint}`)].join(", ")}.`];
}

const namesMax = 10;

function moreLine(amount: number, one: string, many: string): readonly string[] {
  return amount === 0 ? [] : [`… and ${amount} more ${amount === 1 ? one : many}.`];
}

/** `09:14:02 UTC (41 seconds ago)`, with the date if it is not today. */
function timeText(time: string, nowMs: number): string {
  const atMs = parseTimeMs(time);
  const isToday = new Date(atMs).toISOString().slice(0, 10) === new Date(nowMs).toISOString().slice(0, 10);
  const shown = new Date(atMs)
    .toISOString()
    .slice(isToday ? 11 : 0, 19)
    .replace("T", " ");
  const distance = humanDuration(Math.abs(nowMs - atMs)).toLowerCase();
  return `${shown} UTC (${atMs > nowMs ? `in ${distance}` : `${distance} ago`})`;
}
