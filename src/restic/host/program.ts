// Finds restic: beside the Node of Skep's package, or else in PATH.

import { execFile } from "node:child_process";
import { access, constants } from "node:fs/promises";
import { delimiter, dirname, isAbsolute, join } from "node:path";
import { promisify } from "node:util";
import { compareVersions, SwarmError } from "../../base/index.js";
import { resticVersionMin } from "../../model/index.js";

const versionTimeoutMs = 30_000;

export function usualFolders(): string[] {
  return [dirname(process.execPath), ...pathFolders()];
}

/** The first restic in these folders that is new enough. */
export async function findRestic(folders: readonly string[]): Promise<string> {
  let found = "restic is not installed";
  for (const path of await programsIn(folders, "restic")) {
    const asked = promisify(execFile)(path, ["version"], { env: {}, timeout: versionTimeoutMs, killSignal: "SIGKILL" });
    const text = await asked.then(({ stdout }) => stdout).catch(() => "");
    const [, version, release = "0"] = /^restic ((\d+\.\d+)\S*)/.exec(text) ?? [];
    if (compareVersions(release, resticVersionMin) >= 0) return path;
    found = version === undefined ? `${path} does not run` : `${path} is restic ${version}`;
  }
  const remedy = `backups need restic ${resticVersionMin} or newer: put it into /usr/local/bin`;
  throw new SwarmError("FailedPrecondition", `${found}, and ${remedy}`);
}

export async function requireSsh(): Promise<void> {
  if ((await programsIn(pathFolders(), "ssh")).length > 0) return;
  throw new SwarmError("FailedPrecondition", "ssh is not installed, and SFTP needs it: install openssh-client");
}

export async function programsIn(folders: readonly string[], name: string): Promise<string[]> {
  const paths = [...new Set(folders)].map((folder) => join(folder, name));
  const checked = paths.map((path) =>
    access(path, constants.X_OK).then(
      () => [path],
      () => [],
    ),
  );
  return (await Promise.all(checked)).flat();
}

function pathFolders(): string[] {
  return (process.env["PATH"] ?? "").split(delimiter).filter(isAbsolute);
}
