// Adds Skep's network devices to the firewalld zone of Docker's bridges, because firewalld rejects forwarded packets
// from a device that is in no zone. An engine that started before firewalld may have no such zone. The change is not
// permanent.

import type { Batch } from "../batch.ts";
import { tunnelName } from "../tunnel/tables.ts";
import { uplinkName } from "../uplink.ts";

/**
 * A decrypted frame enters the host a second time, on the tunnel device and the VXLAN port, which is closed to the
 * internet. The zone exposes nothing else to peers, because Skep's own rules drop all other packets from that device.
 */
const devices = [uplinkName, "skn+", tunnelName];

/** firewall-cmd starts slowly, so it runs only where firewalld has made its directory. */
function firewallCmd(...words: readonly string[]): Batch {
  return { command: ["firewall-cmd", ...words], needsFile: "/run/firewalld", mayFail: true };
}

/**
 * For each device, the calls to try until one succeeds. firewalld refuses a device that has another zone, so the user's
 * choice stays. Not every engine makes its zone.
 */
export const joinZone: readonly (readonly Batch[])[] = devices.map((device) =>
  ["docker", "trusted"].map((zone) => firewallCmd(`--zone=${zone}`, `--add-interface=${device}`)),
);

export const leaveZone: readonly Batch[] = devices.map((device) => firewallCmd(`--remove-interface=${device}`));
