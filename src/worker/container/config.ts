// Turns a task's spec into the container that an engine creates, with one function per part.

import { SwarmError } from "../../base/index.ts";
import type { CreateContainer, EndpointConfig, HostConfig } from "../../engine/index.ts";
import type { TaskAssignment } from "../../gen/skep/v1/dispatcher.ts";
import type { ContainerSpec, HealthConfig } from "../../gen/skep/v1/specs.ts";
import { crashesEngine, expandContainer, interfaceNameOption, macOf } from "../../model/index.ts";
import { dnsOf, resolvConfTarget } from "../network/dns/settings.ts";
import { type Joining, notJoining, type Place } from "../network/index.ts";
import type { NodeFacts } from "./facts.ts";
import { hostAccessConfig, ownSecurityOptions } from "./host-access.ts";
import { containerMounts } from "./mounts.ts";
import { containerLabels } from "./names.ts";
import { exposedPorts, portBindings } from "./ports.ts";
import { genericEnv, resourceLimits } from "./resources.ts";
import { securityOptions } from "./security.ts";
import { templateFacts } from "./templates.ts";

/**
 * `joining`: how the task joins its overlay networks. @throws SwarmError when the task cannot run as its spec says: it
 * is then rejected with that text.
 */
export function containerConfig(task: TaskAssignment, node: NodeFacts, joining: Joining = notJoining): CreateContainer {
  const containerSpec = task.spec?.container;
  if (!containerSpec || containerSpec.image === "")
    throw new SwarmError("InvalidArgument", "dockerexec: image required");
  const spec = expandContainer(containerSpec, templateFacts(task, node));
  const ports = task.endpoint?.ports ?? [];
  const networks = { ...endpoints(task, joining.places), ...nodeLocalEndpoints(task, joining) };
  const grace = stopGraceSeconds(task);
  return {
    Image: spec.image,
    ...(spec.platform && { Platform: spec.platform }),
    Labels: containerLabels(task, node),
    ...entrypointAndArgs(spec),
    ...unlessEmpty("Env", [...spec.env, ...genericEnv(task.assignedGeneric)]),
    ...(spec.hostname !== "" && { Hostname: spec.hostname }),
    ...(spec.user !== "" && { User: spec.user }),
    ...(spec.dir !== "" && { WorkingDir: spec.dir }),
    ...(spec.tty && { Tty: true }),
    ...(spec.openStdin && { OpenStdin: true }),
    ...(spec.stopSignal !== "" && { StopSignal: spec.stopSignal }),
    ...(grace !== undefined && { StopTimeout: grace }),
    ...(spec.healthcheck && { Healthcheck: healthcheckConfig(spec.healthcheck) }),
    ...unlessEmpty("ExposedPorts", exposedPorts(ports)),
    HostConfig: hostConfig(task, spec, joining),
    ...(Object.keys(networks).length > 0 && { NetworkingConfig: { EndpointsConfig: networks } }),
  };
}

/**
 * The seconds that a task's container has to stop; undefined = the engine's default. Fractions count as a whole second.
 */
export function stopGraceSeconds(task: TaskAssignment): number | undefined {
  const grace = task.spec?.container?.stopGracePeriod;
  return task.stopOverride?.timeoutSeconds ?? (grace && grace.seconds + Math.ceil(grace.nanos / 1e9));
}

/** Converts the command. Swarm's command replaces the image's entrypoint, its args replace the image's command. */
function entrypointAndArgs(spec: ContainerSpec): Pick<CreateContainer, "Entrypoint" | "Cmd"> {
  return { ...unlessEmpty("Entrypoint", spec.command), ...unlessEmpty("Cmd", spec.args) };
}

function healthcheckConfig(health: HealthConfig): NonNullable<CreateContainer["Healthcheck"]> {
  if (crashesEngine(health.test)) {
    throw new SwarmError("InvalidArgument", 'the health check has no command after "CMD": the engine would crash');
  }
  return {
    ...unlessEmpty("Test", health.test),
    ...nanos("Interval", health.interval),
    ...nanos("Timeout", health.timeout),
    ...nanos("StartPeriod", health.startPeriod),
    ...nanos("StartInterval", health.startInterval),
    ...(health.retries > 0 && { Retries: health.retries }),
  };
}

function endpoints(
  { addresses, spec }: TaskAssignment,
  places: readonly Place[],
): Readonly<Record<string, EndpointConfig>> {
  const optionsAt = (ip: string) => {
    const { networkId } = addresses.find((address) => address.ip === ip) ?? {};
    const name = spec?.networks.find(({ target }) => target === networkId)?.driverOptions[interfaceNameOption];
    return name ? { DriverOpts: { [interfaceNameOption]: name } } : {};
  };
  return Object.fromEntries(
    places.map(({ bridge, ip, ip6 }) => [
      bridge,
      { IPAMConfig: { IPv4Address: ip, ...(ip6 && { IPv6Address: ip6 }) }, MacAddress: macOf(ip), ...optionsAt(ip) },
    ]),
  );
}

/**
 * The endpoints in networks of this node. A task with overlay networks gets no aliases here. The engine would answer
 * them in place of the virtual address.
 */
function nodeLocalEndpoints(
  { nodeLocalNetworks, spec }: TaskAssignment,
  { localNames }: Joining,
): Readonly<Record<string, EndpointConfig>> {
  const attachments = new Map(spec?.networks.map((each) => [each.target, each]));
  const hasOverlay = attachments.size > nodeLocalNetworks.length;
  return Object.fromEntries(
    nodeLocalNetworks.map(({ id, name }) => {
      const { aliases = [], driverOptions = {} } = attachments.get(id) ?? {};
      return [localNames?.get(name) ?? name, { Aliases: hasOverlay ? [] : aliases, DriverOpts: driverOptions }];
    }),
  );
}

function hostConfig(task: TaskAssignment, spec: ContainerSpec, { places, localNames, ...offer }: Joining): HostConfig {
  // The primary network is the bridge of the first overlay network, or else the first network of this node.
  const network = places[0]?.bridge ?? localNames?.get(task.networks[0] ?? "") ?? task.networks[0];
  const dns = dnsOf(spec.dns ?? { nameservers: [], search: [], options: [] }, offer);
  const mounts = containerMounts(spec.mounts);
  // `offer` has the DNS settings from Skep's name server, which may include a resolv.conf written for this task.
  const resolvConf =
    offer.resolvConf &&
    ({ Type: "bind", Source: offer.resolvConf, Target: resolvConfTarget, ReadOnly: spec.readOnly } as const);
  return {
    ...(network !== undefined && { NetworkMode: network }),
    ...unlessEmpty("PortBindings", portBindings(task.endpoint?.ports ?? [])),
    ...unlessEmpty("Mounts", [...mounts.Mounts, ...(resolvConf ? [resolvConf] : [])]),
    ...unlessEmpty("Tmpfs", mounts.Tmpfs),
    ...(spec.init !== undefined && { Init: spec.init }),
    ...(spec.readOnly && { ReadonlyRootfs: true }),
    ...unlessEmpty("GroupAdd", spec.groups),
    ...unlessEmpty("ExtraHosts", spec.hosts.flatMap(extraHosts)),
    ...unlessEmpty("Dns", dns.nameservers),
    ...unlessEmpty("DnsSearch", dns.search),
    ...unlessEmpty("DnsOptions", dns.options),
    ...unlessEmpty("CapAdd", spec.capabilityAdd),
    ...unlessEmpty("CapDrop", spec.capabilityDrop),
    ...unlessEmpty("Sysctls", spec.sysctls),
    ...unlessEmpty(
      "Ulimits",
      spec.ulimits.map(({ name, soft, hard }) => ({ Name: name, Soft: soft, Hard: hard })),
    ),
    ...unlessEmpty("SecurityOpt", [...securityOptions(spec.privileges), ...ownSecurityOptions(spec.hostAccess)]),
    ...hostAccessConfig(spec.hostAccess),
    ...(spec.oomScoreAdj !== undefined && { OomScoreAdj: spec.oomScoreAdj }),
    ...(spec.shmSize && { ShmSize: spec.shmSize }),
    ...resourceLimits(task.spec?.resources),
    ...(spec.isolation !== "" && spec.isolation !== "default" && { Isolation: spec.isolation }),
    ...(task.logDriver && { LogConfig: { Type: task.logDriver.name, Config: task.logDriver.options } }),
  };
}

/** `IP name [alias...]`, as in /etc/hosts → `name:ip` for the name and every alias. */
function extraHosts(entry: string): readonly string[] {
  const [ip = "", ...names] = entry.trim().split(/\s+/);
  return names.map((name) => `${name}:${ip}`);
}

/** The field, unless it is empty: an empty list would override the image's or the engine's value. */
function unlessEmpty<K extends string, V extends object>(key: K, value: V): { [P in K]?: V } {
  const size = Array.isArray(value) ? value.length : Object.keys(value).length;
  return (size > 0 ? { [key]: value } : {}) as { [P in K]?: V };
}

function nanos<K extends string>(
  key: K,
  duration: { readonly seconds: number; readonly nanos: number } | undefined,
): { [P in K]?: number } {
  return (duration ? { [key]: duration.seconds * 1e9 + duration.nanos } : {}) as { [P in K]?: number };
}
