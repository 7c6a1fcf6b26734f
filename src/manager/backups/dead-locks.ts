// After a boot, a manager removes the locks of the restic processes that the boot ended. They would block every other
// host for 30 minutes. Only this host can tell that they are dead, and it may no longer lead.

import { type Environment, exponentialMs, messageOf, sleep } from "../../base/index.ts";
import { managerRepository, type Restic } from "../../model/index.ts";
import type { View } from "../../store/index.ts";

const storePollMs = 500;
const retry = { firstMs: 1_000, maxMs: 60_000 };

interface DeadLocksModules extends Pick<Environment, "clock" | "log"> {
  readonly restic?: Restic | undefined;
  /** Undefined while the store may have the settings of an earlier target. */
  readonly caughtUpStore: () => View | undefined;
}

/** Resolves when no such lock is left, or restic takes them for stale anyway. Rejects only with the signal's reason. */
export async function removeDeadLocks(modules: DeadLocksModules, signal: AbortSignal): Promise<void> {
  const { restic, clock, log } = modules;
  // Without restic, the loop never runs.
  for (let attempts = 0; restic;) {
    const names = await restic.interruptedRepositories();
    if (names.length === 0) return;
    const cluster = modules.caughtUpStore()?.cluster;
    if (cluster === undefined) {
      await sleep(clock, storePollMs, signal);
      continue;
    }
    // A drill is a restored copy of a swarm. It makes no backups, and leaves the real swarm's repositories alone.
    if (cluster.backups === undefined || cluster.isDrill) return;
    const { target: url, env, recoveryKey } = cluster.backups;
    for (const name of names)
      await restic
        .removeDeadLocks(managerRepository({ url, env }, name, recoveryKey), signal)
        .catch((error: unknown) => log.info("a lock from before the boot remains", { name, reason: messageOf(error) }));
    attempts += 1;
    await sleep(clock, exponentialMs(retry, attempts), signal);
  }
}
