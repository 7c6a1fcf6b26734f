// Finds the updates that wait for a reboot. The package managers of Debian and Ubuntu create a file, which a reboot
// deletes. But Debian's engine package neither does that nor restarts the engine.

import { realpath, stat } from "node:fs/promises";
import { deletedCodeOf } from "../../base/host/index.ts";
import type { RebootRequest } from "../reboot-watch.ts";
import { socketOwner } from "./socket-owner.ts";

/** Returns the oldest request. */
export async function readRebootRequest(engineSocket: string): Promise<RebootRequest | undefined> {
  const file = await stat("/run/reboot-required").catch(() => undefined);
  // Later updates write the file again, so its birth counts, if the file system knows it.
  const askedMs = file ? Math.min(file.mtimeMs, file.birthtimeMs || file.mtimeMs) : Number.POSITIVE_INFINITY;
  const engineMs = await engineUpdatedMs(engineSocket).catch(() => Number.POSITIVE_INFINITY);
  const sinceMs = Math.max(0, Math.floor(Math.min(askedMs, engineMs)));
  return Number.isFinite(sinceMs) ? { sinceMs, isForEngine: engineMs < askedMs } : undefined;
}

/** When an update first replaced code that the engine still runs. Infinite: none has. */
async function engineUpdatedMs(socket: string): Promise<number> {
  const owner = (await socketOwner(socket, "dockerd")) ?? (await socketOwner(await realpath(socket), "dockerd"));
  // A package keeps the time of modification from its build. A library may also have a new name.
  const replacedMs = async (path: string) => (await stat(path).catch(() => undefined))?.ctimeMs ?? Date.now();
  return Math.min(...(await Promise.all((owner ? await deletedCodeOf(owner.pid) : []).map(replacedMs))));
}
