// Checks the ports of one service by themselves, without other services.

import { rpcError } from "../../base/index.js";
import { EndpointMode, type EndpointSpec, type PortConfig, PublishMode } from "../../gen/skep/v1/specs.js";
import { isAddress } from "../address.js";

const portMax = 65_535;

export function validateEndpoint(endpoint: EndpointSpec | undefined): void {
  if (endpoint === undefined) return;
  for (const port of endpoint.ports) validatePort(port, endpoint.mode);
  refuseDuplicates(endpoint.ports);
}

/** Docker accepts any number here, and then the task never starts. Here an impossible port is refused at once. */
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

/** An engine cannot read a zone or a leading zero. Older engines then open the port on all addresses. */
function validateHostIp(ip: string, mode: PublishMode): void {
  const isV6 = ip.includes(":");
  if (!isAddress(ip) || (isV6 ? ip.includes("%") : /\b0\d/.test(ip))) {
    throw invalid(`HostIP "${ip}" is not an IP address like 127.0.0.1`);
  }
  if (isV6 && mode === PublishMode.INGRESS) {
    throw invalid(`HostIP "${ip}": the routing mesh serves only IPv4 addresses, publish this port in host mode`);
  }
}

function refuseDuplicates(ports: readonly PortConfig[]): void {
  const seen = new Set<string>();
  for (const { publishedPort, protocol } of ports) {
    if (publishedPort === 0) continue;
    const key = `${publishedPort}/${protocol}`;
    if (seen.has(key)) throw invalid("duplicate published ports provided");
    seen.add(key);
  }
}

function invalid(message: string) {
  return rpcError("InvalidArgument", `EndpointSpec: ${message}`);
}
