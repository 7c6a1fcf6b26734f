// Finds out why HAProxy refused to start.

/** The items that fail `check`. It halves the list, so it does not depend on the wording of HAProxy's messages. */
export async function refusedOf<T>(
  items: readonly T[],
  check: (items: readonly T[]) => Promise<boolean>,
): Promise<T[]> {
  if (items.length === 0 || (await check(items))) return [];
  if (items.length === 1) return [...items];
  const half = Math.ceil(items.length / 2);
  return [...(await refusedOf(items.slice(0, half), check)), ...(await refusedOf(items.slice(half), check))];
}

/** Undefined: the output names no port that is taken. */
export function takenPortText(output: string): string | undefined {
  const port = /cannot bind socket \((?:Address (?:already )?in use)\).*:(\d+)\]/.exec(output)?.[1];
  if (port === undefined) return undefined;
  return `another program is using port ${port}: stop the program that 'ss -ltnp sport = ${port}' shows, or give the node the label skep.http=off`;
}

/** The text of the first line such as `[ALERT] (12) : config : TEXT`, or else the first line of the output. */
export function alertOf(output: string): string {
  return (
    /^\[ALERT\][^:]*: (?:config : )?(.*)$/m.exec(output)?.[1] ?? (output.trim().split("\n")[0] || "it gave no reason")
  );
}
