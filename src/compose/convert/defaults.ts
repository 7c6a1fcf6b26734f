// Gives the services and networks of a file Docker Compose's defaults. `docker/compose-defaults.ts` has the table.
import { applyComposeDefaults } from "../../docker/index.ts";
import type { StackNetwork } from "./networks.ts";
import type { StackService } from "./service.ts";

export function withComposeDefaults(
  services: readonly StackService[],
  fixedAddresses: readonly string[],
): readonly StackService[] {
  const byName = new Map(services.map((service) => [service.name, service]));
  return services.map((service) => {
    // A `pre_start` step takes some defaults from the service that it precedes.
    const owner = byName.get(service.precedes?.service ?? "") ?? service;
    return {
      ...service,
      pullPolicy: service.pullPolicy ?? { kind: "missing", isDefault: true },
      spec: applyComposeDefaults(service.spec, owner.spec, fixedAddresses),
    };
  });
}

/** Any container can join a bridge network. Backup scripts rely on that, with `docker run --network`. */
export function withNetworkDefaults(network: StackNetwork): StackNetwork {
  const { request } = network;
  return request?.Driver === "overlay" && request.Attachable === undefined
    ? { ...network, request: { ...request, Attachable: true }, isAttachableByDefault: true }
    : network;
}
