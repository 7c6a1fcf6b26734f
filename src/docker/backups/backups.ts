// /skep/v1/backups, the scheduled backups of the state and the volumes. Docker has no such calls.

import type { BackupProgress, SetupStep, TargetProbe, VerifyMode } from "../../model/index.ts";

export interface BackupList {
  /** The leader's time. */
  readonly At: string;
  /** `suspended`: the swarm was restored, or another swarm has taken its target over. */
  readonly State: "on" | "off" | "suspended";
  /** Only for an admin. */
  readonly Target?: string;
  readonly Verify?: VerifyMode;
  /** Present if the backups include checkouts. */
  readonly Checkouts?: boolean;
  readonly Backups: readonly BackupStatus[];
  /** The data that no backup holds. Absent in a response about named volumes. */
  readonly Unsaved?: readonly UnsavedData[];
  /** The host paths and project files that no backup holds. No task writes them, so none is a problem. */
  readonly UnsavedPaths?: readonly UnsavedPath[];
}

export interface BackupStatus {
  /** A volume, `@state`, or `@files:STACK`. */
  readonly Name: string;
  /** The hostname of the volume's home. */
  readonly Node?: string;
  /** The service whose labels count. */
  readonly Service?: string;
  readonly Stack?: string;
  /**
   * `unconfirmed`: the volume has other data than its latest backup. `kept`: no further backup is due. `none`: there
   * is no backup yet.
   */
  readonly State: "ok" | "none" | "failed" | "late" | "unconfirmed" | "check failed" | "kept";
  /** A cron pattern in UTC, or `off`. */
  readonly Schedule: string;
  readonly KeepDays: number;
  readonly Generation: number;
  readonly Last?: {
    readonly ID: string;
    readonly At: string;
    readonly Size: number;
    /** Nanoseconds. */
    readonly Pause: number;
    readonly Dump: boolean;
    /** For `@files:STACK`: the paths that it holds. */
    readonly Paths?: readonly string[];
    /** Its group could not share one pause, so the other services' backups are from other instants. */
    readonly Separate?: boolean;
  };
  readonly NextRunAt?: string;
  /** Absent: no check has run yet. */
  readonly CheckedAt?: string;
  /** Why the last run failed. Errors are hidden from a caller that does not manage the service. */
  readonly Error?: string;
  /** Why the last check failed. */
  readonly CheckError?: string;
  /** When a restore test last passed. */
  readonly RestoreTestedAt?: string;
  /** Why the last restore test failed. */
  readonly RestoreTestError?: string;
  /** Why the last restore test could not run. */
  readonly RestoreTestObstacle?: string;
  /** Why old backups were not removed. */
  readonly CleanupError?: string;
  /** `unconfirmed`: how the data was suddenly lost. Absent: the volume was replaced, emptied or rolled back. */
  readonly Loss?: string;
  /** With `Loss`: the files were replaced after a change of the service's image, as in some upgrades. */
  readonly NewImage?: boolean;
  /** Why no run can start now. */
  readonly Obstacle?: string;
  /** The number of the last request whose run has ended. */
  readonly Answered: number;
  /** For the state: the number of the request that saves the last revocation. Absent: the target has all revocations. */
  readonly RevocationRequest?: number;
  readonly Progress?: {
    readonly Step: BackupProgress["step"];
    readonly DoneBytes: number;
    readonly TotalBytes: number;
    /** The number of the last request that was made before this run began. Later requests get another run. */
    readonly Request?: number;
  };
}

export interface UnsavedData {
  /** A volume, a bind mount, or the path of an anonymous volume in its container. */
  readonly Name: string;
  readonly Services: readonly string[];
  readonly Reason: string;
  /** A service writes the data, and none of its labels accepts that it has no backup. */
  readonly Problem?: boolean;
}

export interface UnsavedPath extends UnsavedData {
  /** It is in a checkout on a node, and only the setting `Checkouts` keeps it out of the backups. */
  readonly NeedsCheckouts?: boolean;
  /** The backup, such as `@files:shop`, that has a parent of this path, but has left it out. */
  readonly PartOf?: string;
}

export interface BackupSetup {
  readonly Target: string;
  readonly Env?: Readonly<Record<string, string>>;
  /** Absent: the stored key. */
  readonly RecoveryKey?: string;
  /** Another swarm may lose the target. */
  readonly TakeOver?: boolean;
}

export interface BackupTargetUse {
  /** `locked`: it needs another recovery key. `taken`: it has the state of another swarm, or of an earlier time. */
  readonly Use: TargetProbe["use"];
  /** The swarm has a stored recovery key. */
  readonly HasKey: boolean;
  readonly LastWrite?: { readonly At: string; readonly Hostname: string };
}

export interface BackupSetupResult extends Partial<BackupTargetUse> {
  /** The nodes that cannot use the target, with the reasons. A dry run has none. */
  readonly Warnings?: readonly string[];
}

/** The step repeats while it lasts. The last line has the result or the error. */
export type BackupSetupLine =
  { readonly Step: SetupStep } | { readonly Error: string } | { readonly Result: BackupSetupResult };

export interface BackupRunRequest {
  /** Empty: the state, and each volume with a schedule. */
  readonly Volumes?: readonly string[];
  /** The volumes' present data becomes their latest backup. */
  readonly Accept?: boolean;
  /** Reads all data of the repositories afterwards. */
  readonly Check?: boolean;
  /** Restores the latest backups to a scratch place afterwards. */
  readonly TestRestore?: boolean;
  /** Without `Volumes`: the response also lists the backups of project files. They are made in any case. */
  readonly ListFiles?: boolean;
}

export interface BackupUpdate {
  /** `restore`: a restore test each month. `read`: a quarter of the data each week. `off`: only the structure. */
  readonly Verify?: VerifyMode;
  /** Whether to save the paths that projects mount from checkouts on the nodes. */
  readonly Checkouts?: boolean;
  /** A cron pattern in UTC, for the volumes without the label `skep.backup`. One of the three fields is required. */
  readonly Schedule?: string;
}

/** A run has ended when its `Answered` has reached this number. */
export type BackupRequests = readonly { readonly Name: string; readonly Number: number }[];
