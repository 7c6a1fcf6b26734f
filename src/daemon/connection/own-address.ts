// Lets a swarm of one follow its host to a new address, as under DHCP. A node of a larger swarm keeps its address,
// because the other nodes must reach it there.

import type { NetworkInterface } from "../../api/index.ts";
import { type Clock, isIpv6, sleep } from "../../base/index.ts";
import type { MembershipRecord } from "../storage/membership-record.ts";
import type { SwarmMembership } from "../storage/state.ts";
import { hostOf } from "./address.ts";

/** Time for a single-node swarm to detect that its address has changed. */
const checkPeriodMs = 5_000;

export type Interfaces = () => readonly NetworkInterface[];

interface OwnAddressModules {
  readonly clock: Clock;
  readonly record: MembershipRecord;
  readonly interfaces: Interfaces;
  /** Whether this node is the swarm's only node. Undefined: not known now. */
  readonly isAlone: () => boolean | undefined;
  readonly onMoved: () => void;
}

/** Stores which network interface to watch (`followedDevice`), and calls `onMoved` when it has a new address. */
export async function watchOwnAddress(modules: OwnAddressModules, signal: AbortSignal): Promise<never> {
  const { clock, record, interfaces, isAlone, onMoved } = modules;
  for (;;) {
    const alone = isAlone();
    // While it is unknown whether the node is alone, the empty list keeps the stored interface and reports no move.
    const devices = alone ? interfaces() : [];
    const followedDevice = alone === false ? undefined : deviceToFollow(record.current, devices);
    // A full disk must not end the node. The record's next write stores the field too.
    if (followedDevice !== record.current.followedDevice)
      await record.change((known) => ({ ...known, followedDevice })).catch(() => undefined);
    if (newAddressOf(record.current, devices) !== undefined) onMoved();
    await sleep(clock, checkPeriodMs, signal);
  }
}

/** The address that has replaced the advertised address on the followed device. */
export function newAddressOf(membership: SwarmMembership, devices: readonly NetworkInterface[]): string | undefined {
  const device = devices.find(({ name }) => name === membership.followedDevice);
  return device && !deviceWithAddress(membership, devices) ? soleAddressOf(device) : undefined;
}

/** Picks the device whose only address is the advertised one. So a NAT address or a floating IP is never replaced. */
function deviceToFollow(membership: SwarmMembership, devices: readonly NetworkInterface[]): string | undefined {
  const holder = deviceWithAddress(membership, devices);
  // No device has the advertised address, perhaps because it has just changed. The watched device stays the same.
  if (holder === undefined) return membership.followedDevice;
  return !holder.isLoopback && soleAddressOf(holder) === hostOf(membership.advertiseAddr) ? holder.name : undefined;
}

function deviceWithAddress(
  { advertiseAddr }: SwarmMembership,
  devices: readonly NetworkInterface[],
): NetworkInterface | undefined {
  return devices.find(({ addresses }) => addresses.includes(hostOf(advertiseAddr)));
}

/** The device's only IPv4 address. A link-local address only means that DHCP has not answered yet. */
function soleAddressOf({ addresses }: NetworkInterface): string | undefined {
  const usable = addresses.filter((address) => !isIpv6(address) && !address.startsWith("169.254."));
  return usable.length === 1 ? usable[0] : undefined;
}
