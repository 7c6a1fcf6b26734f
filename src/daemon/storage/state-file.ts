// Makes a backup of this manager's own store. If there is a leader, the store is brought up to date first.

import { randomBytes } from "node:crypto";
import { type Clock, type Log, messageOf, settledWithin } from "../../base/index.ts";
import { parseUnlockKey, unlockKeyOf } from "../../manager/ca/index.ts";
import { type Manager, makeBackup } from "../../manager/index.ts";
import { nextTurn } from "../../raft/host/index.ts";
import { sealerFor } from "../keys/index.ts";
import { sha256 } from "./digest.ts";

/**
 * How long the leader may take to say what was acknowledged last. Without a response, the backup has this manager's
 * current state.
 */
const readMs = 3_000;

export interface BackupOptions {
  readonly nodeId: string;
  readonly skepVersion: string;
  /** `SWMKEY-1-…` from the user. It replaces the swarm's unlock key. */
  readonly key: string | undefined;
}

export interface BackupModules {
  readonly manager: Manager;
  readonly clock: Clock;
  readonly log: Log;
}

/**
 * As long as there is a leader, the backup includes everything acknowledged before the call. Rejects before the first
 * byte or not at all.
 */
export async function createBackup(options: BackupOptions, modules: BackupModules): Promise<AsyncIterable<Uint8Array>> {
  const { manager, clock, log } = modules;
  let isCurrent = false;
  // Waits until this store has every write that the leader has committed.
  const read = manager.readIndex().then(
    () => void (isCurrent = true),
    (error: unknown) => log.debug("no leader for a backup", { reason: messageOf(error) }),
  );
  await settledWithin(clock, readMs, read);
  // @log The backup contains only the changes that had been replicated to this manager.
  if (!isCurrent) log.warn("backup made without a leader: it may lack the latest writes");
  const { store } = manager;
  const unlockKey = options.key === undefined ? unlockKeyOf(store.cluster) : parseUnlockKey(options.key);
  // Registry logins and the credentials of the backup target count as secrets too.
  const hasSecrets =
    (["secret", "revocation", "login"] as const).some((name) => store.table(name).size > 0) ||
    store.cluster?.backups !== undefined;
  // Without an unlock key, secrets are encrypted with a random key that is stored in the backup itself. That keeps
  // them out of plain sight, but whoever has the file can read them.
  const enclosedKey = unlockKey === undefined && hasSecrets ? randomBytes(32) : undefined;
  const key = unlockKey ?? enclosedKey;
  const sealer = key && sealerFor("backup", key);
  return makeBackup({ ...options, enclosedKey, nowMs: clock.now() }, { store, newDigest: sha256, sealer, nextTurn });
}
