/** The node's local state on a real disk, the files of its volumes, and the host's part in overlay networks. */
export { openHostNetwork } from "../network/host/index.ts";
export {
  HostSentCopies,
  remoteSentCopies,
  type SentFilesSource,
  type SentImage,
} from "../project-files/host/copies.ts";
export { HostSyncedDirectories } from "../project-files/host/directories.ts";
export { Haproxy } from "../sites/host/haproxy.ts";
export { HostLeaseGuard } from "../volumes/lease/host/link.ts";
export { HostPools } from "../volumes/pools/host/pools.ts";
export { HostPauseGuard } from "../volumes/transfer/host/pause-guard.ts";
export { HostVolumeFiles } from "../volumes/transfer/host/volume-files.ts";
export { containerdFinder } from "./containerd.ts";
export { devicesOf, measureDisk } from "./disks.ts";
export { HostExecs } from "./end-execs.ts";
export { RealFiles, remoteFiles } from "./files.ts";
export { readHostCounters } from "./host-counters.ts";
export { LevelState } from "./level.ts";
export { readOomCounts } from "./memory-events.ts";
export {
  isWritableMemory,
  memoryRoot,
  privateMemoryDirectory,
  TmpfsDirectory,
  type TmpfsDirectoryOptions,
} from "./payload-directory.ts";
export { readRebootRequest } from "./reboot-request.ts";
export { HostRoleSockets } from "./role-sockets.ts";
export { HostVolumeMarks } from "./volume-marks.ts";
