// The record of the release run: one line for each job, with its newest result and the hashes of its inputs. Pure.

import type { Hashes } from "./inputs.ts";
import type { Job } from "./jobs.ts";

export interface Entry extends Hashes {
  readonly hasPassed: boolean;
  readonly seconds: number;
}

/** By the name of the job. */
export type Entries = ReadonlyMap<string, Entry>;

export const recordPath = ".ci/results.tsv";

/** From best to worst. `likely`: it has passed, and some inputs have changed since, but no close ones. */
export const states = ["proved", "likely", "stale", "failed"] as const;
export type State = (typeof states)[number];

export interface Status {
  readonly job: Job;
  readonly state: State;
  /** Whether the release needs a run of this job. A failure is not retried until an input changes. */
  readonly isMissing: boolean;
}

export function statusesOf(jobs: readonly Job[], entries: Entries, hashesOf: (job: Job) => Hashes): readonly Status[] {
  const own = new Map(jobs.map((job) => [job.name, stateOf(entries.get(job.name), hashesOf(job))]));
  return jobs.map((job) => {
    const all = [job.name, ...(job.completedBy ?? [])].map((name) => own.get(name) ?? "stale");
    const state = states.findLast((each) => all.includes(each)) ?? "stale";
    return { job, state, isMissing: all[0] === "stale" || (all[0] === "likely" && !job.soakAreas) };
  });
}

export function isEnough({ job, state }: Status): boolean {
  return state === "proved" || (state === "likely" && job.soakAreas !== undefined);
}

function stateOf(entry: Entry | undefined, now: Hashes): State {
  if (entry?.inputs === now.inputs) return entry.hasPassed ? "proved" : "failed";
  return entry?.hasPassed && entry.closeInputs === now.closeInputs ? "likely" : "stale";
}

export function parseRecord(text: string): Entries {
  const lines = text.split("\n").filter((line) => line !== "");
  return new Map(
    lines.map((line) => {
      const [, name, result, seconds, inputs = "", closeInputs = ""] =
        /^([^\t]+)\t(passed|failed)\t(\d+)\t(\w{16})\t(\w{16})$/.exec(line) ?? [];
      if (name === undefined)
        throw new Error(`${recordPath}: expected a job, passed or failed, seconds and two hashes, but found: ${line}`);
      return [name, { hasPassed: result === "passed", seconds: Number(seconds), inputs, closeInputs }];
    }),
  );
}

/** Leaves out the entries of jobs that no longer exist. */
export function formatRecord(entries: Entries, jobs: readonly Job[]): string {
  return [...entries]
    .filter(([name]) => jobs.some((job) => job.name === name))
    .map(([name, { hasPassed, seconds, inputs, closeInputs }]) =>
      [name, hasPassed ? "passed" : "failed", Math.round(seconds), inputs, `${closeInputs}\n`].join("\t"),
    )
    .sort()
    .join("");
}
