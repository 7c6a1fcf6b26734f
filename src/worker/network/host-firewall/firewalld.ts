// firewalld rejects forwarded packets from a device that is in no zone. So the uplink joins the zone in which the engine
// puts its bridges. The change is not permanent.

import type { Batch } from "../batch.js";
import { uplinkName } from "../uplink.js";

/** firewall-cmd starts slowly, so it runs only where firewalld has made its folder. */
const isAbsent: Batch = { command: ["test", "!", "-d", "/run/firewalld"] };

function firewallCmd(...words: readonly string[]): Batch {
  return { command: ["firewall-cmd", ...words], unless: isAbsent, mayFail: true };
}

/** firewalld refuses a device that has another zone, so the user's choice stays. Not every engine makes its zone. */
export const joinZone: readonly Batch[] = ["docker", "trusted"].map((zone) =>
  firewallCmd(`--zone=${zone}`, `--add-interface=${uplinkName}`),
);

export const leaveZone: Batch = firewallCmd(`--remove-interface=${uplinkName}`);
