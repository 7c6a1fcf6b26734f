// The dependencies that a worker gets from its host. A daemon on the same machine as its engine passes all of them.
// With other engines and in simulations, some are absent.

import type { Restic } from "../model/index.ts";
import type { MarkedExecs } from "./backups/steps.ts";
import type { RoleSockets } from "./container/role-socket.ts";
import type { HostDisks } from "./disks.ts";
import type { ExecKiller } from "./exec.ts";
import type { LogDirectory } from "./logs/failed-logs.ts";
import type { HostNetwork } from "./network/index.ts";
import type { PayloadDirectory } from "./payloads/directory.ts";
import type { SentCopies, SyncedDirectories } from "./project-files/storage.ts";
import type { ReadRebootRequest } from "./reboot-watch.ts";
import type { Proxy } from "./sites/proxy.ts";
import type { ReadOomCounts } from "./tasks/modules.ts";
import type { ReadHostCounters } from "./usage/rates.ts";
import type { HostFiles } from "./volumes/copies.ts";
import type { LeaseGuard } from "./volumes/lease/leases.ts";
import type { VolumeMarks } from "./volumes/marks.ts";
import type { Pools } from "./volumes/pools/pools.ts";
import type { VolumeFiles } from "./volumes/transfer/files.ts";
import type { PauseGuard } from "./volumes/transfer/pause-guard.ts";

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
  readonly readOomCounts: ReadOomCounts;
  readonly readRebootRequest: ReadRebootRequest;
  /** Without them, no task waits for a missing volume. */
  readonly marks: VolumeMarks;
  readonly volumeFiles: VolumeFiles;
  readonly pools: Pools;
  readonly leaseGuard: LeaseGuard;
  readonly pauseGuard: PauseGuard;
  readonly execs: MarkedExecs & ExecKiller;
  readonly restic: Restic;
  readonly proxy: Proxy;
  readonly roleSockets: RoleSockets;
}
