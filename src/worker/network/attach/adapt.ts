// Finishes `docker network connect` inside a running container, by correcting its resolv.conf and its MAC address. An
// engine sets name servers only when it creates a container, and newer engines ignore the MAC address of a later
// endpoint.

import type { AttachedContainer } from "../../../engine/index.ts";
import { macOf } from "../../../model/index.ts";
import { withoutSearchDomain } from "../dns/settings.ts";
import type { DefaultGateway } from "../host-ports/publishers.ts";

export interface ContainerHost {
  /** Changes a small file in place, so that its mount in the container stays. */
  edit(path: string, change: (text: string) => string): Promise<void>;
  /** Does nothing when no device of the namespace has the address `from`. */
  changeMac(namespace: string, from: string, to: string): Promise<void>;
  readonly defaultGateway?: DefaultGateway;
}

/** `gateways`: of the container's overlay networks. */
export async function adapt(
  host: ContainerHost,
  { isRunning, endpoints, namespace, nameservers, networkCount, resolvConf }: AttachedContainer,
  gateways: readonly string[],
): Promise<void> {
  if (!isRunning) return;
  for (const { ip, mac } of endpoints) if (mac !== macOf(ip)) await host.changeMac(namespace, mac, macOf(ip));
  // Skep's name server listens on each gateway. The container needs one of them, so the first is added if it has none.
  const missing = gateways.some((gateway) => nameservers.includes(gateway)) ? undefined : gateways[0];
  if (resolvConf === undefined) return;
  // dns/shadowing.ts adds the search domain, but only while all networks of the container are overlay networks.
  const keepsDomain = endpoints.length > 0 && endpoints.length === networkCount;
  await host.edit(resolvConf, (text) => withNameserver(keepsDomain ? text : withoutSearchDomain(text), missing));
}

const mark = "# Skep: names of overlay networks";
/** Matches the mark and the `nameserver` line after it, unless that has a loopback address such as the engine's. */
const added = new RegExp(`^${mark}\\n(nameserver (?!127\\.).*\\n)?`, "gm");

/** A resolv.conf with this server first, and without the server that Skep added before. */
export function withNameserver(text: string, server: string | undefined): string {
  const own = text.replace(added, "");
  return server === undefined ? own : `${mark}\nnameserver ${server}\n${own}`;
}
