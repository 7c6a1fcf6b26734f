// Warns of a service that missed a rotation. A rollback of the service, or of its canaries, goes back to the old value.

import { type Service } from "../../gen/skep/v1/objects.ts";
import type { ServiceSpec } from "../../gen/skep/v1/specs.ts";
import { type Note, payloadKinds, payloadName, referencesOf } from "../../model/index.ts";
import type { View } from "../../store/index.ts";
import { servicesKeeping, versionsOf } from "../control/index.ts";

export function oldPayloadNotes(view: View, { task }: ServiceSpec): readonly Note[] {
  return (["secret", "config"] as const).flatMap((kind) => {
    // The current version comes first, so any later position is an old one.
    const old = referencesOf(task?.container, kind).filter(({ id, name }) =>
      versionsOf(view, kind, name).some((version, at) => at > 0 && version.id === id),
    );
    return [...new Set(old.map(({ name }) => name))].map((name) => ({
      feature: kind,
      kind: "warning",
      reason: "old-version",
      message: `The service uses an old version of the ${kind} ${name}. Deploy its stack again, or repeat 'skep ${kind} rotate ${name}' with the current value.`,
    }));
  });
}

/** Names the removed secrets and configs whose values stay for the service. */
export function removedPayloadNotes(view: View, service: Service): readonly Note[] {
  const specs = Array.from(view.table("revision").by("service", service.id), ({ spec }) => spec);
  return payloadKinds.flatMap((kind) =>
    [...new Set(specs.flatMap((spec) => referencesOf(spec?.task?.container, kind).map(({ id }) => id)))]
      .flatMap((id) => view.table(kind).get(id) ?? [])
      .filter((row) => row.removedAt && servicesKeeping(view, kind, row).includes(service.name))
      .map((row) => ({
        feature: kind,
        kind: "warning",
        reason: "removed",
        message: `The ${kind} ${payloadName(row)} was removed, but tasks still need it. Skep erases its value once an update has replaced them.`,
      })),
  );
}
