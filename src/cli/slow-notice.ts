// After a second of waiting, prints a line to stderr that says what the command waits for.
import type { World } from "./world.js";

const slowNoticeMs = 1000;

export async function withSlowNotice<T>(what: string, work: Promise<T>, world: World): Promise<T> {
  const done = new AbortController();
  const notice = world.sleep(slowNoticeMs, done.signal).then(
    () => world.stderr.write(`waiting for ${what} …\n`),
    () => undefined,
  );
  try {
    return await work;
  } finally {
    done.abort();
    await notice;
  }
}
