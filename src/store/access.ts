// The checks that a node makes for a task of a deployer's service.

import type { Confinement } from "../gen/skep/v1/objects.js";
import type { ServiceSpec } from "../gen/skep/v1/specs.js";
import { confinementOfSpec } from "../model/index.js";
import type { View } from "./view.js";

/** A grant or stack that the deployer got since its last change counts at once. Undefined: nothing is checked. */
export function confinementOf(view: View, serviceId: string, spec: ServiceSpec): Confinement | undefined {
  const stored = view.table("service").get(serviceId)?.confinement;
  if (stored === undefined) return undefined;
  const rights = view.table("credential").get(stored.credentialId)?.rights;
  const stacks = stored.stacks.length === 0 ? [] : [...new Set([...stored.stacks, ...(rights?.stacks ?? [])])];
  return confinementOfSpec({ ...stored, stacks }, spec, rights?.grants);
}
