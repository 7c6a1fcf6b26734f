// Chooses the folder for the secrets and configs of this node's tasks.

import { createHash } from "node:crypto";
import { resolve } from "node:path";
import { SwarmError } from "../../base/index.js";
import { isWritableMemory, TmpfsFolder } from "../../worker/host/index.js";
import type { PayloadFolder } from "../../worker/index.js";
import type { DaemonOptions } from "../flags.js";

/** The name follows from the data folder, so the next daemon of this node finds the files. */
export async function openPayloadFolder({ dataDir, secretsDir }: DaemonOptions): Promise<PayloadFolder> {
  const place = secretsDir === undefined ? undefined : resolve(secretsDir);
  if (place !== undefined && !(await isWritableMemory(place))) {
    throw new SwarmError("InvalidArgument", `--secrets-dir "${secretsDir}": must be a writable folder on a tmpfs`);
  }
  return new TmpfsFolder({ name: createHash("sha256").update(resolve(dataDir)).digest("hex").slice(0, 12), place });
}
