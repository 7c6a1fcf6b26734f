// Which versions of Skep can share a swarm: a minor version works with the one before it, such as 0.11 with 0.10.

import { compareVersions } from "../../base/index.ts";

/** By major version: its newest minor version, which is the one before the next major version. */
const newestMinors = [11];

/** Whether a daemon of `version` is too old to share a swarm with a daemon of `other`. */
export function isTooOldFor(version: string, other: string): boolean {
  return compareVersions(version.split(".", 2).join("."), oldestBeside(other)) < 0;
}

/** The oldest release that runs beside this version, such as `0.10`. */
export function oldestBeside(version: string): string {
  const [major = 0, minor = 0] = version.split(".").map(Number);
  return minor > 0 ? `${major}.${minor - 1}` : `${major - 1}.${newestMinors[major - 1] ?? 0}`;
}
