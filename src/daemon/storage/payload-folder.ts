// Chooses the folder for the secrets and configs of this node's tasks.

import { createHash } from "node:crypto";
import { resolve } from "node:path";
import { SwarmError } from "../../base/index.js";
import { isWritableMemory, TmpfsFolder, type TmpfsFolderOptions } from "../../worker/host/index.js";
import type { PayloadFolder } from "../../worker/index.js";
import type { DaemonOptions } from "../flags.js";

export async function openPayloadFolder(options: DaemonOptions): Promise<PayloadFolder> {
  const folder = memoryFolderOf(options);
  if (folder.place !== undefined && !(await isWritableMemory(folder.place))) {
    throw new SwarmError(
      "InvalidArgument",
      `--secrets-dir "${options.secretsDir}": must be a writable directory on a tmpfs`,
    );
  }
  return new TmpfsFolder(folder);
}

/** Names the memory folder. The name follows from the data folder, so the next daemon of this node finds the files. */
export function memoryFolderOf({ dataDir, secretsDir }: DaemonOptions): TmpfsFolderOptions {
  const name = createHash("sha256").update(resolve(dataDir)).digest("hex").slice(0, 12);
  return { name, place: secretsDir === undefined ? undefined : resolve(secretsDir) };
}
