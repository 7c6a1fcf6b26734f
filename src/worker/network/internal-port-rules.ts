// The firewall rules that let only the proxy send data to the load balancer's internal ports. Any other program on the
// host could bypass a site's access rules through them.

import type { BaseChain } from "./nft.ts";
import { balancerAddress, proxyUser, uplinkName } from "./uplink.ts";

const isNew = "tcp flags & (syn | ack) == syn";
/** Marks a connection that may only be opened and reset. It avoids the bits that VPNs and Kubernetes route by. */
const checkMark = "0x53b";
/** A longer first packet carries data, as with TCP Fast Open. */
const synBytesMax = 64;

export const internalPortChains: readonly BaseChain[] = [
  {
    // Local clients of published ports get the balancer's address only after this chain.
    name: "c_hidden",
    hook: "filter hook output priority -150",
    rules: [
      `ip daddr != ${balancerAddress} accept`,
      // The daemon relays the IPv6 clients of published ports.
      "meta l4proto . th dport @ports accept",
      // The proxy may get the source port of a check that the kernel still tracks.
      `${isNew} ct mark ${checkMark} ct mark set 0`,
      `${isNew} meta skuid ${proxyUser} accept`,
      // The daemon's checks look like any program of root. They need only the task's answer to the first packet.
      `${isNew} meta skuid 0 ip length <= ${synBytesMax} ct mark set ${checkMark} accept`,
      `${isNew} drop`,
      // After the first packet, a check may send only a reset, so it can carry no request.
      `ct mark ${checkMark} ct direction original tcp flags & rst == 0 drop`,
    ],
  },
  {
    // The balancer has its ports on all its addresses, and the alias of a host port leads to all ports of its container.
    name: "c_aside",
    hook: "filter hook output priority -90",
    rules: [`oifname "${uplinkName}" ip daddr != ${balancerAddress} ${isNew} ct status ! dnat drop`],
  },
];
