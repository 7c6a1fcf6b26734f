// Waits for a condition on a host whose daemon may be starting.
import { timeoutSignal } from "../../base/host/index.js";
import { CliError } from "../errors.js";
import type { Io } from "../io.js";

const pollMs = 250;

/**
 * `blocker` returns the reason to wait on, and a failed call is such a reason too. Resolves with undefined on success,
 * or with the last reason after `timeoutMs`. The signal ends calls that hang.
 */
export async function waitUntilClear(
  io: Io,
  timeoutMs: number,
  blocker: (signal: AbortSignal) => Promise<string | undefined>,
): Promise<string | undefined> {
  const deadline = io.monotonic() + timeoutMs;
  const signal = timeoutSignal(Math.ceil(Math.min(timeoutMs, 2 ** 31 - 1)));
  let last = "it is not responding";
  for (;;) {
    const reason = await blocker(signal).catch((error: unknown) => {
      if (signal.aborted) return last;
      if (error instanceof CliError) return error.message;
      throw error;
    });
    if (reason === undefined || signal.aborted || io.monotonic() >= deadline) return reason;
    last = reason;
    await io.sleep(pollMs);
  }
}
