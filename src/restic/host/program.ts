// Finds restic: beside the Node of Skep's package, or else in PATH.

import { dirname } from "node:path";
import { findPrograms, pathDirectories, runProgram } from "../../base/host/index.ts";
import { compareVersions, SwarmError } from "../../base/index.ts";
import { resticVersionMin } from "../../model/index.ts";

const versionTimeoutMs = 30_000;

export function usualDirectories(): string[] {
  return [dirname(process.execPath), ...pathDirectories()];
}

/** The first restic in these directories that is new enough. */
export async function findRestic(directories: readonly string[]): Promise<string> {
  let found = "restic is not installed";
  for (const path of await findPrograms("restic", directories)) {
    const { stdout: text } = await runProgram([path, "version"], { env: {}, timeoutMs: versionTimeoutMs });
    const [, version, release = "0"] = /^restic ((\d+\.\d+)\S*)/.exec(text) ?? [];
    if (compareVersions(release, resticVersionMin) >= 0) return path;
    found = version === undefined ? `${path} cannot be executed` : `${path} is restic ${version}`;
  }
  const remedy = `backups need restic ${resticVersionMin} or newer: install it in /usr/local/bin`;
  throw new SwarmError("FailedPrecondition", `${found}, and ${remedy}`);
}

/** The start of a command line that turns a feature on. restic refuses a feature that it no longer has. */
export async function featureSetting(program: string, feature: string): Promise<readonly string[]> {
  const { stdout } = await runProgram([program, "features"], { env: {}, timeoutMs: versionTimeoutMs });
  return stdout.includes(`\n${feature} `) ? ["env", `RESTIC_FEATURES=${feature}`] : [];
}

export async function requireSsh(): Promise<void> {
  if ((await findPrograms("ssh")).length > 0) return;
  throw new SwarmError("FailedPrecondition", "ssh is not installed, and SFTP needs it: install openssh-client");
}
