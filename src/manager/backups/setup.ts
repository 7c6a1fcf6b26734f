// `skep backup init`: proves that a target works, claims it, and only then stores the settings.

import { isKind, newId, readAll, SwarmError, wallTime } from "../../base/index.ts";
import type { BackupSettings } from "../../gen/skep/v1/objects.ts";
import {
  type BackupSnapshot,
  recoveryKeyBytes,
  recoveryKeyText,
  type SetupRequest,
  type SetupStep,
  stateId,
  type TargetProbe,
} from "../../model/index.ts";
import { backupPlansOf, requestStateRun, type Transaction } from "../../store/index.ts";
import { refuseInDrill } from "../control/index.ts";
import type { BackupModules } from "./modules.ts";
import { change } from "./records.ts";
import { Target } from "./target.ts";

interface Found extends TargetProbe {
  readonly newestClaim?: BackupSnapshot | undefined;
  /** Whether the target's newest *claim*, its record of which swarm may write to it, is this swarm's. */
  readonly isOwn?: boolean;
}

/**
 * Finds out what the target holds, without changing it. `empty`: no repository. `locked`: it needs another recovery
 * key. `free`: it is this swarm's, or has no saved state. `taken`: it has the state of another swarm.
 */
export async function probeBackupTarget(
  request: SetupRequest,
  modules: BackupModules,
  signal: AbortSignal,
): Promise<Found> {
  const { store, random } = modules;
  refuseInDrill(store, "does not make backups");
  const stored = store.cluster?.backups;
  const hasKey = stored !== undefined;
  // Any key tells whether a repository exists.
  const key = request.recoveryKey ?? stored?.recoveryKey ?? recoveryKeyText(random.bytes(recoveryKeyBytes));
  const target = new Target(settingsOf(request, key, ""), modules);
  await target.restic.requireUsable(request.target, signal);
  let states: readonly BackupSnapshot[];
  try {
    states = await target.restic.snapshots(target.repositoryOf(stateId), signal);
  } catch (error) {
    if (isKind(error, "NotFound")) return { use: "empty", hasKey };
    if (isKind(error, "PermissionDenied") && request.recoveryKey === undefined) return { use: "locked", hasKey };
    throw error;
  }
  const newestClaim = await target.newestClaim(signal);
  const isOwn = stored?.isSuspended === false && newestClaim?.writer === stored.claim;
  const last = states.at(-1);
  if (isOwn || last === undefined) return { use: "free", hasKey, newestClaim, isOwn };
  return { use: "taken", hasKey, newestClaim, lastWrite: { timeMs: last.timeMs, hostname: last.hostname } };
}

export async function setUp(
  request: SetupRequest,
  onStep: (step: SetupStep) => void,
  modules: BackupModules,
  signal: AbortSignal,
): Promise<void> {
  const { store, writer, random, clock, log } = modules;
  onStep("opening");
  const stored = store.cluster?.backups;
  const { use, newestClaim, isOwn = false } = await probeBackupTarget(request, modules, signal);
  const key = request.recoveryKey ?? stored?.recoveryKey;
  if (key === undefined || use === "locked")
    throw new SwarmError("InvalidArgument", "the backup target requires a recovery key");
  if (use === "taken" && !request.takesOver)
    throw new SwarmError(
      "FailedPrecondition",
      "another swarm may be using the backup target: confirm that this swarm should take it over",
    );
  const claim = isOwn && stored ? stored.claim : newId(random);
  const target = new Target(settingsOf(request, key, claim), modules);
  onStep("creating");
  for (const repository of [target.repositoryOf(stateId), target.claims])
    await target.restic.create(repository, signal);
  onStep("writing");
  const id = await target.claim((newestClaim?.generation ?? 0) + 1, signal);
  onStep("reading");
  const damaged = () =>
    new SwarmError("Aborted", "the data read back from the backup target differs from the data written");
  const bytes = await readAll(target.restic.readStream(target.claims, id, signal), 1_000, damaged);
  if (Buffer.from(bytes).toString().trim() !== claim) throw damaged();
  signal.throwIfAborted();
  await writer.update((tx) => {
    const { verify, savesCheckouts, schedule } = tx.cluster?.backups ?? {};
    if (tx.cluster)
      tx.put("cluster", { ...tx.cluster, backups: { ...target.settings, verify, savesCheckouts, schedule } });
    restartRecords(tx, { isOwn, hasBackups: use === "taken" }, clock.now());
  });
  log.info("backups set up", { target: request.target.url });
}

/** Gives a restored swarm the target of its original. The volumes keep their schedules, since most are not back yet. */
export async function takeOver(target: Target, { writer, log }: BackupModules, signal: AbortSignal): Promise<void> {
  const claim = await target.inheritClaim(signal);
  await writer.update((tx) => {
    if (tx.cluster?.backups?.claim !== target.settings.claim)
      throw new SwarmError("Aborted", "the backup settings changed");
    tx.put("cluster", { ...tx.cluster, backups: { ...target.settings, claim, isSuspended: false } });
    // The target may have snapshots that the restored records do not know.
    for (const { id } of [...tx.table("backup").all()])
      change(tx, id, () => ({ isPrepared: false, failure: undefined, ...(id === stateId && { isRestored: true }) }));
    requestStateRun(tx);
  });
  log.info("backups set up", { target: target.settings.target });
}

/** Resets the records. Everything is saved at once, which also proves that each node reaches the target. */
function restartRecords(tx: Transaction, { isOwn, hasBackups }: Record<string, boolean>, nowMs: number): void {
  for (const { id, pattern, blocker } of backupPlansOf(tx)) {
    const isWanted = pattern !== undefined && blocker?.kind !== "fault";
    change(tx, id, ({ requested }) => ({
      // Raising this counter requests a backup. A target that was not this swarm's must also be prepared afresh.
      requested: requested + Number(isWanted),
      ...(!isOwn && { isPrepared: false, nodeKeyId: "", failure: undefined, handledUntil: pattern && wallTime(nowMs) }),
      // The states of the swarm that had the target keep their own generation.
      ...(!isOwn && id === stateId && { isRestored: true }),
      ...(!isOwn && !hasBackups && { last: undefined, check: undefined, forgetFailure: "" }),
    }));
  }
}

function settingsOf({ target: { url, env } }: SetupRequest, recoveryKey: string, claim: string): BackupSettings {
  return { target: url, env: { ...env }, recoveryKey, claim, isSuspended: false };
}
