// Decides the default of `skep.client-address` for a service's published ports. *Strict* means that an outside client
// never appears to come from the task's own subnet.
//
// A running task may admit its clients because they look local. So its service gets that default only with a change
// that replaces the task anyway, and not with a restart or a rollback.

import { PublishMode, type ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import { publicPortsOf, replacesAllTasks } from "../../../model/index.ts";
import { ingressOf, mayWrite, type View } from "../../../store/index.ts";

/** `asked` names its networks by id. Without `stored`, the service is new. */
export function withStrictPorts(view: View, asked: ServiceSpec, stored?: ServiceSpec, isRestart = false): ServiceSpec {
  const { hasStrictPorts: _, ...spec } = asked;
  if (publicPortsOf(spec).length === 0 || !mayWrite(view, "revision.spec.hasStrictPorts")) return spec;
  const keepsOldTasks = stored !== undefined && (isRestart || !replacesAllTasks(stored, spec));
  if (keepsOldTasks && !stored.hasStrictPorts) return spec;
  return returnPathFault(view, spec) === undefined ? { ...spec, hasStrictPorts: true } : spec;
}

/** Says why the replies to a client outside the task's subnets would not return to the routing mesh. */
export function returnPathFault(view: View, spec: ServiceSpec): string | undefined {
  if (!hasPublicMeshPort(spec)) return undefined;
  const networks = spec.task?.networks.flatMap(({ target }) => view.table("network").get(target) ?? []) ?? [];
  // Only an overlay network has a spec.
  const local = networks.find((network) => !network.spec);
  if (local) return `replies could leave through the ${local.driver} network ${local.name}`;
  const routes = networks.length > 0 ? networks : [ingressOf(view)];
  return routes.every((network) => network?.spec?.internal) ? "all its networks are internal" : undefined;
}

export function hasPublicMeshPort(spec: ServiceSpec): boolean {
  return publicPortsOf(spec).some(({ publishMode }) => publishMode === PublishMode.INGRESS);
}
