// Which nodes and services get early warnings.

import { rpcError } from "../../base/index.ts";
import type { NodeSpec, ServiceSpec } from "../../gen/skep/v1/specs.ts";
import { earlyWarningsLabel } from "../labels/early-warnings.ts";
import { type SwarmSettings, settingOf } from "./settings.ts";

export const earlyWarningModes = ["on", "off"] as const;

export function getsEarlyWarnings(swarm: SwarmSettings | undefined, spec: NodeSpec | ServiceSpec | undefined): boolean {
  return settingOf("early-warnings", swarm) === "on" && spec?.annotations?.labels[earlyWarningsLabel.name] !== "off";
}

/**
 * Refuses any value but `off`, such as `false`, which would silence nothing. An unchanged value passes, because earlier
 * versions stored any text.
 */
export function checkEarlyWarningsLabel(spec: NodeSpec, stored: NodeSpec | undefined): void {
  const { name } = earlyWarningsLabel;
  const value = spec.annotations?.labels[name];
  if (value === undefined || value === "off" || value === stored?.annotations?.labels[name]) return;
  throw rpcError("InvalidArgument", `the node label ${name} must be off or unset`);
}
