// The published ports of a stack.
import type { PortConfig, PortProtocol, PublishMode } from "../../docker/index.js";
import { placeText } from "../messages.js";
import { portRange } from "../schema/ports.js";
import { defined, sortedBy, type Value } from "./value.js";

/** The ports of the routing mesh that earlier services have, as `80/tcp`. */
export type TakenPorts = Map<string, Value>;

export function portsOf(service: Value, taken: TakenPorts): readonly PortConfig[] {
  const given = service.at("ports").items;
  const ipv4 = new Set(given.filter((port) => !isIpv6(port)).map(mappingOf));
  const ports = given.flatMap((port) => {
    const Protocol = port.at("protocol").word<PortProtocol>();
    const PublishMode = port.at("mode").word<PublishMode>();
    if (PublishMode === "ingress" && isIpv6(port) && ipv4.has(mappingOf(port)))
      return port.ignore("the routing mesh has no IPv6. The port is open for IPv4") ?? [];
    const published = port.at("published");
    const { first = 0, length = 1 } = portRange(published.text ?? "") ?? {};
    if (length > 1) published.warn(`every port of the range leads to the target, not only the first free port`);
    return Array.from({ length }, (_, at) => {
      const PublishedPort = first + at;
      if (PublishMode === "ingress" && PublishedPort !== 0) take(`${PublishedPort}/${Protocol}`, port, taken);
      return defined({
        Name: port.at("name").text,
        Protocol,
        TargetPort: port.at("target").number,
        PublishedPort,
        PublishMode,
        HostIP: port.at("host_ip").text ?? "",
      });
    });
  });
  return sortedBy(ports, ({ PublishedPort = 0 }) => PublishedPort);
}

const isIpv6 = (port: Value): boolean => port.at("host_ip").text?.includes(":") === true;
const mappingOf = (port: Value): string => ["published", "target", "protocol"].map((key) => port.at(key).text).join();

function take(key: string, port: Value, taken: TakenPorts): void {
  const holder = taken.get(key);
  if (holder) port.refuse(`port ${key} is published already, at ${placeText(holder.place)}. Choose another port.`);
  taken.set(key, port);
}
