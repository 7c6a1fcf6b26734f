// The flags that choose a snapshot, and the words for one.

import { humanDuration } from "../../../base/index.ts";
import type { SnapshotInfo } from "../../../docker/index.ts";
import { shortSnapshotId, snapshotTime } from "../../../model/index.ts";
import type { Query } from "../../client.ts";
import { CliError } from "../../errors.ts";
import { text } from "../../flags/basic.ts";
import { parseTime } from "../../flags/time.ts";

export const snapshotFlags = {
  at: text(
    "Restore the latest snapshot taken at or before a timestamp (e.g. " +
      '"2026-01-02T13:23:37Z") or relative time (e.g. "36h", "7d")',
  ),
  snapshot: text("Restore the snapshot with this ID"),
};

type Given = { readonly [name in keyof typeof snapshotFlags]?: string | undefined };

/** The query for a snapshot. It refuses an empty value, as an unset shell variable would choose the latest. */
export function snapshotQuery({ at, snapshot }: Given, nowMs: number): Query {
  if (at !== undefined && snapshot !== undefined) throw new CliError("--at and --snapshot cannot be used together");
  if (snapshot === "") throw new CliError("--snapshot requires a snapshot ID from 'skep backup snapshots'");
  return { snapshot, at: at === undefined ? undefined : (parseAt(at, nowMs) / 1_000).toFixed(3) };
}

/** Parses `--at`. A day means its end, so that its backup counts. */
export function parseAt(text: string, nowMs: number): number {
  const atMs = parseTime(text, nowMs, "23:59:59");
  // A sign, or a number without a unit, is a mistake that would choose the latest snapshot.
  if (atMs >= 0 && !/^[+-]|^\d+$/.test(text)) return atMs;
  const forms = 'a time such as "2026-01-02T13:23:37Z" or "2026-01-02", or an age such as "36h" or "7d"';
  throw new CliError(`invalid --at ${JSON.stringify(text.slice(0, 80))}: use ${forms}`);
}

/** `snapshot 1a2b3c4d from 2026-01-02T00:00:00Z (3 hours ago)`, or `standby on h2 with the data from …` */
export function snapshotText({ ID, Time, Kind, Hostname }: SnapshotInfo, nowMs: number): string {
  const timeMs = Date.parse(Time);
  const age = timeMs > nowMs + 60_000 ? "in the future" : `${humanDuration(Math.max(0, nowMs - timeMs))} ago`;
  const source = Kind === "standby" ? `standby on ${Hostname} with the data` : `snapshot ${shortSnapshotId(ID)}`;
  return `${source} from ${snapshotTime(timeMs)} (${age.toLowerCase()})`;
}
