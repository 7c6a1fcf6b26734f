// Runs a backup or a restore, and exposes its progress, data and result as a stream of events for the client.

import { type Clock, childController, SwarmError, Wake } from "../../../base/index.ts";
import type { ArchiveEvent, ArchiveProgress } from "../../../model/index.ts";

const progressMs = 200;

export interface ProgressReporter {
  /** Aborted when the client has gone. */
  readonly signal: AbortSignal;
  readonly progress: (step: ArchiveProgress["step"], doneBytes?: number, totalBytes?: number) => void;
  /** Resolves when the client has taken the bytes. */
  readonly send: (bytes: Uint8Array) => Promise<void>;
}

export async function* streamEvents<Result>(
  work: (reporter: ProgressReporter) => Promise<Result>,
  clock: Clock,
  parent: AbortSignal,
): AsyncGenerator<ArchiveEvent<Result>, void, void> {
  const lifetime = childController(parent);
  const wakeup = new Wake();
  const taken = new Wake();
  let progress: ArchiveProgress = { step: "preparing", doneBytes: 0, totalBytes: 0 };
  let waiting: Uint8Array | undefined;
  let isOver = false;
  const result = work({
    signal: lifetime.signal,
    progress: (step, doneBytes = 0, totalBytes = 0) => {
      progress = { step, doneBytes, totalBytes };
    },
    send: (bytes) => {
      waiting = bytes;
      wakeup.notify();
      return taken.wait(lifetime.signal);
    },
  });
  const end = (): void => {
    isOver = true;
    wakeup.notify();
  };
  result.then(end, end);
  try {
    for (let dueMs = 0; !isOver; await wakeup.waitAtMost(clock, progressMs, lifetime.signal)) {
      if (clock.monotonic() >= dueMs) {
        dueMs = clock.monotonic() + progressMs / 2;
        yield { $case: "progress", value: progress };
      }
      if (waiting === undefined) continue;
      yield { $case: "bytes", value: waiting };
      waiting = undefined;
      taken.notify();
    }
    yield { $case: "progress", value: progress };
    yield { $case: "result", value: await result };
  } finally {
    lifetime.abort(new SwarmError("Aborted", "the client disconnected", { code: "outcome-unknown" }));
  }
}
