// Checks the ports of one service by themselves, without other services.

import { isAddress, rpcError } from "../../base/index.ts";
import { EndpointMode, type EndpointSpec, type PortConfig, PublishMode } from "../../gen/skep/v1/specs.ts";
import { portKey } from "../networks/port-conflicts.ts";

const portMax = 65_535;

export function validateEndpoint(endpoint: EndpointSpec | undefined): void {
  if (endpoint === undefined) return;
  for (const port of endpoint.ports) validatePort(port, endpoint.mode);
  checkDuplicatePorts(endpoint.ports);
}

/** Refuses an impossible port at once. Docker accepts any number here, and then the task never starts. */
function validatePort(port: PortConfig, mode: EndpointMode): void {
  if (mode === EndpointMode.DNSRR && port.publishMode === PublishMode.INGRESS) {
    throw invalid("port published with ingress mode can't be used with dnsrr mode");
  }
  if (port.targetPort < 1 || port.targetPort > portMax) {
    throw invalid(`target port ${port.targetPort} is not between 1 and ${portMax}`);
  }
  if (port.publishedPort > portMax) {
    throw invalid(`published port ${port.publishedPort} is not between 0 and ${portMax}`);
  }
  if (port.hostIp) validateHostIp(port.hostIp, port.publishMode);
}

/** Refuses a wrong address. With a zone or a leading zero, older engines open the port on all addresses. */
function validateHostIp(ip: string, mode: PublishMode): void {
  const isV6 = ip.includes(":");
  const hasZoneOrIpv4Part = isV6 && /[%.]/.test(ip);
  if (!isAddress(ip) || hasZoneOrIpv4Part) {
    throw invalid(`HostIP "${ip}" is not an IP address like 127.0.0.1`);
  }
  if (isV6 && mode === PublishMode.INGRESS) {
    throw invalid(`HostIP "${ip}": the routing mesh serves only IPv4 addresses, publish this port in host mode`);
  }
}

/** Refuses a port given twice. One number may be open on several addresses, which lead to the same target. */
function checkDuplicatePorts(ports: readonly PortConfig[]): void {
  const groups = Map.groupBy(
    ports.filter(({ publishedPort }) => publishedPort !== 0),
    (port) => portKey(port),
  );
  if ([...groups.values()].some((group) => group.length > 1 && !canShareNumber(group)))
    throw invalid("duplicate published ports provided");
}

function canShareNumber(ports: readonly PortConfig[]): boolean {
  const addresses = new Set(ports.map(({ hostIp }) => hostIp ?? ""));
  const ipv6Count = [...addresses].filter((ip) => ip.includes(":")).length;
  const ipv4Count = addresses.size - ipv6Count;
  if (addresses.size < ports.length) return false;
  // No address means all addresses, and a wildcard all of its family.
  if (addresses.has("")) return false;
  if (addresses.has("0.0.0.0") && ipv4Count > 1) return false;
  if (addresses.has("::") && ipv6Count > 1) return false;
  // Either all the ports are in host mode, for which 0 stands, or all are ingress ports with the same target.
  const routes = ports.map(({ publishMode, targetPort }) => (publishMode === PublishMode.HOST ? 0 : targetPort));
  return new Set(routes).size === 1;
}

function invalid(message: string) {
  return rpcError("InvalidArgument", `EndpointSpec: ${message}`);
}
