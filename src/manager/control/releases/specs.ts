// Builds the spec that a stack rollback gives a service: that of the earlier release, but with the current registry
// login and external secrets. Pure.

import { parseImage } from "../../../base/index.ts";
import type { ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import {
  type PayloadKind,
  payloadUses,
  replicasOf,
  settingUsing,
  stackOf,
  withReplicas,
} from "../../../model/index.ts";
import type { View } from "../../../store/index.ts";
import { certificateUsers } from "../certificates/users.ts";
import { withVersion } from "../payloads/move.ts";
import { versionsOf } from "../payloads/versions.ts";
import { sitePayloadUsers } from "../sites/sites.ts";
import { withSharedVolumes } from "../volumes/replicas.ts";

/**
 * The spec that a rollback gives a service. The restart counter (`forceUpdate`), the registry's login, and the secrets
 * and configs that the stack does not own stay as they are now: an old login or password may have been revoked.
 */
export function restoredSpec(
  view: View,
  released: ServiceSpec,
  present: ServiceSpec | undefined,
  keepsReplicas: boolean,
): ServiceSpec {
  const { task } = released;
  if (task?.container === undefined) return released;
  let { container } = task;
  for (const use of payloadUses(container)) {
    const [current] = versionsOf(view, use.kind, use.name);
    if (current && !followsReleases(view, stackOf(released), use)) container = withVersion(container, use, current.id);
  }
  const { image = "", registryAuth = "" } = present?.task?.container ?? {};
  // The current login applies only if the old image comes from the same registry.
  if (registryAuth && parseImage(image)?.domain === parseImage(container.image)?.domain)
    container = { ...container, registryAuth };
  const spec = { ...released, task: { ...task, container, forceUpdate: (present?.task ?? task).forceUpdate } };
  const replicas = keepsReplicas && present && replicasOf(spec) !== undefined ? replicasOf(present) : undefined;
  return withSharedVolumes(view, replicas === undefined ? spec : withReplicas(spec, replicas), present);
}

/**
 * Whether a rollback brings back the old content of a secret or config. It does not for a certificate, which may have
 * expired, or for a secret that a setting of the swarm names, such as a webhook's URL.
 */
function followsReleases(view: View, stack: string | undefined, use: { kind: PayloadKind; name: string }): boolean {
  // An external secret or config does not belong to the stack's releases.
  if (stackOf(versionsOf(view, use.kind, use.name)[0]?.spec) !== stack) return false;
  // A site's old passwords may have been revoked.
  if (sitePayloadUsers(view, use).length > 0) return false;
  return (
    use.kind === "config" || !(settingUsing(view.cluster?.spec, use.name) || certificateUsers(view, use).length > 0)
  );
}
