/**
 * The overlay networks of one node. The leader sends each network as rows: endpoints and services. Pure functions turn
 * the rows into the tables that the kernel should have, and the reconciler applies the difference.
 *
 *   rows (network-set.ts) → desired tables (tables.ts) → changes (difference.ts) → commands (commands.ts) → host/
 *                           the kernel's tables (listings.ts) ↗
 *
 * Invariants:
 * - Traffic needs neither a leader nor the daemon. The rows are saved, and a daemon that stops removes nothing.
 * - DNS does not need the daemon either. It is served by a separate process (names.ts, dns/, host/name-server/).
 * - Unknown bridges and entries stay until a leader has sent all networks.
 * - Devices, rules and entries of other programs are never changed.
 * - A published port never takes traffic from a program that listens on it (port-listeners.ts).
 * - A published port opens only after the rules of an active ufw or firewalld apply to it (input-rules/).
 * - A round can stop at any command. The next round reads the kernel and applies the rest.
 * - A sweep repairs everything that another program changed. Everything that is written must therefore be read back.
 * - A change is acknowledged to the leader only after it has been applied to the kernel.
 * - The firewall rules exist before a VXLAN port accepts frames, and a balancer has its rules before it joins a bridge.
 * - The host has no address, route or mark for an overlay network.
 * - A persistent failure raises a node warning (warnings.ts), which clears on recovery.
 * - Frames of an encrypted network are never sent unencrypted, nor are those of a once-encrypted pair (tunnel/).
 * - Kernel objects survive an upgrade. The next daemon adopts or removes them.
 *
 * Terms:
 *   balancer           the network namespace that load-balances connections across tasks (balancer/)
 *   interface          the balancer's veth pair into one network
 *   uplink             the balancer's veth pair to the host (uplink.ts)
 *   gateway            a network's default route and name server, an address of the balancer (gateway/)
 *   frontend           a virtual IP or published port, which routes to backends
 *   proxy address      a task's address that the balancer answers for, because no container has it
 *   firewall rules     Skep's rules on the host, for VXLAN and published ports (firewall.ts)
 *   ingress isolation  the rule that isolates tasks on the ingress network from each other
 *   fast path          nft chains that let frames bypass a bridge; no traffic depends on them (fast-path/)
 *   peer               another host with endpoints in a network of this node
 *   inner address      a node's address in the tunnel; the rows identify an aliased node by it
 *   remote endpoint    an address on a peer
 *
 * Start at reconciler.ts (the steps of a round) and kernel.ts (the tables and their changes). To add a kernel object,
 * extend kernel.ts and each file of the diagram, and then test/simulator/cluster/kernel.ts.
 */

export type { ContainerHost } from "./attach/adapt.ts";
export { Attachments } from "./attach/attachments.ts";
export type { Balancer, BalancerChange, BalancerInterface, BalancerRules } from "./balancer/tables.ts";
export { refuseHostGateways } from "./bridges.ts";
export type { GatewayChange, GatewayTables } from "./gateway/tables.ts";
export { PortGuard } from "./input-rules/guard.ts";
export { publishedPorts, type TaskPorts } from "./input-rules/published.ts";
export type {
  Change,
  DataPath,
  FirewallRules,
  IngressIsolation,
  Kernel,
  NetworkTable,
  Tables,
  VxlanPort,
} from "./kernel.ts";
export { bridgeName } from "./kernel.ts";
export type { HostNetwork, NameHost } from "./names.ts";
export { type IngressState, type Joining, Networks, notJoining, type Place } from "./networks.ts";
export { NodeLocalNetworks } from "./node-local.ts";
export type { SendProbes } from "./path-probe.ts";
export { PortListeners, type PortSockets } from "./port-listeners.ts";
export { Warnings } from "./warnings.ts";
