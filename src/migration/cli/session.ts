// What `move start`, `back` and `status` share: the migration that has begun, and the run over many groups.

import { listSome, mapAtMost } from "../../base/index.ts";
import { confirm } from "../../cli/confirm.ts";
import { CliError, ConnectionError } from "../../cli/errors.ts";
import type { Io } from "../../cli/io.ts";
import { isParked, type MigrationStatus } from "../docker/index.ts";
import { swarmInfo } from "./connect.ts";
import type { MigrationHosts } from "./hosts.ts";
import { type GroupRecord, type Journal, readJournal, type ServiceRecord } from "./journal.ts";
import { shown } from "./plan-text.ts";
import { groupsAtOnce, type RunFlags, timeoutMsOf } from "./run-flags.ts";
import { Driver } from "./switch/drive.ts";
import type { Migration } from "./switch/migration.ts";
import type { Importer } from "./switch/perform.ts";
import { MigrationProgress } from "./switch/progress.ts";

export interface Begun {
  readonly status: MigrationStatus;
  /** Undefined: the cluster is not complete yet, or `move copy` has filled it. */
  readonly journal: Journal | undefined;
}

/** Undefined: the first host is not a manager of a Skep swarm with a migration. */
export async function findMigration({ first: { skep } }: MigrationHosts): Promise<Begun | undefined> {
  const info = await swarmInfo(skep).catch((error: unknown) => {
    if (!(error instanceof ConnectionError)) throw error;
  });
  if (info?.LocalNodeState === "locked") throw new CliError("Skep is locked on this manager: run skep swarm unlock");
  if (!info?.ControlAvailable) return undefined;
  const status = await skep.get<MigrationStatus>("/skep/v1/move");
  return status.Active ? { status, journal: await readJournal(skep) } : undefined;
}

export async function requireConsent(question: string, { yes }: RunFlags, io: Io): Promise<void> {
  if (yes !== true && !(await confirm(question, io)))
    throw new CliError(`${io.stdin.isTerminal ? "" : "\n"}Cancelled. In a script, pass --yes.`);
}

/** Returns the named groups, or all groups if `names` is empty. */
export function selectGroups<G extends { readonly name: string }>(
  groups: readonly G[],
  names: readonly string[],
): readonly G[] {
  const unknown = names.find((name) => !groups.some((group) => group.name === name));
  if (unknown === undefined) return groups.filter(({ name }) => names.length === 0 || names.includes(name));
  const known = listSome(
    groups.map(({ name }) => name),
    20,
  );
  throw new CliError(shown(`no such group: ${unknown}${known && ` (the groups are ${known})`}`));
}

export interface GroupSwitch {
  readonly group: GroupRecord;
  readonly direction: "forward" | "back";
}

/**
 * Returns whether all groups have arrived. After a failed migration or Ctrl-C, no further group leaves. The groups on their
 * way go on, because their services may be down.
 */
export async function runSwitches(
  switches: readonly GroupSwitch[],
  migration: Migration,
  importer: Importer,
  flags: RunFlags,
): Promise<boolean> {
  const { io } = migration;
  const progress = new MigrationProgress(
    switches.map(({ group }) => group),
    io,
  );
  const driver = new Driver(migration, { progress, importer, timeoutMs: timeoutMsOf(flags) });
  let isStopping = false;
  const forget = io.onInterrupt(() => {
    forget();
    isStopping = true;
    progress.warn("Finishing the groups that are in progress. Press Ctrl-C again to stop now, and resume later.");
  });
  const switchGroup = async ({ group, direction }: GroupSwitch, onWatch: () => void): Promise<boolean> => {
    if (isStopping && !isUnderway(group)) return false;
    try {
      const hasArrived = await (direction === "forward" ? driver.forward(group, onWatch) : driver.back(group));
      isStopping ||= !hasArrived && direction === "forward";
      return hasArrived;
    } catch (error) {
      isStopping = true;
      throw error;
    }
  };
  // Only so many groups switch at once. A group that already runs in Skep and is merely being watched gives its place
  // to the next, unless the user has set `--parallelism`.
  const run = async (some: readonly GroupSwitch[]): Promise<boolean[]> => {
    const arrivals: Promise<boolean>[] = [];
    const leave = (groupSwitch: GroupSwitch) =>
      new Promise<unknown>((makeRoom, fail) => {
        const arrival = switchGroup(groupSwitch, () => flags.parallelism === undefined && makeRoom(undefined));
        arrivals.push(arrival);
        arrival.then(makeRoom, fail);
      });
    await Promise.allSettled([mapAtMost(some, flags.parallelism ?? groupsAtOnce, leave)]);
    await Promise.allSettled(arrivals);
    return Promise.all(arrivals);
  };
  // A group with a fixed subnet stops in Docker before Skep prepares it. Such groups go last, so that their downtime is
  // not spent competing with the others.
  const isLast = ({ group, direction }: GroupSwitch) =>
    direction === "forward" && group.stopsFirst && !isUnderway(group);
  try {
    const results = [
      ...(await run(switches.filter((groupSwitch) => !isLast(groupSwitch)))),
      ...(await run(switches.filter(isLast))),
    ];
    return results.every(Boolean);
  } finally {
    forget();
    progress.close();
  }
}

export function isUnderway({ state }: GroupRecord): boolean {
  return state === "moving" || state === "returning";
}

/** The services that run in Skep, and that somebody has brought back to life in Docker. */
export function revivedIn(
  groups: readonly GroupRecord[],
  docker: ReadonlyMap<string, { Spec: ServiceRecord["spec"] }>,
) {
  return groups
    .flatMap(({ state, services }) => (state === "skep" ? services : []))
    .filter(({ id, job }) => {
      const spec = docker.get(id)?.Spec;
      return job === undefined && spec !== undefined && !isParked(spec);
    });
}
