// Puts the last hour of a site's requests beside the changes of its service.

import { millis } from "../../../base/index.ts";
import type { SiteChangeMark, SiteHistory } from "../../../docker/index.ts";
import type { Service } from "../../../gen/skep/v1/objects.ts";
import { stackOf } from "../../../model/index.ts";
import { releasesOf, specOf, type View } from "../../../store/index.ts";
import type { Control } from "../../control/index.ts";

export function siteHistory(control: Control, service: Service, nowMs: number): SiteHistory {
  const points = control.proxies()?.requests.historyOf(service.id) ?? [];
  const short = (value: number | undefined) => (value === undefined ? null : Number(value.toPrecision(4)));
  return {
    Times: points.map(({ atMs }) => toSeconds(atMs)),
    RequestsPerSecond: points.map(({ rates }) => short(rates?.requests)),
    ErrorsPerSecond: points.map(({ rates }) => short(rates?.errors)),
    ResponseMs: points.map(({ responseMs }) => short(responseMs)),
    Changes: siteChanges(control.view, service).filter(({ Time }) => Time >= toSeconds(nowMs) - 3_600),
  };
}

/** A release reaches the service when it makes the revision, which may be long after its start, as after a migration. */
export function siteChanges(view: View, service: Service): readonly SiteChangeMark[] {
  const revisions = [...view.table("revision").by("service", service.id)];
  const madeMs = new Map(revisions.map(({ number, meta }) => [number, millis(meta?.createdAt)]));
  const released = releasesOf(view, stackOf(specOf(view, service)) ?? "").flatMap((release) => {
    const Revision = release.services.find(({ serviceId }) => serviceId === service.id)?.revision;
    if (Revision === undefined || !release.origin || !release.changed.includes(service.name)) return [];
    const atMs = Math.max(millis(release.meta?.createdAt), madeMs.get(Revision) ?? 0);
    return { Time: toSeconds(atMs), Revision, Release: release.number };
  });
  const others = [...madeMs]
    .map(([Revision, atMs]) => ({ Time: toSeconds(atMs), Revision }))
    .filter(({ Revision }) => !released.some((each) => each.Revision === Revision));
  const marks = [...released, ...others].sort((a, b) => a.Time - b.Time);
  // A rollback can return to an earlier revision without making a new one, so it gets a mark of its own.
  const rolledBackAt = service.rolledBack && service.updateStatus?.completedAt;
  if (!rolledBackAt || marks.at(-1)?.Revision === service.revision) return marks;
  return [...marks, { Time: toSeconds(millis(rolledBackAt)), Revision: service.revision, RolledBack: true }];
}

function toSeconds(ms: number): number {
  return Math.round(ms / 1000);
}
