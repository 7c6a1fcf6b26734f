// Which versions of Skep can share a swarm: a minor version works with the one before it, such as 0.11 with 0.10.

/** Whether a daemon of `version` is too old to share a swarm with a daemon of `other`. */
export function isTooOldFor(version: string, other: string): boolean {
  const own = releaseOf(version);
  const { major, minor } = releaseOf(other);
  return own.major === major && own.minor < minor - 1;
}

/** The oldest release that runs beside this version, such as `0.10`. */
export function oldestBeside(version: string): string {
  const { major, minor } = releaseOf(version);
  return `${major}.${minor - 1}`;
}

function releaseOf(version: string): { readonly major: number; readonly minor: number } {
  const [major = 0, minor = 0] = version.split(".").map(Number);
  return { major, minor };
}
