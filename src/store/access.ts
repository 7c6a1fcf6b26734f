// Derives which mounts of a service its node must check, because a user with the role `deployer` has chosen them.

import type { Confinement } from "../gen/skep/v1/objects.ts";
import type { ServiceSpec } from "../gen/skep/v1/specs.ts";
import { confinementOfSpec } from "../model/index.ts";
import { withPreviews } from "./previews.ts";
import type { View } from "./view.ts";

/** The mounts to check. A grant that the deployer got since its last change counts at once. Undefined: none. */
export function confinementOf(view: View, serviceId: string, spec: ServiceSpec): Confinement | undefined {
  const whole = serviceConfinement(view, serviceId);
  const grants = view.table("credential").get(whole?.credentialId ?? "")?.rights?.grants;
  return whole && confinementOfSpec(withPreviews(view, whole), spec, grants);
}

/** The mark of a service, with the stacks that its deployer got since. Undefined: no deployer has changed it. */
export function serviceConfinement(view: View, serviceId: string): Confinement | undefined {
  const stored = view.table("service").get(serviceId)?.confinement;
  if (stored === undefined || stored.stacks.length === 0) return stored;
  const rights = view.table("credential").get(stored.credentialId)?.rights;
  return { ...stored, stacks: [...new Set([...stored.stacks, ...(rights?.stacks ?? [])])] };
}
