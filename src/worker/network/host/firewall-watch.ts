// Notices at once when a firewall reload deletes Skep's rules. It does not see changes in iptables-legacy.

import { createInterface } from "node:readline";
import { killGroup, startSupervised } from "../../../base/host/index.ts";
import { onAbort } from "../../../base/index.ts";

/** Resolves when the monitor ends. */
export async function watchFirewall(onAltered: () => void, signal: AbortSignal): Promise<void> {
  const command = ["nft", "monitor", "destroy", "rules"];
  const child = startSupervised(command, { stdio: ["ignore", "pipe", "ignore", "ignore", "pipe"] });
  child.on("error", () => undefined);
  if (child.pid === undefined || !child.stdout) return;
  const forget = onAbort(signal, () => killGroup(child));
  // Matches a rule of Skep's tables or chains, or of the built-in chains that jump there: `delete rule ip skep …`.
  for await (const line of createInterface({ input: child.stdout }))
    if (/^delete rule (\w+ skep\w*|ip filter (SKEP-\w+|INPUT|FORWARD|OUTPUT)) /.test(line)) onAltered();
  forget();
}
