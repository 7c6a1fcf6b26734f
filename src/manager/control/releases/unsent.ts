// Makes `stack deploy || service rollback` end on the last good release. A deploy can fail before it sends a service, for
// example on an unknown tag. The rollback then has nothing to undo, and must not undo the release before.

import type { Service } from "../../../gen/skep/v1/objects.js";
import type { StackLock } from "../../../gen/skep/v1/releases.js";
import { isJob, stackOf } from "../../../model/index.js";
import { lastGoodRevisionOf, mayWrite, releasesOf, specOf, type Transaction, type View } from "../../../store/index.js";

/** Notes on the newest release which services a deploy has failed to send. Call it after the lock has ended. */
export function recordUnsent(tx: Transaction, { id, deploy }: StackLock, result?: "converged" | "failed"): void {
  const [newest] = releasesOf(tx, id);
  if (newest === undefined || !mayWrite(tx, "release.unsent")) return;
  if (result === "failed") {
    // A deploy that is refused has not announced its services.
    const services = deploy?.services.filter(({ isPending }) => isPending) ?? newest.services;
    tx.put("release", { ...newest, unsent: { names: services.map(({ name }) => name), version: tx.version } });
  } else if ((result || deploy) && newest.unsent) tx.put("release", { ...newest, unsent: undefined });
}

/** Whether the last attempt to change the service was a deploy that never sent it, and no other revision is better. */
export function staysOnRollback(view: View, service: Service): boolean {
  const spec = specOf(view, service);
  const unsent = releasesOf(view, stackOf(spec) ?? "")[0]?.unsent;
  if (!unsent?.names.includes(service.name) || service.specVersion > unsent.version) return false;
  return !isJob(spec) && (lastGoodRevisionOf(view, service) ?? service.revision) === service.revision;
}

export function stayWarning({ name, previousRevision }: Service): string {
  const further = previousRevision === undefined ? "" : ` Roll back again to return to revision ${previousRevision}.`;
  return `The last deploy failed before it changed ${name}, so the service remains on its current revision.${further}`;
}
