import type { Log } from "../../../base/index.ts";
import { countConnections } from "../../drain/host/connections.ts";
import { dialPort } from "../../host/dial-port.ts";
import { readSockets } from "../../listeners/host/read-sockets.ts";
import { Prober } from "../../probe/host/prober.ts";
import { readCounter } from "../../traffic/host/counter.ts";
import type { HostNetwork } from "../names.ts";
import { balancerAddress, uplinkAddress } from "../uplink.ts";
import { BootRules } from "./boot-rules.ts";
import { containerHost } from "./containers.ts";
import { hostFirewalls } from "./firewalls.ts";
import { HostKernel } from "./kernel.ts";
import { ListFile } from "./list-file.ts";
import { connectToNameServer } from "./name-server/link.ts";
import { PathProbeSockets } from "./path-probes.ts";
import { Relay } from "./relay.ts";
import { resolvFilesIn } from "./resolv-files.ts";
import { Resolvers } from "./resolvers.ts";
import { exchangeDatagram } from "./tunnel-datagram.ts";
import { TunnelFiles } from "./tunnel-files.ts";

/** The network of the host on which this process runs. Opening it changes nothing. */
export function openHostNetwork(dataDir: string, log: Log): HostNetwork {
  const relay = new Relay({ target: balancerAddress, source: uplinkAddress });
  const resolvers = new Resolvers();
  const probes = new PathProbeSockets();
  const prober = new Prober();
  const pairFile = new TunnelFiles(`${dataDir}/wireguard`, log);
  return {
    connections: countConnections,
    readSockets,
    runProbe: (request) => prober.run(request),
    dialPort,
    readCounter,
    kernel: new HostKernel(new BootRules(dataDir), pairFile, log),
    pairFile,
    containers: containerHost,
    sendProbes: (targets, onRoundTrip) => probes.send(targets, onRoundTrip),
    exchangeDatagram,
    portSockets: relay,
    firewalls: hostFirewalls(dataDir, log),
    uncheckedPeers: new ListFile(`${dataDir}/firewall/unchecked-peers.json`, log),
    names: {
      connect: connectToNameServer,
      settings: () => resolvers.read(),
      writeResolvConf: resolvFilesIn(`${dataDir}/resolv`),
    },
  };
}
