// The labels that mark a service with Docker Compose's defaults, whose replicas keep their containers across restarts,
// and a few related labels.

import type { ServiceSpec } from "../../gen/skep/v1/specs.ts";
import { stackOf } from "../access/confinement/stacks.ts";

export const defaultsLabel = "skep.stack.defaults";

/** With the value `restart`, a container that `docker stop` or `docker restart` ends has failed, even with exit code 0. */
export const stoppedLabel = "skep.stack.on-stop";

/** A node sets it to the stack's name on the containers of a deployer that is limited to some stacks. */
export const confinedLabel = "skep.stack.confined";

/** The Docker CLI's `stack deploy` replaces the whole spec, and knows only Swarm's defaults. */
export function lostDefaultsWarning(spec: ServiceSpec, before: ServiceSpec | undefined): string | undefined {
  if (!before?.annotations?.labels[defaultsLabel] || spec.annotations?.labels[defaultsLabel]) return undefined;
  return `${spec.annotations?.name} loses Compose's defaults, such as the client's IP address on published ports. Run 'skep compose -p ${stackOf(before)} up' to restore them.`;
}

/** On a container in the host's network: the fixed addresses that its node must reach, separated by commas. */
export const hostRoutesLabel = "skep.stack.host-routes";
