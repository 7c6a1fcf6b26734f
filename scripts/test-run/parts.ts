// Divides the release run into parts, and chooses the jobs of a run. Pure.

import type { Job } from "./jobs.ts";
import type { Status } from "./record.ts";

const onHosts = (directories: string): readonly string[] => directories.split(" ").map((name) => `test/e2e/${name}/`);

/** How the names of each part's jobs begin. `npm run test:times -- --check` prints the time of each part. */
export const parts: Readonly<Record<string, readonly string[]>> = {
  ci: [".ci/", "npm run check", "readers of the manual", "test/cli/", "test/seeds", "test/sim/"],
  data: onHosts("backups export volumes"),
  apps: onHosts("apps clients images previews releases shared-swarm week"),
  hosts: onHosts("access certificates cli daily-work jobs managers migration networks nodes services sites ui"),
  machine: onHosts("harness install manual upgrade"),
};

export function partOf({ name }: Job): string | undefined {
  return Object.keys(parts).find((part) => parts[part]?.some((start) => name.startsWith(start)));
}

export interface Choice {
  /** Parts and jobs. Without any, all jobs are chosen. */
  readonly names: readonly string[];
  /** Leaves out the jobs that are likely to pass. */
  readonly isStaleOnly?: boolean | undefined;
  /** Ignores the record. */
  readonly isAgain?: boolean | undefined;
}

/** @throws if a name is neither a part nor a job */
export function named(statuses: readonly Status[], names: readonly string[]): readonly Status[] {
  const hasName = ({ job }: Status, name: string): boolean => job.name === name || partOf(job) === name;
  const unknown = names.find((name) => !statuses.some((status) => hasName(status, name)));
  if (unknown !== undefined)
    throw new Error(`There is no part or job "${unknown}". Use ${Object.keys(parts).join(", ")}, or a job of --list.`);
  return names.length === 0 ? statuses : statuses.filter((status) => names.some((name) => hasName(status, name)));
}

export function jobsToRun(statuses: readonly Status[], { names, isStaleOnly, isAgain }: Choice): readonly Job[] {
  return named(statuses, names)
    .filter(({ state, isMissing }) => isAgain || (isMissing && !(isStaleOnly && state === "likely")))
    .map(({ job }) => job);
}
