/** The node's local state on a real disk, the files of its volumes, and the host's part in overlay networks. */
export { openHostNetwork } from "../network/host/index.js";
export {
  HostSentCopies,
  remoteSentCopies,
  type SentFilesSource,
  type SentImage,
} from "../project-files/host/copies.js";
export { HostSyncedDirectories } from "../project-files/host/directories.js";
export { Haproxy } from "../sites/host/haproxy.js";
export { HostPauseGuard } from "../volumes/transfer/host/pause-guard.js";
export { HostVolumeFiles } from "../volumes/transfer/host/volume-files.js";
export { containerdFinder } from "./containerd.js";
export { devicesOf, measureDisk } from "./disks.js";
export { HostExecs } from "./end-execs.js";
export { RealFiles, remoteFiles } from "./files.js";
export { readHostCounters } from "./host-counters.js";
export { LevelState } from "./level.js";
export {
  isWritableMemory,
  memoryRoot,
  privateMemoryDirectory,
  TmpfsDirectory,
  type TmpfsDirectoryOptions,
} from "./payload-directory.js";
export { readRebootRequest } from "./reboot-request.js";
export { HostRoleSockets } from "./role-sockets.js";
export { HostVolumeMarks } from "./volume-marks.js";
