// Keeps services off the ports that Skep itself needs on a node. sites/sites.ts guards the ports of the proxy.

import { nodeRegistry, rpcError } from "../../../base/index.ts";
import { type PortConfig, PortProtocol, PublishMode, type ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import { defaultDataPathPort, portKey } from "../../../model/index.ts";
import { specOf, type View } from "../../../store/index.ts";

/** A node that is promoted later listens there. */
const defaultManagerPort = 2377;
const nameServerPort = 5300;

/** Refuses such a port, unless the service has it already. So a service of an earlier release can still be updated. */
export function checkOwnPorts(view: View, serviceId: string, spec: ServiceSpec): void {
  const service = view.table("service").get(serviceId);
  const stored = (service && specOf(view, service).endpoint?.ports) ?? [];
  for (const port of spec.endpoint?.ports ?? []) {
    const use = useOf(view, port);
    if (use === undefined) continue;
    const hasItAlready = stored.some((each) => portKey(each) === portKey(port) && useOf(view, each));
    if (hasItAlready) continue;
    throw rpcError("InvalidArgument", `port '${port.publishedPort}' is reserved for ${use}: publish another port`);
  }
}

/** What Skep needs the port for. Undefined: a service may publish it. */
function useOf(view: View, { protocol, publishMode, publishedPort: port, hostIp }: PortConfig): string | undefined {
  const isOnHost = publishMode === PublishMode.HOST;
  if (port === nameServerPort && isOnHost && !hostIp) return "the DNS server of each node";
  const vxlan = view.cluster?.dataPathPort || defaultDataPathPort;
  // WireGuard uses the port after VXLAN's.
  const isOverlayPort = port === vxlan || port === vxlan + 1;
  if (protocol === PortProtocol.UDP && isOverlayPort) return "overlay networks";
  if (protocol !== PortProtocol.TCP) return undefined;
  if (port === nodeRegistry.port) return "pulling stored images";
  // A worker has the managers' port free.
  if (isOnHost) return undefined;
  const isInUse = [...view.table("node").all()].some(({ manager }) => manager?.addr.endsWith(`:${port}`));
  return isInUse || port === defaultManagerPort ? "the managers" : undefined;
}
