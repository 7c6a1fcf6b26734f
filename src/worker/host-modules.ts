// What a worker gets from its host. A daemon beside its engine has all of it. Other engines and simulations have a part.

import type { Restic } from "../model/index.js";
import type { MarkedExecs } from "./backups/steps.js";
import type { RoleSockets } from "./container/role-socket.js";
import type { HostDisks } from "./disks.js";
import type { LogDirectory } from "./logs/failed-logs.js";
import type { HostNetwork } from "./network/index.js";
import type { PayloadDirectory } from "./payloads/directory.js";
import type { SentCopies, SyncedDirectories } from "./project-files/storage.js";
import type { ReadRebootRequest } from "./reboot-watch.js";
import type { Proxy } from "./sites/proxy.js";
import type { ReadHostCounters } from "./usage/rates.js";
import type { HostFiles } from "./volumes/copies.js";
import type { VolumeMarks } from "./volumes/marks.js";
import type { VolumeFiles } from "./volumes/transfer/files.js";
import type { PauseGuard } from "./volumes/transfer/pause-guard.js";

export interface WorkerHost extends HostNetwork {
  /** Without it, secrets and configs get no real files. */
  readonly payloadDirectory: PayloadDirectory;
  readonly files: HostFiles;
  readonly sentCopies: SentCopies;
  readonly syncedDirectories: SyncedDirectories;
  readonly disks: HostDisks;
  /** For the last lines of failed tasks. */
  readonly logDirectory: LogDirectory;
  /** For what `--log-retention` keeps. */
  readonly retainedLogDirectory: LogDirectory;
  readonly readHostCounters: ReadHostCounters;
  readonly readRebootRequest: ReadRebootRequest;
  /** Without them, no task waits for a missing volume. */
  readonly marks: VolumeMarks;
  readonly volumeFiles: VolumeFiles;
  readonly pauseGuard: PauseGuard;
  readonly execs: MarkedExecs;
  readonly restic: Restic;
  readonly proxy: Proxy;
  readonly roleSockets: RoleSockets;
}
