// Handles the Compose keys that end up in another service's spec. A sidecar's ports, sites and names go to the owner of
// its network, and `links` adds an alias to its target. They must change exactly when the service that has the key in
// the file is deployed. Pure.
//
// For example, `proxy` has `network_mode: service:app` and publishes port 8080, so the port is in the spec of `app`:
//
// 1. The user changes that port to 9090, and also changes the image of `app`.
// 2. `up app` deploys the new image, but `ownerSpec` keeps 8080, and `keptKeyWarnings` says so.
// 3. `up --no-deps proxy` makes `app` a *receiver*: `receivedSpec` gives it port 9090, and changes nothing else in it.

import { isRecord, tryParseJson } from "../../../base/index.ts";
import type { Stack, StackService } from "../../../compose/index.ts";
import {
  modelOf,
  type PortConfig,
  type Service,
  type ServiceSpec,
  withContainer,
  withTemplate,
} from "../../../docker/index.ts";
import {
  belongsToNetworkOwner,
  clientAddressLabel,
  httpRoutes,
  isLoopbackOnly,
  type SidecarOption,
  sidecarLabel,
} from "../../../model/index.ts";
import { objectName } from "../read/members.ts";

/** On the owner of a network: the sidecar that each port and the site come from, as JSON. The others are its own. */
export const originsLabel = "io.skep.moved-keys";

export interface Receiver {
  readonly name: string;
  readonly service: StackService;
  readonly present: Service;
  /** The namespaces that a deployed service shares with it, or has shared so far. */
  readonly shares: ReadonlySet<SidecarOption>;
  readonly aliases: ReadonlySet<string>;
  /** The names of the services that the command deploys, and whose keys the receiver therefore takes from the file. */
  readonly givers: ReadonlySet<string>;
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
  const names = new Set(givers.map(({ name }) => name));
  return file.services.flatMap((service) => {
    const { name } = service;
    const shares = new Set(shared.flatMap(({ to, option }) => (to === name ? option : [])));
    const aliases = new Set(named.flatMap(({ to, alias }) => (to === name ? alias : [])));
    const present = shares.size + aliases.size > 0 ? members.find((each) => objectName(each) === name) : undefined;
    return present && present.Spec.Mode.Replicated?.Replicas !== 0
      ? { name, service, present, shares, aliases, givers: names }
      : [];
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

/** The receiver's present spec with the keys of the deployed services. `networkNames`: by ID. */
export function receivedSpec(
  receiver: Receiver,
  networkNames: ReadonlyMap<string | undefined, string>,
  members: readonly Service[],
): ServiceSpec {
  const { service, present, shares, aliases, givers } = receiver;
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
  const served = shares.has("network")
    ? withPortsAndSite(named, service, members, (origin) => givers.has(origin))
    : named;
  const { IpcMode } = service.spec.TaskTemplate.ContainerSpec?.HostAccess ?? {};
  if (!shares.has("ipc") || IpcMode === undefined) return served;
  return withContainer(served, { HostAccess: { ...served.TaskTemplate.ContainerSpec?.HostAccess, IpcMode } });
}

/** The spec of a deployed service. `left`: the names of the services that the command leaves as they are. */
export function ownerSpec(service: StackService, members: readonly Service[], left: ReadonlySet<string>): ServiceSpec {
  const isKept = (origin: string) => left.has(origin) && members.some((each) => objectName(each) === origin);
  const present = members.find((each) => objectName(each) === service.name);
  return service.movedKeys || present?.Spec.Labels?.[originsLabel]
    ? withPortsAndSite(service.spec, service, members, (origin) => !isKept(origin))
    : service.spec;
}

/**
 * Warns of each sidecar whose ports or site differ between the file and `spec`, which the command gives to their owner.
 * `left`: the keys of the existing services that the command leaves as they are, by name.
 */
export function keptKeyWarnings(
  stack: string,
  owner: StackService,
  spec: ServiceSpec,
  left: ReadonlyMap<string, string>,
): string[] {
  const stored = tryParseJson(spec.Labels?.[originsLabel] ?? "");
  const kept = isRecord(stored) ? stored : {};
  const inFile = originsInFile(owner);
  const effects = [...new Set([...idsOf(spec), ...idsOf(owner.spec)])].flatMap((id) => {
    const [is, wanted] = [spec, owner.spec].map((each) => settingsOf(each, id));
    const origin = inFile.get(id) ?? kept[isSiteLabel(id) ? httpRoutes.name : id];
    const key = origin !== owner.name && left.get(String(origin));
    if (!key || is === wanted) return [];
    // A site's labels are named together.
    const [has, gets] = [spec, owner.spec].map((each) => idsOf(each).includes(isSiteLabel(id) ? httpRoutes.name : id));
    const effect = has === gets ? "keeps its old settings" : has ? "stays open" : "stays closed";
    return { key, text: `${isSiteLabel(id) ? "its site" : `port ${id}`} ${effect}` };
  });
  return [...Map.groupBy(effects, ({ key }) => key)].map(([key, own]) => {
    const texts = [...new Set(own.map(({ text }) => text))].join(", ");
    return `${key} has changed in the Compose file, but this command does not deploy it: ${texts}. Run 'skep compose -p ${stack} up -d ${key}'`;
  });
}

/** Maps a port's ID or a site label to its *origin*: the service under which the Compose file declares it. */
type Origins = ReadonlyMap<string, string>;

/** Gives `base` the file's ports and site where their origin is deployed, and the present ones elsewhere. */
function withPortsAndSite(
  base: ServiceSpec,
  service: StackService,
  members: readonly Service[],
  isDeployed: (origin: string) => boolean,
): ServiceSpec {
  const { name, spec, movedKeys } = service;
  const present = members.find((each) => objectName(each) === name && !each.Placeholder)?.Spec;
  const inFile = originsInFile(service);
  const inSwarm = present ? originsInSwarm(present, inFile, members) : new Map<string, string>();
  const origins = new Map([
    ...[...inSwarm].filter(([, origin]) => !isDeployed(origin)),
    ...[...inFile].filter(([, origin]) => !present || isDeployed(origin)),
  ]);
  // A port or label is *taken* from the file if its origin is deployed, or if the owner is new. If that holds for all
  // of them, nothing has to be mixed with the present spec.
  const isTaken = (id: string): boolean => inFile.has(id) && (!present || isDeployed(inFile.get(id) ?? ""));
  const isWhole = [...inFile.keys(), ...origins.keys()].every(isTaken);
  const Ports = isWhole ? portsOf(spec) : mixPorts(portsOf(spec), portsOf(present), origins, isTaken);
  const site = isWhole ? siteLabelsOf(spec) : mixSite(spec, present, origins, isTaken);
  // The default of the client address label depends on whether a port is public. So the file's value applies only if
  // the resulting ports agree with the file on that.
  const hasPublic = (ports: readonly PortConfig[]) => ports.some(({ HostIP }) => !isLoopbackOnly(HostIP));
  const source = hasPublic(Ports) === hasPublic(portsOf(spec)) ? spec : present;
  const address = source?.Labels?.[clientAddressLabel];
  const moved = [...origins]
    .filter(([id, origin]) => origin !== name && isTracked(id))
    .sort(([a], [b]) => (a < b ? -1 : 1));
  const labels = [
    ...Object.entries(base.Labels ?? {}).filter(([label]) => !belongsToNetworkOwner(label) && label !== originsLabel),
    ...site,
    ...(address === undefined ? [] : [[clientAddressLabel, address]]),
    ...(movedKeys || moved.length > 0 ? [[originsLabel, JSON.stringify(Object.fromEntries(moved))]] : []),
  ];
  const EndpointSpec = Ports.length + portsOf(base).length > 0 && { ...base.EndpointSpec, Ports };
  return { ...base, Labels: Object.fromEntries(labels), ...(EndpointSpec && { EndpointSpec }) };
}

function originsInFile({ name, spec, movedKeys = [] }: StackService): Origins {
  const moved = new Map(
    movedKeys.flatMap(({ service, ports, labels }) =>
      [...ports.map(idOf), ...labels].map((id) => [id, service] as const),
    ),
  );
  return new Map(idsOf(spec).map((id) => [id, moved.get(id) ?? name]));
}

/** Without stored origins, a key that is not in the file has none, so any deploy removes it. */
function originsInSwarm(present: ServiceSpec, inFile: Origins, members: readonly Service[]): Origins {
  const { Name: name = "" } = present;
  const stored = tryParseJson(present.Labels?.[originsLabel] ?? "");
  const specs = new Map(members.map((member) => [objectName(member), member.Spec]));
  const isShared = [...specs.keys()].some((other) => other !== name && providerOf(other, "network", specs) === name);
  // The label names the sidecars' keys. Without it, all keys are the owner's, unless a sidecar shares its network.
  const originOf = (id: string): unknown =>
    isRecord(stored) ? (stored[id] ?? name) : isShared ? inFile.get(id) : name;
  return new Map(
    idsOf(present)
      .filter(isTracked)
      .flatMap((id) => (typeof originOf(id) === "string" ? [[id, String(originOf(id))] as const] : [])),
  );
}

/** Keeps an order that spares the next deploy an update: the present one if nothing changes, and else the file's. */
function mixPorts(
  wanted: readonly PortConfig[],
  present: readonly PortConfig[],
  origins: Origins,
  isTaken: (id: string) => boolean,
): readonly PortConfig[] {
  const ids = new Set([...wanted, ...present].map(idOf).filter((id) => origins.has(id)));
  const mixed = [...ids].flatMap((id) => (isTaken(id) ? wanted : present).filter((port) => idOf(port) === id));
  return textOf(mixed) === textOf(present) ? present : mixed;
}

function textOf(ports: readonly PortConfig[]): string {
  return ports
    .map((port) => [idOf(port), port.TargetPort, port.HostIP || "", port.PublishMode ?? "ingress"].join())
    .sort()
    .join();
}

/** A text that is equal for two specs if they agree on this port or label. */
function settingsOf(spec: ServiceSpec, id: string): string | undefined {
  return isSiteLabel(id) ? spec.Labels?.[id] : textOf(portsOf(spec).filter((port) => idOf(port) === id));
}

/** A site comes with all its labels, whichever service has them, so that it never opens without its protection. */
function mixSite(
  spec: ServiceSpec,
  present: ServiceSpec | undefined,
  origins: Origins,
  isTaken: (id: string) => boolean,
) {
  if (isTaken(httpRoutes.name)) return siteLabelsOf(spec);
  if (!origins.has(httpRoutes.name)) return [];
  return [...siteLabelsOf(present), ...siteLabelsOf(spec).filter(([label]) => isTaken(label))];
}

const isSiteLabel = (label: string): boolean => label.startsWith(httpRoutes.name);
/** Origins are stored for each port, and for the routes label on behalf of all labels of the site. */
const isTracked = (id: string): boolean => id === httpRoutes.name || !isSiteLabel(id);
const siteLabelsOf = (spec: ServiceSpec | undefined) =>
  Object.entries(spec?.Labels ?? {}).filter(([label]) => isSiteLabel(label));
const portsOf = (spec: ServiceSpec | undefined): readonly PortConfig[] => spec?.EndpointSpec?.Ports ?? [];
const idsOf = (spec: ServiceSpec) => [...portsOf(spec).map(idOf), ...siteLabelsOf(spec).map(([label]) => label)];

/** `8080/tcp`, or `:80/tcp` if the swarm chooses the published port. */
const idOf = ({ PublishedPort, TargetPort, Protocol = "tcp" }: PortConfig): string =>
  `${PublishedPort || `:${TargetPort}`}/${Protocol}`;
