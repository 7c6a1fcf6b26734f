// A release runs beside the two releases before it.

/** Whether a daemon of `version` is too old to share a swarm with a daemon of `other`. */
export function isTooOldFor(version: string, other: string): boolean {
  const own = releaseOf(version);
  const { major, minor } = releaseOf(other);
  return own.major === major && own.minor < minor - 2;
}

/** The oldest release that runs beside this version, such as `0.6`. */
export function oldestBeside(version: string): string {
  const { major, minor } = releaseOf(version);
  return `${major}.${minor - 2}`;
}

/** The releases up to 0.3 all call themselves 0.1.0. */
function releaseOf(version: string): { readonly major: number; readonly minor: number } {
  const [major = 0, minor = 0] = (version === "0.1.0" ? "0.3.0" : version).split(".").map(Number);
  return { major, minor };
}
