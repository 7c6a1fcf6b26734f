// Removes a service. It first records what a later service of the same name will need, such as where its data is.

import type { Service } from "../../../gen/skep/v1/objects.ts";
import { oneOffLifetimeOf, stackOf } from "../../../model/index.ts";
import { bury, keptVolumesOf, specOf, type Transaction } from "../../../store/index.ts";
import { keepRevocationsOfSpec } from "../payloads/revocations.ts";
import type { Forgotten } from "../projects/room.ts";
import { recordRemoval } from "../projects/services.ts";
import { noteRemoval } from "../releases/manual.ts";
import { recordDirectories, recordLeftDirectories } from "../volumes/mounted-directories.ts";
import { recordStackVolumes } from "../volumes/stack-volumes.ts";
import { serviceTombstone } from "./tombstone.ts";

/** `isDown`: `compose down` or `compose rm` asks. Returns the older records that were dropped to make space. */
export function removeService(tx: Transaction, service: Service, isDown = false): Forgotten {
  const spec = specOf(tx, service);
  keepRevocationsOfSpec(tx, spec);
  recordDirectories(tx, { before: spec }, 0);
  recordStackVolumes(tx, service, spec);
  const forgotten = recordRemoval(tx, service, isDown);
  // The tombstone keeps the name for the log commands. A one-off run (`oneOffOf` is its service) leaves none.
  if (!service.oneOffOf) bury(tx, serviceTombstone(tx, service));
  tx.delete("service", service.id);
  // The service's one-off runs go with it, except those that their client removes when it is done.
  for (const run of [...tx.table("service").by("oneOffOf", service.id)])
    if (oneOffLifetimeOf(specOf(tx, run)) !== "client") tx.delete("service", run.id);
  if (!service.oneOffOf) noteRemoval(tx, stackOf(spec));
  // Outside a stack, the next service of this name is unrelated, so it must not inherit the anonymous volumes.
  if (stackOf(spec) === undefined)
    for (const row of keptVolumesOf(tx, spec)) tx.put("volume", { ...row, keptAt: undefined });
  return [...forgotten, ...recordLeftDirectories(tx, service.name, spec)];
}
