/**
 * Calls `work` for each item, at most `callsMax` at a time. After a failure no further call begins. The failure is
 * thrown when the running calls have ended, so that nothing runs on behind the caller's back.
 */
export async function mapAtMost<T, R>(
  items: readonly T[],
  callsMax: number,
  work: (item: T) => Promise<R>,
): Promise<R[]> {
  const results: R[] = [];
  const failures: unknown[] = [];
  const waiting = items.entries();
  const drain = async (): Promise<void> => {
    for (const [at, item] of waiting) {
      if (failures.length > 0) return;
      try {
        results[at] = await work(item);
      } catch (error) {
        failures.push(error);
      }
    }
  };
  await Promise.all(Array.from({ length: Math.min(callsMax, items.length) }, drain));
  if (failures.length > 0) throw failures[0];
  return results;
}

/** By default, sshd refuses logins when ten others are under way. */
export const hostsAtOnce = 8;
