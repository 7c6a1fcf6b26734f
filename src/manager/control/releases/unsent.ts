// Makes `stack deploy || service rollback` end on the last good release, even if the deploy never changed the service.
//
// 1. Release 3 runs `web:3`. A deploy of `web:4` fails early, for example in its build.
// 2. `recordUnsent` notes that it has left `web` unchanged.
// 3. The script runs `service rollback`, which would return to `web:2`. `staysOnRollback` makes it keep `web:3` and
//    fail.

import { millis, SwarmError, wallTime } from "../../../base/index.ts";
import type { Service } from "../../../gen/skep/v1/objects.ts";
import type { DeployedService } from "../../../gen/skep/v1/releases.ts";
import { isJob, stackOf } from "../../../model/index.ts";
import { lastGoodRevisionOf, releasesOf, specOf, type Transaction, type View } from "../../../store/index.ts";

/** The time after a failed deploy in which its user's `service rollback` undoes only that deploy. */
const followUpMs = 600_000;

interface FailedDeploy {
  readonly author: string;
  /** 0 if the deploy made no release. */
  readonly release: number;
  /** The services of its file. */
  readonly services?: readonly DeployedService[] | undefined;
}

/** Notes on the newest release which services a failed deploy left unchanged, and which it did not create. */
export function recordUnsent(
  tx: Transaction,
  name: string,
  { author, release, services = [] }: FailedDeploy,
  nowMs: number,
): void {
  const releases = releasesOf(tx, name);
  const [newest] = releases;
  if (newest === undefined) return;
  const changed = new Set(releases.find(({ number }) => number === release)?.changed);
  const members = new Set(newest.services.map((each) => each.name));
  const names = [...members.difference(changed)];
  const uncreated = services.filter((each) => each.isPending && !members.has(each.name));
  tx.put("release", {
    ...newest,
    unsent: { names, uncreated, version: tx.version, author, failedAt: wallTime(nowMs) },
  });
}

export function forgetUnsent(tx: Transaction, name: string): void {
  const [newest] = releasesOf(tx, name);
  if (newest?.unsent) tx.put("release", { ...newest, unsent: undefined });
}

/** Whether the user's deploy has just failed without changing the service, and no other revision is better. */
export function staysOnRollback(view: View, service: Service, user: string | undefined, nowMs: number): boolean {
  const spec = specOf(view, service);
  const unsent = releasesOf(view, stackOf(spec) ?? "")[0]?.unsent;
  // The failed deploy has changed this service after all, or somebody has changed it since.
  if (!unsent?.names.includes(service.name) || service.specVersion > unsent.version) return false;
  if (user !== unsent.author || nowMs - millis(unsent.failedAt) > followUpMs) return false;
  // If an earlier revision is the last one that worked, the rollback should return to that.
  return !isJob(spec) && (lastGoodRevisionOf(view, service) ?? service.revision) === service.revision;
}

export function stayError({ name, previousRevision }: Service): SwarmError {
  const further = previousRevision === undefined ? "" : ` Roll back again to return to revision ${previousRevision}.`;
  const text = `nothing was rolled back: the last deploy failed before it changed ${name}, so the service remains on its current revision.`;
  return new SwarmError("FailedPrecondition", text + further);
}
