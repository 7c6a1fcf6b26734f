// Keeps production services from resolving a preview's short names on a shared network. Skep's name server hides most
// of them, but Docker Engine itself resolves hostnames, and aliases on node-local networks. Those are prefixed or
// refused here.

import type { Stack } from "../../../compose/index.ts";
import { type Network, type ServiceSpec, withContainer, withTemplate } from "../../../docker/index.ts";

const hostnameLengthMax = 63;

/**
 * Rejects short names on a shared network that is local to each node, such as a bridge. Docker Engine resolves those,
 * so Skep cannot hide them from production. A service that also joins an overlay network has no aliases there.
 */
export function previewNetworkRefusal(
  { name, services, networks }: Stack,
  present: readonly Network[],
): string | undefined {
  const drivers = new Map([
    ...networks.map((each) => [each.name, each.request?.Driver || "overlay"] as const),
    ...present.filter(({ Scope }) => Scope === "swarm").map(({ Name, Driver }) => [Name, Driver] as const),
  ]);
  for (const { spec, origin } of services) {
    const [shared] = sharedNetworksOf(spec, name);
    if (!shared || spec.TaskTemplate.Networks?.some(({ Target = "" }) => drivers.get(Target) === "overlay")) continue;
    return (
      `${origin}: other containers on the network ${shared.Target} would resolve ${shared.Aliases?.[0]} to this preview. ` +
      "Also attach the service to an overlay network, such as default."
    );
  }
  return undefined;
}

/** The engine's predefined networks have no aliases, and resolve no names. */
function sharedNetworksOf({ TaskTemplate }: ServiceSpec, stack: string) {
  return (
    TaskTemplate.Networks?.filter(({ Target, Aliases }) => Aliases?.length && !Target?.startsWith(`${stack}_`)) ?? []
  );
}

/** Docker Engine resolves a hostname for all containers of a network. As an alias, it is visible only to the preview. */
export function withOwnHostname(spec: ServiceSpec, stack: string): ServiceSpec {
  const name = spec.TaskTemplate.ContainerSpec?.Hostname;
  if (!name || name.startsWith(stack) || sharedNetworksOf(spec, stack).length === 0) return spec;
  const Hostname = `${stack}-${name}`;
  // A template such as `{{.Task.Slot}}` cannot be an alias, and must not be cut.
  if (name.includes("{{")) return withContainer(spec, { Hostname });
  const Networks = (spec.TaskTemplate.Networks ?? []).map((each) =>
    each.Aliases?.length ? { ...each, Aliases: [...new Set([...each.Aliases, name])] } : each,
  );
  return withTemplate(withContainer(spec, { Hostname: Hostname.slice(0, hostnameLengthMax) }), { Networks });
}
