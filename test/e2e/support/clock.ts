// Lets a daemon's clock run ahead, with libfaketime and without the daemon's knowledge.

import { programPath } from "../../support/programs.js";

/**
 * libfaketime names its shared memory by the process id, and all hosts use the same ids. So one would wait for
 * another's lock.
 */
const ownSharedMemory = ["sh", "-c", 'mount -t tmpfs tmpfs /dev/shm && exec "$@"', "sh"];

/** The words before a command that set its clock ahead. */
export function clockAhead(days: number): readonly string[] {
  const library = programPath("libfaketime");
  return [...ownSharedMemory, "env", `LD_PRELOAD=${library}`, `FAKETIME=+${days}d`, "DONT_FAKE_MONOTONIC=1"];
}
