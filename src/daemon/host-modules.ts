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
  privateMemoryDirectory,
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
import { memoryDirectoryOf, openPayloadDirectory } from "./storage/payload-directory.js";
import { directories } from "./storage/state.js";

type Shared = ManagerHost & Pick<WorkerHost, "restic" | "disks" | "logDirectory" | "retainedLogDirectory">;

/** No module is optional, so a daemon that lacks a module does not compile. */
type HostModules = Shared &
  (
    | ({ readonly engineKind: "local"; readonly apiSocket: () => ApiSocket | undefined } & WorkerHost)
    | ({ readonly engineKind: "remote" } & Pick<WorkerHost, "marks" | "files" | "payloadDirectory" | "sentCopies">)
    | ({ readonly engineKind: "embedded" } & Pick<WorkerHost, "volumeFiles" | "proxy" | "roleSockets">)
  );

interface DaemonParts extends Pick<WorkerHost, "roleSockets"> {
  readonly sentFiles: SentFilesSource;
  readonly log: Log;
}

const proxyDirectoryPrefix = "skep-proxy-";

export async function openHostModules(
  options: DaemonOptions,
  address: EngineAddress,
  { roleSockets, sentFiles, log }: DaemonParts,
): Promise<HostModules> {
  const { dataDir } = options;
  const inMemory = (prefix: string) => () => privateMemoryDirectory(prefix, memoryDirectoryOf(options));
  const shared: Shared = {
    disks: {
      dataDir,
      seesEngine: address.kind === "unix",
      measure: measureDisk,
      devicesOf,
      containerdDirectory: containerdFinder(),
      files: openDisk(dataDir),
    },
    logDirectory: { disk: openDisk(dataDir), path: directories.failedLogs },
    retainedLogDirectory: { disk: openDisk(dataDir), path: directories.retainedLogs },
    restic: new HostRestic({
      scratch: [
        { open: () => Promise.resolve(`${dataDir}/${directories.restic}`), isMemory: false },
        { open: inMemory("skep-restic-cache-"), isMemory: true },
      ],
      records: { disk: openDisk(dataDir), path: directories.resticCalls },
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
  const payloadDirectory = await openPayloadDirectory(options);
  // An engine behind a TCP address may belong to another host.
  if (address.kind === "tcp")
    return {
      ...shared,
      engineKind: "remote",
      marks: unreadableMarks,
      files: remoteFiles,
      sentCopies: remoteSentCopies,
      payloadDirectory,
    };
  const syncedDirectories = new HostSyncedDirectories(`${dataDir}/laid-files`, log);
  void syncedDirectories.pruneRecords();
  return {
    ...shared,
    ...openHostNetwork(dataDir, log),
    engineKind: "local",
    payloadDirectory,
    roleSockets,
    readHostCounters,
    readRebootRequest,
    apiSocket: () => findApiSocket(options),
    files: new RealFiles(syncedDirectories),
    syncedDirectories,
    sentCopies: new HostSentCopies(`${dataDir}/${directories.sentFiles}`, sentFiles),
    marks: new HostVolumeMarks(dataDir, systemRandom, systemClock),
    volumeFiles: new HostVolumeFiles(`${dataDir}/${directories.transfers}`, inMemory("skep-transfers-")),
    pauseGuard: new HostPauseGuard(address.path, inMemory("skep-pauses-")),
    execs: new HostExecs(`${dataDir}/${directories.dumps}`),
    proxy: new Haproxy({
      locate: () => memoryRoot(proxyDirectoryPrefix, memoryDirectoryOf(options)),
      open: inMemory(proxyDirectoryPrefix),
      log,
    }),
  };
}
