// Records in a service's row which of its mounts came from a user with the role `deployer`. The nodes check those
// mounts against the host before each start.

import type { Rights } from "../../../../gen/skep/v1/access.ts";
import type { Service } from "../../../../gen/skep/v1/objects.ts";
import { confinementOfSpec, mountsToCheck } from "../../../../model/index.ts";
import { serviceConfinement, specOf, type View } from "../../../../store/index.ts";

/**
 * Marks a deployer's service with the mounts that nodes must check. The mounts of earlier revisions stay listed,
 * because their tasks may start again and a rollback may return to them.
 */
export function withConfinement(
  view: View,
  service: Service,
  { stacks, grants }: Rights,
  credentialId: string,
): Service {
  const before = service.confinement ?? serviceConfinement(view, service.id);
  const earlier = [...view.table("revision").by("service", service.id)].flatMap(
    ({ spec }) => (spec && confinementOfSpec(before, spec, grants)) ?? [],
  );
  const all = [mountsToCheck(specOf(view, service), grants), ...earlier];
  const volumes = [...new Set(all.flatMap((each) => each.volumes))];
  const readOnlyBinds = [...new Set(all.flatMap((each) => each.readOnlyBinds))];
  return { ...service, confinement: { credentialId, stacks, volumes, readOnlyBinds } };
}
