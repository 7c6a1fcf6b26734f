// The interface through which the API backs up and restores volumes.

import { SwarmError, type UploadPiece } from "../../base/index.ts";
import type { CopyProgress } from "./copier.ts";

/** The time that a backup pauses a volume's writers; a longer copy stops them instead. */
export const pauseMsMax = 10_000;

/** `start`: such as `the copy needs`. */
export function longPauseError(start: string, boundMs = pauseMsMax): SwarmError {
  return new SwarmError("DeadlineExceeded", `${start} a pause of more than ${boundMs / 1000} s`, {
    code: "long-pause",
  });
}

/** The status message of a task whose container a backup keeps from running. Its state stays as it was. */
export function backupMessage(volume: string, wasRunning: boolean): string {
  return `${wasRunning ? "stopped" : "waiting"} for the backup of volume ${volume}`;
}

export function isBackupMessage(message: string | undefined): message is string {
  return /^(stopped|waiting) for the backup of volume /.test(message ?? "");
}

/** `snapshot`: the tasks pause for the last pass of a copy. `stop`: they stop for the whole backup. `live`: they run. */
export const backupModes = ["snapshot", "stop", "live"] as const;
export type BackupMode = (typeof backupModes)[number];

export interface ArchiveRequest {
  readonly volume: string;
  /** Undefined: the volume's home. */
  readonly nodeId: string | undefined;
  /** A restore on another node: the user has said that the home's host is off. */
  readonly isHomeOff?: boolean;
  /** A restore on a named node: the directory need not have a home, because its first deploy is yet to come. */
  readonly isNew?: boolean;
}

/** A bind-mounted directory that becomes a named volume on its node. */
export interface Conversion {
  readonly directory: string;
  readonly volume: string;
  readonly nodeId: string;
  readonly labels: Readonly<Record<string, string>>;
}

/** A volume or a path, and the node to read it on. */
export interface NodeSource {
  readonly id: string;
  readonly nodeId: string;
}

/** The parts of a stack's export that the nodes have. */
export interface ExportRequest {
  /** The volumes and directories, which are sent as they were at one instant. */
  readonly data: readonly NodeSource[];
  /** The paths of project files. Their archives lack the directories in `apart`. */
  readonly files: readonly NodeSource[];
  readonly apart: readonly string[];
  /** No task of the stack runs, so the data can be read without a copy. */
  readonly isStopped: boolean;
  /** Called once the data is copied. It throws if the data no longer belongs to the rest of the export. */
  readonly confirm: () => Promise<void>;
}

export interface ArchiveProgress extends CopyProgress {
  readonly step: "preparing" | "copying" | "stopping" | "sending" | "receiving" | "flushing" | "asking" | "downloading";
}

export interface ArchiveResult {
  readonly nodeId: string;
  /** A restore: the new name of the previous data. */
  readonly aside?: string;
  /** The restore of a group: the results of its other volumes, in the order of the request. */
  readonly companions?: readonly ArchiveResult[];
  /** A backup: how the volume's writers were kept still. Absent: none ran, or the backup was live. */
  readonly quiesced?: { readonly how: "paused" | "stopped"; readonly durationMs: number };
  /** The archive is whole, but a writer does not run again. A warning has the reason. */
  readonly isWriterDown?: boolean;
  readonly warnings: readonly string[];
}

/** The result is the last event. A progress event comes at least once a second. */
export type ArchiveEvent<Result = ArchiveResult> =
  | { readonly $case: "bytes"; readonly value: Uint8Array }
  | { readonly $case: "progress"; readonly value: ArchiveProgress }
  | { readonly $case: "result"; readonly value: Result };

/** The work begins when the events are read, and ends with the signal. The events throw when it fails. */
export interface VolumeArchives {
  backup(request: ArchiveRequest, mode: BackupMode, signal: AbortSignal): Promise<AsyncIterable<ArchiveEvent>>;
  /** Sends one archive for each source, and an empty piece of bytes after each. */
  export(request: ExportRequest, signal: AbortSignal): AsyncIterable<ArchiveEvent<Omit<ArchiveResult, "nodeId">>>;
  /** `totalBytes`: the archive's length; 0 if unknown. `write` and `end` take the archive under the returned id. */
  restore(
    request: ArchiveRequest,
    totalBytes: number,
    signal: AbortSignal,
  ): { readonly id: string; readonly events: AsyncIterable<ArchiveEvent> };
  /** `commit` runs when the volume is complete, while the directory's tasks are stopped. */
  convert<T>(conversion: Conversion, commit: () => Promise<T>, signal: AbortSignal): AsyncIterable<ArchiveEvent<T>>;
  /** Offers a piece. Resolves with the count of all bytes taken, which stays while the node is busy. */
  write(id: string, piece: UploadPiece, signal: AbortSignal): Promise<number>;
  /** Refuses unless exactly `length` bytes were taken. */
  end(id: string, length: number): void;
}
