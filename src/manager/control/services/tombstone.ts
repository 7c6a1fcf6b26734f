// Builds the tombstone of a removed service: the names by which the log commands can still find its logs.

import { millis, truncate } from "../../../base/index.ts";
import type { Service } from "../../../gen/skep/v1/objects.ts";
import { Tombstone } from "../../../gen/skep/v1/tombstone.ts";
import { composeServiceLabel, stackOf } from "../../../model/index.ts";
import { claimsOfRevision, specOf, type View } from "../../../store/index.ts";

const sitesMax = 100;
const keyLengthMax = 256;

export function serviceTombstone(view: View, service: Service): Tombstone {
  const spec = specOf(view, service);
  const revisions = [...view.table("revision").by("service", service.id)].sort((a, b) => b.number - a.number);
  const sites = revisions.flatMap(({ number }) => claimsOfRevision(view, service, number)).map(({ name }) => name);
  const key = spec.task?.container?.labels[composeServiceLabel];
  return Tombstone.fromPartial({
    id: service.id,
    name: service.name,
    createdMs: millis(service.meta?.createdAt),
    stack: stackOf(spec),
    sites: [...new Set(sites)].slice(0, sitesMax),
    composeKey: key && truncate(key, keyLengthMax),
  });
}
