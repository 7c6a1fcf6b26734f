// Numbers, times and states as the pages show them.

import { formatBytes, plural } from "../../../base/index.ts";
import { countTasks, type NodeOverview, type ServiceOverview } from "../../../docker/index.ts";
import type { Health } from "../../board/board.ts";
import { isStopped } from "../../board/select.ts";
import { capitalize, humanDuration } from "../../words.ts";
import type { Period } from "../messages.ts";

export function bytes(size: number): string {
  return formatBytes(size, (value) => Number(value.toFixed(value < 100 ? 1 : 0)));
}

export function rate(bytesPerSecond: number): string {
  return `${bytes(bytesPerSecond)}/s`;
}

export function cores(nanoCpus: number): string {
  return plural(Number((nanoCpus / 1e9).toFixed(2)), "core");
}

/** 100% is one busy core, as in `docker stats`. */
export function cpuPercent(nanoCpus: number): string {
  return `${Number((nanoCpus / 1e7).toFixed(1))}%`;
}

export function ago(atMs: number, nowMs: number): string {
  return nowMs - atMs < 2_000 ? "just now" : `${humanDuration(nowMs - atMs).replace("About ", "")} ago`;
}

/** In the browser's time zone. */
export function clockTime(atMs: number): string {
  const time = new Date(atMs);
  return [time.getHours(), time.getMinutes(), time.getSeconds()].map((part) => `${part}`.padStart(2, "0")).join(":");
}

/** Such as `Mon, Jan 4`. */
export function dayText(atMs: number): string {
  return new Date(atMs).toDateString().replace(/(\w+) (\w+) 0?(\d+).*/, "$1, $2 $3");
}

/** Such as `Jan 4, 2027, 03:00:15`. */
export function dateTimeText(atMs: number): string {
  return `${dateText(atMs)}, ${clockTime(atMs)}`;
}

export function dateText(atMs: number): string {
  return `${dayText(atMs).slice(5)}, ${new Date(atMs).getFullYear()}`;
}

const utcTime = /\b(?:(\d{4}-\d\d-\d\d)[T ])?(\d\d:\d\d(?::\d\d)?)(?:\.\d+)?(?:Z| UTC)\b/g;

/** The daemon and the command line write their sentences in UTC. A time without a date is one of today. */
export function withLocalTimes(text: string, nowMs = Date.now()): string {
  return text.replace(utcTime, (found, date: string | undefined, time: string) => {
    const atMs = Date.parse(`${date ?? new Date(nowMs).toISOString().slice(0, 10)}T${time}Z`);
    if (Number.isNaN(atMs)) return found;
    return `${date ? `${dateText(atMs)}, ` : ""}${clockTime(atMs).slice(0, time.length)}`;
  });
}

/** Leaves out the prefixes of Docker's errors, which are for scripts. */
export function errorText(text: string): string {
  const prefixes =
    /(Error response from daemon|error from daemon in stream|Error grabbing logs): |rpc error: code = \w+ desc = /g;
  return capitalize(text.replace(prefixes, "").trim());
}

/** A label of a time axis: the date at midnight, and otherwise the time. */
export function tickText(seconds: number): string {
  const time = clockTime(1000 * seconds).slice(0, 5);
  return time === "00:00" ? dayText(1000 * seconds).slice(5) : time;
}

/** Such as `Jan 4, 03:00–03:40`. It has seconds only if they matter. */
export function periodText({ since, until }: Period): string {
  const time = (seconds: number): string => clockTime(1000 * seconds).slice(0, until - since < 60 ? 8 : 5);
  const [from, to] = [since, until].map((seconds) => dayText(1000 * seconds).slice(5));
  return from === to ? `${from}, ${time(since)}–${time(until)}` : `${from}, ${time(since)} – ${to}, ${time(until)}`;
}

export function nodeState({ State, Availability, Manager }: NodeOverview, health: Health): string {
  if (health === "busy") return "Joining";
  if (State !== "ready") return capitalize(State);
  if (Manager === "unreachable") return "Unreachable";
  return Availability === "active" ? "Ready" : capitalize(Availability);
}

export function nodeRole({ Manager, Role }: NodeOverview): string {
  return Manager === "leader" ? "Leader" : capitalize(Role);
}

export const updateStates: Readonly<Record<string, string>> = {
  updating: "Updating",
  paused: "Update paused",
  rollback_started: "Rolling back",
  rollback_paused: "Rollback paused",
};

export function serviceState(service: ServiceOverview, health: Health): string {
  if (isStopped(service)) return "Stopped";
  const { Update, Explanation } = service;
  const idle = Explanation.Job?.Schedule ? "Scheduled" : Explanation.Job ? "Complete" : "No tasks";
  const { running, wanted } = countTasks([Explanation]);
  const failed = running === 0 ? "Not running" : "Has a problem";
  const words = { ok: "Running", idle, busy: "Starting", warning: "Degraded", failed };
  if (Update?.Canary) return "Canary update";
  if (health === "failed" && Explanation.Job?.Schedule?.LastRun?.State === "failed") return "Run failed";
  if (Explanation.Job?.Schedule?.LastRun?.State === "lost") return "Run lost";
  const runsAll = running >= wanted && Explanation.Failures.length === 0;
  return updateStates[Update?.State ?? ""] ?? (health === "warning" && runsAll ? "Warning" : words[health]);
}

/** A job counts its completions. */
export function replicas({ Explanation: { Running, Desired, Job } }: ServiceOverview): string {
  return Job ? `${Job.Completed}/${Job.Total ?? Job.Completed + Desired}` : `${Running}/${Desired}`;
}
