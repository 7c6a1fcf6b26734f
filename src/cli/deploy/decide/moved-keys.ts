// The conversion moves some keys of a service into the spec of another: a sidecar's ports, sites and names go to the
// owner of its network, and `links` gives an alias to its target. Deploying the service must deploy those keys too, and
// nothing else of the other service. Pure.
import type { Stack, StackService } from "../../../compose/index.js";
import { modelOf, type Service, type ServiceSpec, withContainer, withTemplate } from "../../../docker/index.js";
import { belongsToNetworkOwner, type SidecarOption, sidecarLabel } from "../../../model/index.js";
import { objectName } from "../read/members.js";

export interface Receiver {
  readonly name: string;
  readonly service: StackService;
  readonly present: Service;
  /** The namespaces that a deployed service shares with it, or has shared so far. */
  readonly shares: ReadonlySet<SidecarOption>;
  readonly aliases: ReadonlySet<string>;
}

/** The members that get keys from these services. A member without replicas serves nothing, and gets none. */
export function receiversOf(givers: readonly StackService[], file: Stack, members: readonly Service[]): Receiver[] {
  const inFile = new Map(file.services.map(({ name, spec }) => [name, spec]));
  const inSwarm = new Map(members.map((member) => [objectName(member), member.Spec]));
  // A former owner must give up the ports and sites.
  const shared = givers.flatMap(({ name }) => [
    { to: providerOf(name, "network", inFile), option: "network" } as const,
    { to: providerOf(name, "network", inSwarm), option: "network" } as const,
    { to: providerOf(name, "ipc", inFile), option: "ipc" } as const,
  ]);
  const named = givers
    .flatMap(({ aliases = [] }) => aliases)
    .map(({ service, alias }) => ({ to: providerOf(service, "network", inFile), alias }));
  return file.services.flatMap((service) => {
    const { name } = service;
    const shares = new Set(shared.flatMap(({ to, option }) => (to === name ? option : [])));
    const aliases = new Set(named.flatMap(({ to, alias }) => (to === name ? alias : [])));
    const present = shares.size + aliases.size > 0 ? members.find((each) => objectName(each) === name) : undefined;
    return present && present.Spec.Mode.Replicated?.Replicas !== 0 ? { name, service, present, shares, aliases } : [];
  });
}

/** The service that has the namespace, at the end of a chain of sidecars. */
function providerOf(first: string, option: SidecarOption, specs: ReadonlyMap<string, ServiceSpec>): string {
  const chain = new Set([first]);
  for (const name of chain) {
    const spec = specs.get(name);
    const sidecar = spec && sidecarLabel.of(modelOf(spec));
    if (sidecar?.options.includes(option)) chain.add(sidecar.owner);
  }
  return [...chain].at(-1) ?? first;
}

/**
 * The receiver's present spec with the moved keys. The swarm does not say which service asked for a port or a site, so
 * the owner of a network gets all of those from the file. `networkNames`: by ID.
 */
export function receivedSpec(receiver: Receiver, networkNames: ReadonlyMap<string | undefined, string>): ServiceSpec {
  const { service, present, shares, aliases } = receiver;
  const Networks = present.Spec.TaskTemplate.Networks?.map((attachment) => {
    const name = networkNames.get(attachment.Target) ?? attachment.Target;
    const wanted = service.spec.TaskTemplate.Networks?.find(({ Target }) => Target === name)?.Aliases ?? [];
    const had = attachment.Aliases ?? [];
    if (wanted.every((alias) => had.includes(alias) || !aliases.has(alias))) return attachment;
    // The file's order spares the next deploy an update.
    const listed = wanted.filter((alias) => had.includes(alias) || aliases.has(alias));
    return { ...attachment, Aliases: [...listed, ...had.filter((alias) => !listed.includes(alias))] };
  });
  const named = Networks ? withTemplate(present.Spec, { Networks }) : present.Spec;
  const served = shares.has("network") ? withPortsAndSites(named, service.spec) : named;
  const { IpcMode } = service.spec.TaskTemplate.ContainerSpec?.HostAccess ?? {};
  if (!shares.has("ipc") || IpcMode === undefined) return served;
  return withContainer(served, { HostAccess: { ...served.TaskTemplate.ContainerSpec?.HostAccess, IpcMode } });
}

function withPortsAndSites(spec: ServiceSpec, source: ServiceSpec): ServiceSpec {
  const labels = [
    ...Object.entries(spec.Labels ?? {}).filter(([name]) => !belongsToNetworkOwner(name)),
    ...Object.entries(source.Labels ?? {}).filter(([name]) => belongsToNetworkOwner(name)),
  ];
  const Ports = source.EndpointSpec?.Ports ?? [];
  return { ...spec, Labels: Object.fromEntries(labels), EndpointSpec: { ...spec.EndpointSpec, Ports } };
}
