// Asks the published ports of one test host from another, which has two IPv4 addresses and one of IPv6.

import { sh } from "./firewalls.ts";
import type { Host } from "./host.ts";

export type Source = "stranger" | "office" | "IPv6";

/** The client's second address. */
export const office = "10.30.0.77";

export const addIpv6 = (host: Host) => sh(host, `ip addr add 2001:db8::${host.number}/64 dev eth0 nodad`);

/** Those of the ports that answer. */
export async function openPorts(client: Host, server: Host, ports: readonly number[], from: Source = "stranger") {
  const source = { stranger: client.address, office, IPv6: `2001:db8::${client.number}` }[from];
  const target = from === "IPv6" ? `[2001:db8::${server.number}]` : server.address;
  const curl = `curl -sgf -o /dev/null --noproxy '*' --connect-timeout 1 -m 10 --interface ${source}`;
  const found = await sh(
    client,
    `for p in ${ports.join(" ")}; do ${curl} http://${target}:$p/ && echo $p & done; wait`,
  );
  return (found.match(/\d+/g) ?? []).map(Number).sort((a, b) => a - b);
}
