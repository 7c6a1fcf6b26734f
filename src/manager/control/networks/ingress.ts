// The rules for the ingress network and for published ports.

import { rpcError } from "../../../base/index.ts";
import { Network } from "../../../gen/skep/v1/objects.ts";
import type { ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import { checkIngressNetworks, checkPortConflicts, usesMesh } from "../../../model/index.ts";
import { ingressOf, portHolders, specOf, type View } from "../../../store/index.ts";
import { checkOwnPorts } from "./own-ports.ts";

/** The ingress network that a swarm gets without asking. */
export function defaultIngress(id: string): Network {
  return Network.fromPartial({ id, name: "ingress", driver: "overlay", spec: { ingress: true } });
}

/** Refuses ports that the service could not get. The spec must name its networks by id. */
export function checkPorts(view: View, serviceId: string, spec: ServiceSpec): void {
  checkOwnPorts(view, serviceId, spec);
  const ports = spec.endpoint?.ports ?? [];
  checkPortConflicts(ports, portHolders(view, serviceId, ports));
  if (!usesMesh(spec)) return;
  if (ingressOf(view) === undefined) {
    throw rpcError("FailedPrecondition", "service needs ingress network, but no ingress network is present");
  }
  checkIngressNetworks(
    spec,
    (spec.task?.networks ?? []).flatMap(({ target }) => view.table("network").get(target) ?? []),
  );
}

export function checkNoIngress(view: View): void {
  const ingress = ingressOf(view);
  if (ingress) throw rpcError("AlreadyExists", `ingress network (${ingress.id}) is already present`);
}

export function checkIngressUnused(view: View): void {
  for (const service of view.table("service").all()) {
    if (!usesMesh(specOf(view, service))) continue;
    throw rpcError(
      "FailedPrecondition",
      `ingress network cannot be removed because service ${service.name} depends on it`,
    );
  }
}
