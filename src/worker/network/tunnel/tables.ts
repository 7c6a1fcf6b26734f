// The WireGuard tunnel below encrypted networks. Their VXLAN devices and entries are bound to the tunnel's device.
// Without that device the kernel sends nothing, so no lost route or rule can make a frame leave in plain text.

import { isEncrypted, parseIpv4 } from "../../../model/index.js";
import { isSameSet } from "../collections.js";
import type { KnownNetwork } from "../rows.js";

export const tunnelName = "skw0";
/** Bytes that VXLAN adds to a packet. */
const vxlanBytes = 50;

export interface Tunnel {
  /** The port of VXLAN. WireGuard uses the next port. */
  readonly udpPort: number;
  readonly mtu: number;
  /** The networks whose frames must come through the tunnel. */
  readonly vnis: ReadonlySet<number>;
  /** Public key → data-path address. A host has the same address inside and outside of the tunnel. */
  readonly peers: ReadonlyMap<string, string>;
  /** Whether the device, its key and its firewall rules are in place. */
  readonly isIntact: boolean;
}

/** `local`: this host's data-path address. Undefined: no network is encrypted. */
export function wantedTunnel(networks: readonly KnownNetwork[], local: string, udpPort: number): Tunnel | undefined {
  const encrypted = networks.filter(({ head }) => isEncrypted(head));
  if (encrypted.length === 0) return undefined;
  // A host that joined again also has the key of its former node. That node is lost or ended, so the new key wins.
  const nodes = encrypted
    .flatMap((network) => [...network.endpoints()].filter(({ wireguardKey = "" }) => isKey(wireguardKey)))
    .filter(({ host }) => host !== local && parseIpv4(host) !== undefined)
    .sort((a, b) => b.state - a.state);
  const keys = new Map(nodes.map(({ host, wireguardKey = "" }) => [host, wireguardKey]));
  return {
    udpPort,
    mtu: Math.max(...encrypted.map(({ head }) => head.mtu)) + vxlanBytes,
    vnis: new Set(encrypted.map(({ head }) => head.vni)),
    peers: new Map([...keys].map(([host, key]) => [key, host])),
    isIntact: true,
  };
}

export function isSameTunnel(a: Tunnel | undefined, b: Tunnel | undefined): boolean {
  if (!a || !b) return a === b;
  if (a.isIntact !== b.isIntact || a.udpPort !== b.udpPort || a.mtu !== b.mtu || !isSameSet(a.vnis, b.vnis))
    return false;
  return a.peers.size === b.peers.size && [...a.peers].every(([key, host]) => b.peers.get(key) === host);
}

/** Whether the text is 32 bytes in base64. */
export function isKey(text: string): boolean {
  return /^[A-Za-z0-9+/]{42}[AEIMQUYcgkosw048]=$/.test(text);
}
