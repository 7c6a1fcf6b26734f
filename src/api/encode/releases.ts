// The JSON of a stack's releases. It names the parts of a spec that changed, never their values.

import { wallTime } from "../../base/index.ts";
import {
  type DatedRelease,
  encodeStackState,
  type RestorePointInfo,
  type ServiceRelease,
  type StackHistory,
  type StackRelease,
  type StackReleases,
  type StackRollback,
  timeText,
} from "../../docker/index.ts";
import type { Rights } from "../../gen/skep/v1/access.ts";
import type { JournalEvent } from "../../gen/skep/v1/journal.ts";
import type { Service } from "../../gen/skep/v1/objects.ts";
import type { RestorePoint } from "../../gen/skep/v1/points.ts";
import type { Release } from "../../gen/skep/v1/releases.ts";
import {
  currentRelease,
  holderText,
  pointStateOf,
  type RollbackPlan,
  releasesRunBy,
  Stack,
  stackStateOf,
  type View,
} from "../../manager/control/index.ts";
import { managesStack, type ReleaseResult } from "../../model/index.ts";

/** Without `showsErrors`, errors and restore points are left out, because an error may quote a spec. */
export function encodeStackHistory(stack: Stack, showsErrors: boolean): StackHistory {
  const current = currentRelease(stack);
  const target = stack.rollbackTarget;
  const lock = stack.view.table("stackLock").get(stack.name);
  // If the last deploy failed, these are the services of its file that still do not exist.
  const uncreated = stack.releases[0]?.unsent?.uncreated.filter(({ name }) => !stack.services.has(name)) ?? [];
  return {
    Releases: stack.releases.map((each) =>
      encodeRelease(showsErrors ? each : { ...each, error: "", points: [] }, each === current),
    ),
    Services: [...stack.allServices.values()].map((service) => encodeService(stack, service)),
    Differences: stack.differences().map(({ name, changes }) => ({ Name: name, Changes: changes })),
    ...(uncreated.length > 0 && { Uncreated: uncreated.map(({ name, after }) => ({ Name: name, After: after })) }),
    ...(target && { RollbackTo: target.number }),
    ...(lock && { LockedBy: holderText(lock) }),
    ...encodeStackState(stackStateOf(stack.view, stack.name)),
  };
}

/** The stacks that have releases, by name. Without `asked` names, all of them. */
export function encodeStacks(view: View, rights: Rights, asked: ReadonlySet<string>): readonly StackReleases[] {
  const names = new Set([...view.table("release").all()].map(({ stack }) => stack));
  const results = Map.groupBy(view.table("journalEvent").all(), ({ stack, release }) => `${stack}/${release}`);
  return [...(asked.size > 0 ? names.intersection(asked) : names)].sort().map((Name) => {
    const { Releases, ...rest } = encodeStackHistory(new Stack(view, Name), managesStack(rights, Name));
    return { Name, Releases: Releases.map((each) => withEnd(each, results.get(`${Name}/${each.Number}`))), ...rest };
  });
}

/** Only the journal has the time of a result. It also has the releases of an earlier stack with the same name. */
function withEnd(release: StackRelease, events: readonly JournalEvent[] = []): DatedRelease {
  const times = events.filter(({ action }) => action === release.Result.replace(" ", "-")).map(({ lastMs }) => lastMs);
  const endedMs = Math.max(...times);
  return endedMs >= Date.parse(release.CreatedAt) ? { ...release, EndedAt: timeText(wallTime(endedMs)) } : release;
}

export function encodeRollback({ target, steps, points, warnings }: RollbackPlan, release = 0): StackRollback {
  return {
    To: target.number,
    ...(release > 0 && { Release: release }),
    Steps: steps.map(({ action, kind, name, changes }) => ({
      Action: action,
      Kind: kind,
      Name: name,
      Changes: changes,
      ...(kind === "volume" && { Time: timeText(points.find(({ volume }) => volume === name)?.at) }),
    })),
    Warnings: warnings,
  };
}

function encodeRelease(
  { number, meta, origin, result, error, changed, rollbackTo, points }: Release,
  Current: boolean,
): StackRelease {
  // A restore point has a phase only while it is being taken, and no rollback can use it yet.
  const shown = points.filter(({ phase }) => phase === undefined);
  return {
    Number: number,
    CreatedAt: timeText(meta?.createdAt),
    ...(origin && { Author: origin.author }),
    ...(origin?.commit && { Commit: origin.commit, Subject: origin.subject, Dirty: origin.isDirty }),
    ...(origin?.message && { Message: origin.message }),
    Result: result as ReleaseResult,
    ...(error && { Error: error }),
    Current,
    Changed: changed,
    ...(rollbackTo > 0 && { RollbackTo: rollbackTo }),
    ...(shown.length > 0 && { RestorePoints: shown.map(encodePoint) }),
  };
}

function encodePoint(point: RestorePoint): RestorePointInfo {
  const { volume, at, snapshot, aside, error } = point;
  return {
    Volume: volume,
    State: pointStateOf(point),
    ...(at && { Time: timeText(at) }),
    ...(snapshot && { Snapshot: snapshot }),
    ...(aside && { Copy: aside }),
    ...(error && { Error: error }),
  };
}

function encodeService(stack: Stack, service: Service): ServiceRelease {
  const { wanted, running } = releasesRunBy(stack, service);
  const Running = [...running].sort(([a], [b]) => a - b).map(([Release, tasks]) => ({ Release, Tasks: tasks.length }));
  const sent = stack.deployThatSent(service.name);
  const After = stack.releases[0]?.services.find(({ name }) => name === service.name)?.after ?? [];
  return {
    ID: service.id,
    Name: service.name,
    Release: wanted,
    ...(sent && { SentBy: sent.number }),
    RunsOnce: stack.runsOnce(service),
    ...(service.isPlaceholder && { Placeholder: true }),
    Running,
    ...(After.length > 0 && { After }),
  };
}
