// Notices at once when a firewall reload deletes Skep's rules. It does not see changes in iptables-legacy.

import { spawn } from "node:child_process";
import { createInterface } from "node:readline";

/** The monitor ends when its input closes, so it also ends with a daemon that was killed. */
const monitor = "exec 3<&0; (read -r _ <&3; kill $$) >/dev/null & exec nft monitor destroy rules";

/** Resolves when the monitor ends. */
export function watchFirewall(onAltered: () => void, signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const child = spawn("sh", ["-c", monitor], { stdio: ["pipe", "pipe", "ignore"], signal });
    child.on("error", () => resolve());
    child.once("exit", () => resolve());
    if (child.pid === undefined) return;
    createInterface({ input: child.stdout }).on("line", (line) => {
      if (/^delete rule (\w+ skep\w*|ip filter (SKEP-\w+|INPUT|FORWARD)) /.test(line)) onAltered();
    });
  });
}
