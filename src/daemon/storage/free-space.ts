// Lets a starting daemon wait for free space if its disk is full. If it ended instead, its supervisor would start it
// every second, with a line in the log each time.

import { type Clock, type Log, messageOf, ProblemLog, sleep } from "../../base/index.js";

/** Time between two tries. */
const retryMs = 1_000;

export interface RoomModules {
  readonly clock: Clock;
  readonly log: Log;
  /** Called before each wait. */
  readonly waits?: () => void;
}

/**
 * Resolves with the result of `open` once disk has free space again for it. Rejects with its other failures, and with the
 * signal's reason.
 */
export async function onceThereIsRoom<T>(
  open: () => Promise<T>,
  { clock, log, waits }: RoomModules,
  signal: AbortSignal,
): Promise<T> {
  const texts = {
    level: "error",
    failureMessage: "disk full: waiting for free space",
    recoveryMessage: "disk has free space again",
  } as const;
  const trouble = new ProblemLog(texts, log);
  for (;;) {
    try {
      const opened = await open();
      trouble.recovered();
      return opened;
    } catch (error) {
      if (!isFull(error)) throw error;
      trouble.failed({ error: messageOf(error) });
      waits?.();
      await sleep(clock, retryMs, signal);
    }
  }
}

/** LevelDB reports the system's text, but not its error code. */
function isFull(error: unknown): boolean {
  for (let at = error; at instanceof Error; at = at.cause) {
    const { code } = at as NodeJS.ErrnoException;
    if (code === "ENOSPC" || code === "EDQUOT" || /no space left|quota exceeded/i.test(at.message)) return true;
  }
  return false;
}
