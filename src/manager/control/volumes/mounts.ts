// Refuses a spec whose mounts would cost data.

import type { ServiceSpec } from "../../../gen/skep/v1/specs.js";
import type { View } from "../../../store/index.js";
import { requireNoRival } from "./rivals.js";

/** `before`: the spec that this spec replaces. */
export function checkMountedData(view: View, spec: ServiceSpec, before?: ServiceSpec): void {
  requireNoRival(view, spec, before);
}
