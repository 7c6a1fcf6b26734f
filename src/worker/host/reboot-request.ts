// Reads the file with which the package managers of Debian and Ubuntu ask for a reboot. A reboot deletes it.

import { stat } from "node:fs/promises";

/** Later updates write the file again, so its birth counts, if the file system knows it. */
export async function readRebootRequest(): Promise<number | undefined> {
  const found = await stat("/run/reboot-required").catch(() => undefined);
  return found && Math.max(0, Math.floor(Math.min(found.mtimeMs, found.birthtimeMs || found.mtimeMs)));
}
