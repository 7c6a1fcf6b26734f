// The interface through which the API reaches the leader's scheduled backups.

import type { BackupTarget } from "./target.ts";
import type { VerifyMode } from "./verify.ts";

export interface ScheduledBackups {
  /** Writes nothing. */
  probeBackupTarget(request: SetupRequest, signal: AbortSignal): Promise<TargetProbe>;
  /** Stores the settings after the target has taken a snapshot and given it back. Resolves with warnings. */
  setUp(request: SetupRequest, onStep: (step: SetupStep) => void, signal: AbortSignal): Promise<readonly string[]>;
  update(requestId: string, choices: BackupChoices): Promise<void>;
  turnOff(requestId: string): Promise<void>;
  /** Resolves with the number of each record's request. The runs outlive the caller and the leader. */
  request(requestId: string, request: RunRequest): Promise<ReadonlyMap<string, number>>;
  progressOf(id: string): BackupProgress | undefined;
}

export interface SetupRequest {
  readonly target: BackupTarget;
  /** Undefined: the swarm's stored key. */
  readonly recoveryKey: string | undefined;
  /** Another swarm may lose the target. */
  readonly takesOver: boolean;
}

export type SetupStep = "opening" | "creating" | "writing" | "reading";

export interface TargetProbe {
  /**
   * `empty`: it has no repository. `locked`: the key is missing, or does not open it. `free`: no other swarm has saved
   * its state there. `taken`: another swarm has, or this one before it was restored or turned its backups off.
   */
  readonly use: "empty" | "locked" | "free" | "taken";
  /** The swarm has a stored recovery key. */
  readonly hasKey: boolean;
  /** `taken`: the last snapshot of a state. */
  readonly lastWrite?: { readonly timeMs: number; readonly hostname: string };
}

export interface RunRequest {
  /** Empty: the state, and each volume with a schedule. */
  readonly volumes: readonly string[];
  /** The volumes' present data becomes the latest backup, even if it is not the data of the earlier backups. */
  readonly confirms: boolean;
  /** All data in the repositories is read afterwards. */
  readonly checks: boolean;
  /** The latest backups are restored to a scratch place afterwards. */
  readonly testsRestore?: boolean;
}

export interface BackupProgress {
  /** The number of the last request that was made before the run began. */
  readonly request: number;
  readonly step: "preparing" | "copying" | "uploading" | "dumping" | "checking" | "testing" | "pruning";
  readonly doneBytes: number;
  /** 0: unknown. */
  readonly totalBytes: number;
}

/** A setting that is undefined keeps its value. */
export interface BackupChoices {
  readonly verify: VerifyMode | undefined;
  readonly savesCheckouts: boolean | undefined;
  /** A valid cron pattern. */
  readonly schedule?: string | undefined;
}
