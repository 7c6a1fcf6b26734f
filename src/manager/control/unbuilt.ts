// Refuses what Docker can do and Skep cannot yet. The error names it and says what works instead, so nothing is
// accepted and then not done.

import { SwarmError } from "../../base/index.js";
import type { NetworkSpec } from "../../gen/skep/v1/specs.js";
import { isIpv6Config } from "../../model/index.js";

export function notBuilt(what: string, instead: string): SwarmError {
  return new SwarmError("Unimplemented", `${what} not built yet: ${instead}`);
}

/** Refuses networks with options that Skep does not carry out. */
export function refuseUnbuiltNetwork(driver: string, spec: NetworkSpec): void {
  if (driver !== "overlay") throw notBuilt(`swarm networks with driver ${driver} are`, "use driver overlay");
  if (spec.ipamDriver !== "" && spec.ipamDriver !== "default") {
    throw notBuilt(`IPAM drivers as ${spec.ipamDriver} are`, "use driver default");
  }
  if (new Set(spec.ipam.map(isIpv6Config)).size < spec.ipam.length) {
    throw notBuilt("overlay networks with several subnets are", "use a larger one");
  }
}
