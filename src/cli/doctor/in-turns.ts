// Works on a few hosts at a time. By default, sshd refuses logins when ten others are under way.

const hostsAtOnce = 8;

/** The results have the order of `items`. */
export async function inTurns<T, R>(items: readonly T[], work: (item: T) => Promise<R>): Promise<readonly R[]> {
  const results: R[] = [];
  const queue = items.entries();
  const worker = async (): Promise<void> => {
    for (const [at, item] of queue) results[at] = await work(item);
  };
  await Promise.all(Array.from({ length: hostsAtOnce }, worker));
  return results;
}
