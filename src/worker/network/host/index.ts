import { countConnections } from "../../drain/host/connections.js";
import type { HostNetwork } from "../names.js";
import { HostKernel } from "./kernel.js";
import { serveNames } from "./name-socket.js";
import { openResolvers } from "./resolvers.js";

/** The network of the host on which this process runs. Opening it changes nothing. */
export function openHostNetwork(): HostNetwork {
  return {
    connections: countConnections,
    kernel: new HostKernel(),
    names: { serve: serveNames, resolvers: openResolvers },
  };
}
