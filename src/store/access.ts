// Derives which mounts of a service its node must check, because a user with the role `deployer` has chosen them.

import type { Confinement } from "../gen/skep/v1/objects.ts";
import type { ServiceSpec } from "../gen/skep/v1/specs.ts";
import { confinementOfSpec } from "../model/index.ts";
import { withPreviews } from "./previews.ts";
import type { View } from "./view.ts";

/** The mounts of this spec to check, or undefined if none. A grant that the deployer got later counts at once. */
export function confinementOf(view: View, serviceId: string, spec: ServiceSpec): Confinement | undefined {
  const whole = serviceConfinement(view, serviceId);
  const grants = view.table("credential").get(whole?.credentialId ?? "")?.rights?.grants;
  return whole && confinementOfSpec(withPreviews(view, whole), spec, grants);
}

/**
 * The service's *confinement*: its deployer's credential and stacks, and the mounts to check. Stacks that the deployer
 * has been granted since are added. Undefined: no deployer has changed the service.
 */
export function serviceConfinement(view: View, serviceId: string): Confinement | undefined {
  const stored = view.table("service").get(serviceId)?.confinement;
  if (stored === undefined || stored.stacks.length === 0) return stored;
  const rights = view.table("credential").get(stored.credentialId)?.rights;
  return { ...stored, stacks: [...new Set([...stored.stacks, ...(rights?.stacks ?? [])])] };
}
