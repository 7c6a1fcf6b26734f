// The published ports of a stack.

import { portRange } from "../../base/index.ts";
import type { PortConfig, PortProtocol, PublishMode } from "../../docker/index.ts";
import { Budget } from "../budget.ts";
import { placeText, Warnings } from "../messages.ts";
import { ports as portsShape, rangeOffsets } from "../schema/ports.ts";
import type { Context } from "../schema/shape.ts";
import { textAt, toTree } from "../tree.ts";
import type { Scope } from "./scope.ts";
import { sortedBy, Value } from "./value.ts";

interface Published {
  readonly service: Value;
  readonly port: Value;
  readonly config: PortConfig;
}

/** The ports of the routing mesh that earlier entries have, as `80/tcp`. */
export type TakenPorts = Map<string, Published>;

export function convertPorts(service: Value, taken: TakenPorts, { reading }: Scope): readonly PortConfig[] {
  const given = service.at("ports").items.flatMap((port) => {
    // With this quirk, the file is read as by a Skep version that ignored the address in `127.0.0.1:80:80`.
    const HostIP = reading.quirks?.has("portAddress") ? "" : (textAt(port.tree, "host_ip") ?? "");
    return portConfigs(port, HostIP, reading).map((config) => ({ service, port, config }));
  });
  const hasOneAddress = given.every(({ config }) => config.HostIP === given[0]?.config.HostIP && !isIpv6(config));
  const ports = hasOneAddress ? given : withUsableAddresses(given);
  for (const each of ports) reservePort(each, taken);
  return sortedBy(
    ports.map(({ config }) => config),
    ({ PublishedPort = 0 }) => PublishedPort,
  );
}

/** Reads the values of `run --publish`. @throws ComposeError */
export function parsePorts(texts: readonly string[]): readonly PortConfig[] {
  const context = {
    directory: "/",
    interpolates: true,
    lookup: () => undefined,
    warnings: new Warnings(),
    budget: new Budget(),
  };
  const tree = portsShape.expand(toTree({ file: "--publish", line: 0, key: "" }, texts), context);
  const { items } = new Value(tree, tree.place, context.warnings);
  return items.flatMap((port) => portConfigs(port, textAt(port.tree, "host_ip") ?? "", context));
}

/** Reads the tree itself, because a range has thousands of entries. `app_protocol` is only a hint. */
function portConfigs(port: Value, HostIP: string, context: Context): readonly PortConfig[] {
  const { tree } = port;
  port.accept();
  const { first = 0, length = 1 } = portRange(textAt(tree, "published") ?? "") ?? {};
  if (length > 1) port.warn("every port in the range is forwarded to the target port, not only the first free port");
  const Name = textAt(tree, "name");
  return rangeOffsets(length, context).map((at) => ({
    ...(Name && { Name }),
    Protocol: textAt(tree, "protocol") as PortProtocol,
    TargetPort: Number(textAt(tree, "target")),
    PublishedPort: first + at,
    PublishMode: textAt(tree, "mode") as PublishMode,
    HostIP,
  }));
}

/**
 * Leaves out an address that a wider entry of the same port covers, as `80:80` covers `127.0.0.1:80:80`. The routing
 * mesh has no IPv6, so an IPv6 address is dropped if the port also has IPv4, and is otherwise published in host mode.
 */
function withUsableAddresses(given: readonly Published[]): readonly Published[] {
  const addresses = new Map<string, Set<string | undefined>>();
  for (const { config } of given)
    addresses.set(routeOf(config), (addresses.get(routeOf(config)) ?? new Set()).add(config.HostIP));
  const ipv4 = new Set(given.filter(({ config }) => !isIpv6(config)).map(({ config }) => routeOf(config)));
  return given.flatMap((each) => {
    const { port, config } = each;
    const all = addresses.get(routeOf(config));
    const wider = ["", isIpv6(config) ? "::" : "0.0.0.0"].find((ip) => all?.has(ip));
    if (config.PublishedPort !== 0 && wider !== undefined && wider !== config.HostIP) return [];
    if (config.PublishMode === "host" || !isIpv6(config)) return [each];
    if (ipv4.has(routeOf(config))) {
      port.warn("ignored: the routing mesh does not support IPv6. The port is published on IPv4 only");
      return [];
    }
    port.warn("the routing mesh does not support IPv6, so the port is published only on the nodes that run a task");
    return [{ ...each, config: { ...config, PublishMode: "host" as const } }];
  });
}

const isIpv6 = ({ HostIP = "" }: PortConfig): boolean => HostIP.includes(":");

const routeOf = ({ PublishedPort, TargetPort, Protocol, PublishMode }: PortConfig): string =>
  `${PublishedPort}:${TargetPort}/${Protocol} ${PublishMode}`;

/** Refuses a port of the routing mesh that is taken. One service may publish it on several addresses for one target. */
function reservePort(each: Published, taken: TakenPorts): void {
  const { service, port, config } = each;
  if (config.PublishMode === "host" || config.PublishedPort === 0) return;
  const key = `${config.PublishedPort}/${config.Protocol}`;
  const holder = taken.get(key) ?? each;
  taken.set(key, holder);
  if (holder === each) return;
  const isElsewhere = config.HostIP && holder.config.HostIP && config.HostIP !== holder.config.HostIP;
  if (isElsewhere && holder.service === service && holder.config.TargetPort === config.TargetPort) return;
  const remedy = isElsewhere
    ? "A swarm reserves a port number on all addresses, for one target port of one service. Use another port, or mode: host."
    : "Choose another port.";
  port.refuse(`port ${key} is already published at ${placeText(holder.port.place)}. ${remedy}`);
}
