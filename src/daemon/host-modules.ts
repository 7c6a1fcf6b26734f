// Opens the programs, files and network of this host as one object, which the worker and the manager get whole.

import { resolve } from "node:path";
import { credentialHelpers, openDisk, systemClock, systemRandom } from "../base/host/index.ts";
import type { Log } from "../base/index.ts";
import type { EngineAddress } from "../engine/index.ts";
import { httpGet } from "../manager/autoscaler/host/index.ts";
import { accessPki } from "../manager/ca/host/index.ts";
import { hostAcme } from "../manager/certificates/host/index.ts";
import type { ManagerHost } from "../manager/index.ts";
import { callWebhook } from "../manager/notifier/host/index.ts";
import { HostRestic } from "../restic/host/index.ts";
import {
  containerdFinder,
  devicesOf,
  Haproxy,
  HostExecs,
  HostLeaseGuard,
  HostPauseGuard,
  HostPools,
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
  readOomCounts,
  readRebootRequest,
  remoteFiles,
  remoteSentCopies,
  type SentFilesSource,
} from "../worker/host/index.ts";
import { type ApiSocket, MemoryProxy, memoryVolumeFiles, unreadableMarks, type WorkerHost } from "../worker/index.ts";
import { findApiSocket } from "./api/socket-path.ts";
import type { DaemonOptions } from "./flags.ts";
import { memoryDirectoryOf, openPayloadDirectory } from "./storage/payload-directory.ts";
import { directories } from "./storage/state.ts";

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
  const volumeFiles = new HostVolumeFiles(`${dataDir}/${directories.transfers}`, inMemory("skep-transfers-"));
  return {
    ...shared,
    ...openHostNetwork(dataDir, log),
    engineKind: "local",
    payloadDirectory,
    roleSockets,
    readHostCounters,
    readOomCounts,
    readRebootRequest: () => readRebootRequest(address.path),
    apiSocket: () => findApiSocket(options),
    files: new RealFiles(syncedDirectories, resolve(dataDir)),
    syncedDirectories,
    sentCopies: new HostSentCopies(`${dataDir}/${directories.sentFiles}`, sentFiles),
    marks: new HostVolumeMarks(dataDir, systemRandom, systemClock),
    volumeFiles,
    pools: await HostPools.open(`${resolve(dataDir)}-pools`, volumeFiles, log),
    leaseGuard: new HostLeaseGuard(),
    pauseGuard: new HostPauseGuard(address.path, inMemory("skep-pauses-")),
    execs: new HostExecs(`${dataDir}/${directories.dumps}`),
    proxy: new Haproxy({
      locate: () => memoryRoot(proxyDirectoryPrefix, memoryDirectoryOf(options)),
      open: inMemory(proxyDirectoryPrefix),
      log,
    }),
  };
}
