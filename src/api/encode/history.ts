// The kept revisions of a service as JSON.

import { encodeServiceSpec, type ServiceHistory, type ServiceRevision, timeText } from "../../docker/index.js";
import type { Service } from "../../gen/skep/v1/objects.js";
import type { HistoryEntry } from "../../manager/control/index.js";

export function encodeHistory({ id, name }: Service, kept: readonly HistoryEntry[]): ServiceHistory {
  return { ServiceID: id, ServiceName: name, Revisions: kept.flatMap(encodeRevision) };
}

function encodeRevision({ revision, isCurrent, isPrevious, changes }: HistoryEntry): readonly ServiceRevision[] {
  const { spec } = revision;
  if (spec === undefined) return [];
  return [
    {
      Number: revision.number,
      CreatedAt: timeText(revision.meta?.createdAt),
      Image: spec.task?.container?.image ?? "",
      ...(changes && { Changes: changes }),
      Current: isCurrent,
      Previous: isPrevious,
      Spec: encodeServiceSpec(spec),
    },
  ];
}
