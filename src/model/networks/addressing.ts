// The addresses of a node: the one by which overlay networks know it, and those at which other nodes reach it.

import { type Cidr, isAddress, parseCidr, parseRange, rpcError, startsIn } from "../../base/index.ts";
import type { Node } from "../../gen/skep/v1/objects.ts";

/**
 * Each node gets an *inner address* for use inside the WireGuard tunnel, from 240.0.0.0/12, which no real host uses.
 */
export const innerAddresses = { first: 0xf0_00_00_00, prefix: 12 } as const;

/** The ranges that the internet does not route. Tailscale and others use the last. */
const privateRanges = [
  ...["10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "127.0.0.0/8", "169.254.0.0/16"],
  ...["::1/128", "fc00::/7", "fe80::/10", "100.64.0.0/10"],
].map((text) => ({ text, range: parseCidr(text) as Cidr }));

/** @limit Networks: host addresses at which peers try to reach a node; a node logs that it has more */
export const ownAddressesMax = 8;
/** @limit Networks: peers with unencrypted traffic that a node reports; its problem says that there may be more */
export const readablePeersMax = 32;

export const encryptionModes = ["auto", "strict", "always", "off"] as const;

export function validateTrafficEncryption(mode: string | undefined): void {
  if (!mode || encryptionModes.some((each) => each === mode)) return;
  const asked = JSON.stringify(mode.slice(0, 64));
  throw rpcError("InvalidArgument", `TrafficEncryption must be auto, strict, always or off, not ${asked}`);
}

/** The private range that has this address, such as `10.0.0.0/8`. */
export function privateRangeOf(address: string): string | undefined {
  const parsed = parseRange(address);
  return privateRanges.find(({ range }) => startsIn(parsed, range))?.text;
}

export function isPrivateAddress(address: string): boolean {
  return privateRangeOf(address) !== undefined;
}

export function isInnerAddress(address: string): boolean {
  return address.startsWith("240.");
}

/**
 * The address that identifies the node in overlay networks. It is the data path address, unless that is not IPv4 or
 * another node has it too (`isAliased`). Then it is the inner address.
 */
export function overlayHostOf({ description, addressing }: Node): string {
  const { own, dataPathAddr = "" } = description?.overlay ?? {};
  return own && addressing?.isAliased ? addressing.innerAddr : dataPathAddr;
}

/**
 * The node's addresses outside a NAT: its advertised address and the one that the leader sees, unless they are among
 * the host's `own` addresses.
 */
export function outsideAddressesOf({ description, status, addressing }: Node): readonly string[] {
  const own = description?.overlay?.own?.addresses;
  const known = new Set([status?.addr ?? "", addressing?.seenAddr ?? ""]);
  return own ? [...known].filter((address) => isAddress(address) && !own.includes(address)) : [];
}

/** Whether the node may have peers outside of its private network. */
export function isExposed(node: Node): boolean {
  if (!node.description?.overlay?.own) return false;
  const used = [overlayHostOf(node), node.status?.addr ?? ""].filter((address) => address !== "");
  return !used.every(isPrivateAddress) || outsideAddressesOf(node).length > 0;
}

/** Whether a router translates the node's private address. */
export function isBehindNat(node: Node): boolean {
  const isTranslated = outsideAddressesOf(node).some((address) => !address.includes(":"));
  return isTranslated && isPrivateAddress(node.description?.overlay?.dataPathAddr ?? "");
}
