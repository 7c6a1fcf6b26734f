// Opens the programs, files and network of this host as one object, which the worker and the manager get whole.

import { credentialHelpers, openDisk, systemClock, systemRandom } from "../base/host/index.js";
import type { Log } from "../base/index.js";
import type { EngineAddress } from "../engine/index.js";
import { httpGet } from "../manager/autoscaler/host/index.js";
import { accessPki } from "../manager/ca/host/index.js";
import { hostAcme } from "../manager/certificates/host/index.js";
import type { ManagerHost } from "../manager/index.js";
import { callWebhook } from "../manager/notifier/host/index.js";
import { HostRestic } from "../restic/host/index.js";
import {
  containerdFinder,
  devicesOf,
  Haproxy,
  HostExecs,
  HostPauseGuard,
  HostSentCopies,
  HostSyncedDirectories,
  HostVolumeFiles,
  HostVolumeMarks,
  measureDisk,
  memoryRoot,
  openHostNetwork,
  privateMemoryFolder,
  RealFiles,
  readHostCounters,
  readRebootRequest,
  remoteFiles,
  remoteSentCopies,
  type SentFilesSource,
} from "../worker/host/index.js";
import { type ApiSocket, MemoryProxy, memoryVolumeFiles, unreadableMarks, type WorkerHost } from "../worker/index.js";
import { findApiSocket } from "./api/socket-path.js";
import type { DaemonOptions } from "./flags.js";
import { memoryFolderOf, openPayloadFolder } from "./storage/payload-folder.js";
import { folders } from "./storage/state.js";

type Shared = ManagerHost & Pick<WorkerHost, "restic" | "disks" | "logFolder" | "retainedLogFolder">;

/** No module is optional, so a daemon that lacks a module does not compile. */
type HostModules = Shared &
  (
    | ({ readonly engineKind: "local"; readonly apiSocket: () => ApiSocket | undefined } & WorkerHost)
    | ({ readonly engineKind: "remote" } & Pick<WorkerHost, "marks" | "files" | "payloadFolder" | "sentCopies">)
    | ({ readonly engineKind: "embedded" } & Pick<WorkerHost, "volumeFiles" | "proxy" | "roleSockets">)
  );

interface DaemonParts extends Pick<WorkerHost, "roleSockets"> {
  readonly sentFiles: SentFilesSource;
  readonly log: Log;
}

const proxyFolderPrefix = "skep-proxy-";

export async function openHostModules(
  options: DaemonOptions,
  address: EngineAddress,
  { roleSockets, sentFiles, log }: DaemonParts,
): Promise<HostModules> {
  const { dataDir } = options;
  const inMemory = (prefix: string) => () => privateMemoryFolder(prefix, memoryFolderOf(options));
  const shared: Shared = {
    disks: {
      dataDir,
      seesEngine: address.kind === "unix",
      measure: measureDisk,
      devicesOf,
      containerdFolder: containerdFinder(),
      files: openDisk(dataDir),
    },
    logFolder: { disk: openDisk(dataDir), path: folders.failedLogs },
    retainedLogFolder: { disk: openDisk(dataDir), path: folders.retainedLogs },
    restic: new HostRestic({
      scratch: [
        { open: () => Promise.resolve(`${dataDir}/${folders.restic}`), isMemory: false },
        { open: inMemory("skep-restic-cache-"), isMemory: true },
      ],
    }),
    accessPki,
    askCredentialHelper: credentialHelpers(systemClock),
    httpGet,
    callWebhook,
    acme: hostAcme(process.env),
  };
  if (address.kind === "embedded") {
    const volumeFiles = memoryVolumeFiles(systemClock);
    return { ...shared, engineKind: "embedded", volumeFiles, proxy: new MemoryProxy(), roleSockets };
  }
  const payloadFolder = await openPayloadFolder(options);
  // An engine behind a TCP address may belong to another host.
  if (address.kind === "tcp")
    return {
      ...shared,
      engineKind: "remote",
      marks: unreadableMarks,
      files: remoteFiles,
      sentCopies: remoteSentCopies,
      payloadFolder,
    };
  const syncedDirectories = new HostSyncedDirectories(`${dataDir}/laid-files`, log);
  void syncedDirectories.pruneRecords();
  return {
    ...shared,
    ...openHostNetwork(dataDir, log),
    engineKind: "local",
    payloadFolder,
    roleSockets,
    readHostCounters,
    readRebootRequest,
    apiSocket: () => findApiSocket(options),
    files: new RealFiles(syncedDirectories),
    syncedDirectories,
    sentCopies: new HostSentCopies(`${dataDir}/${folders.sentFiles}`, sentFiles),
    marks: new HostVolumeMarks(dataDir, systemRandom, systemClock),
    volumeFiles: new HostVolumeFiles(`${dataDir}/${folders.transfers}`, inMemory("skep-transfers-")),
    pauseGuard: new HostPauseGuard(address.path, inMemory("skep-pauses-")),
    execs: new HostExecs(`${dataDir}/${folders.dumps}`),
    proxy: new Haproxy({
      locate: () => memoryRoot(proxyFolderPrefix, memoryFolderOf(options)),
      open: inMemory(proxyFolderPrefix),
      log,
    }),
  };
}
