// Chooses the temporary directory for image layers that are being pushed to the swarm, and explains the errors of a
// full one.

import { accessSync, constants } from "node:fs";
import { statfs } from "node:fs/promises";
import { tmpdir } from "node:os";
import { resolve } from "node:path";
import { messageOf } from "../../base/index.ts";
import { CliError } from "../errors.ts";

const onDisk = "/var/tmp";
const fullBelowBytes = 16 * 1024 * 1024;

/** The user's temporary directory. The default is /var/tmp, because many systems keep /tmp in memory. */
export function temporaryDirectory(): string {
  if (["TMPDIR", "TMP", "TEMP"].some((name) => process.env[name])) return resolve(tmpdir());
  try {
    accessSync(onDisk, constants.W_OK);
    return onDisk;
  } catch {
    return resolve(tmpdir());
  }
}

export function spoolError(error: unknown): CliError {
  return new CliError(spoolText(messageOf(error)));
}

/** A line that names a full temporary directory as the likely cause of a failure, or "". */
export async function fullDirectoryText(directory: string): Promise<string> {
  const disk = await statfs(directory).catch(() => undefined);
  return disk && disk.bavail * disk.bsize < fullBelowBytes ? `\n${spoolText("its disk is full")}` : "";
}

function spoolText(reason: string): string {
  return (
    `cannot store the image's layers in ${temporaryDirectory()}: ${reason}. ` +
    "Set TMPDIR to a directory with more free space."
  );
}
