// Watches the disks of Skep's directory and of the engine's directories, and says when the node cannot use one of them.
// It also measures the other disks to which tasks write. Those never keep tasks off the node.

import { type Clock, type Log, type Metrics, sleep } from "../base/index.ts";
import type { DiskReport, DiskSpace } from "../gen/skep/v1/dispatcher.ts";
import { diskDirectoryText, diskUse, isBindDirectory, reportedDisksMax } from "../model/index.ts";
import type { LedgerFiles } from "./images/ledger.ts";

const samplePeriodMs = 2_000;
const dataSamplePeriodMs = 10_000;
/**
 * A disk with less space is full. It counts as usable again with twice as much.
 * @limit Nodes: free bytes below which a disk is full, or 2% of a small disk
 */
const freeBytesMin = 32 * 1024 * 1024;
/** @limit Nodes: free inodes below which a disk is full, or 2% of a small disk */
const freeInodesMin = 256;
const freeShareMin = 0.02;
/** The leader hears of a change of the free space once it is this share of the disk. */
const reportedShareMin = 0.001;

export interface DiskFacts {
  readonly totalBytes: number;
  /** Without the blocks that only root may use, as in `df`. */
  readonly freeBytes: number;
  /** The free blocks that only root may use. */
  readonly reservedBytes?: number;
  /** 0: the file system has no fixed number of inodes. */
  readonly totalInodes: number;
  readonly freeInodes: number;
  readonly isReadOnly: boolean;
  /** Names the file system. */
  readonly device?: number | undefined;
}

export interface HostDisks {
  readonly dataDir: string;
  /** False: the engine's directory is on another host, or there is none. */
  readonly seesEngine: boolean;
  /** The files in Skep's directory. Absent: the node removes no images. */
  readonly files?: LedgerFiles;
  /** Undefined: the daemon cannot see the directory. */
  measure(path: string): Promise<DiskFacts | undefined>;
  /** Names the file system of each path, and leaves out missing paths and network file systems. */
  devicesOf?(paths: readonly string[]): Promise<ReadonlyMap<string, number>>;
  /** The directory of the containerd that listens on this socket. Undefined: the daemon cannot see it. */
  containerdDirectory?(socket: string): Promise<string | undefined>;
}

export interface DiskWatchModules {
  readonly clock: Clock;
  readonly log: Log;
  /** Absent: only a failed write shows a fault. */
  readonly disks?: HostDisks | undefined;
  readonly engineDirectory: () => string | undefined;
  /** Undefined: the engine keeps its images in its own directory. */
  readonly imageStoreSocket?: () => string | undefined;
  /** The names of the volumes and the paths of the directories that the tasks write. */
  readonly writtenData: () => readonly string[];
  /** Why the node cannot store the states of its tasks; undefined: it can. */
  readonly writeError: () => string | undefined;
  readonly onChange: () => void;
  /** Gets each measurement of the disk with Skep's directory. */
  readonly onMeasured?: (space: DiskSpace) => void;
}

interface Sample {
  readonly space: DiskSpace;
  readonly device: number | undefined;
  readonly fault: string | undefined;
}

export class DiskWatch {
  readonly #modules: DiskWatchModules;
  #samples: readonly Sample[] = [];
  #dataDisks: readonly DiskSpace[] = [];
  #report: DiskReport = { disks: [], fault: "" };

  constructor(modules: DiskWatchModules) {
    this.#modules = modules;
  }

  get report(): DiskReport {
    return this.#report;
  }

  /** A data disk that hangs must not hide a fault of the node's own disks, so each kind has its loop. */
  async run(signal: AbortSignal): Promise<void> {
    await Promise.all([this.#watchOwn(signal), this.#watchData(signal)]);
  }

  async #watchData(signal: AbortSignal): Promise<void> {
    const { disks, clock } = this.#modules;
    while (disks?.seesEngine && disks.devicesOf) {
      await sleep(clock, dataSamplePeriodMs, signal);
      this.#dataDisks = await this.#measureData(disks);
      this.update();
    }
  }

  /** Measures each further disk through one of its directories, and returns the fullest disks. */
  async #measureData(disks: HostDisks): Promise<readonly DiskSpace[]> {
    const root = this.#modules.engineDirectory();
    if (!root) return this.#dataDisks;
    const paths = this.#modules.writtenData().map((id) => (isBindDirectory(id) ? id : `${root}/volumes/${id}/_data`));
    if (paths.length === 0) return [];
    const own = [...new Set([disks.dataDir, root, ...this.#samples.map(({ space }) => space.path)])];
    const devices = await disks.devicesOf?.([...own, ...paths.sort()]);
    const seen = new Set(own.map((path) => devices?.get(path)));
    const spaces: DiskSpace[] = [];
    for (const [path, device] of devices ?? []) {
      const facts = seen.has(device) ? undefined : await disks.measure(path);
      seen.add(device);
      if (facts) spaces.push(spaceOf("data", path, facts));
    }
    // The index is negative: it keeps as many of the fullest disks as the report has room for beside the node's own.
    return spaces.sort((a, b) => diskUse(a).percent - diskUse(b).percent).slice(own.length - reportedDisksMax);
  }

  get #spaces(): readonly DiskSpace[] {
    return [...this.#samples.map(({ space }) => space), ...this.#dataDisks];
  }

  async #watchOwn(signal: AbortSignal): Promise<void> {
    const { disks, clock } = this.#modules;
    while (disks) {
      const own = await this.#sample(disks, "skep", disks.dataDir);
      if (own[0]) this.#modules.onMeasured?.(own[0].space);
      this.#samples = [...own, ...(await this.#sampleEngine())];
      this.update();
      await sleep(clock, samplePeriodMs, signal);
    }
  }

  /** The used percent of the disk with the images at this moment. */
  async measureImages(): Promise<number | undefined> {
    const sample = (await this.#sampleEngine()).at(-1);
    return sample && diskUse(sample.space).percent;
  }

  /**
   * The engine's directory, and then containerd's if that has the images on another disk. That happens because
   * containerd ignores Docker's `data-root`.
   */
  async #sampleEngine(): Promise<readonly Sample[]> {
    const { disks, engineDirectory, imageStoreSocket } = this.#modules;
    if (!disks?.seesEngine) return [];
    const engine = await this.#sample(disks, "engine", engineDirectory());
    const socket = imageStoreSocket?.();
    if (socket === undefined) return engine;
    const images = await this.#sample(disks, "images", await disks.containerdDirectory?.(socket));
    return [...engine, ...images.filter(({ device }) => device !== engine[0]?.device)];
  }

  expose(metrics: Metrics, nodeName: () => string): void {
    const values = (read: (space: DiskSpace) => number) => () =>
      this.#spaces.map((space) => ({
        labels: { node: nodeName(), folder: space.use === "data" ? space.path : space.use },
        value: read(space),
      }));
    // @metric {node, folder} `folder` is skep, engine, images (containerd's, on another disk), or the path of data on another disk.
    metrics.collected(
      "skep_node_disk_size_bytes",
      "Size of the disk that holds a directory.",
      values((disk) => disk.totalBytes),
    );
    // @metric {node, folder}
    metrics.collected(
      "skep_node_disk_free_bytes",
      "Free space on the disk that holds a directory.",
      values((disk) => disk.freeBytes),
    );
    // @metric {node, folder}
    metrics.collected(
      "skep_node_disk_inodes_used_ratio",
      "Fraction of inodes in use on the disk that holds a directory.",
      values((disk) => disk.usedInodesShare ?? 0),
    );
  }

  /** Call it when the result of `writeError` has changed. */
  update(): void {
    const { log, onChange } = this.#modules;
    const before = this.#report;
    const disks = this.#spaces;
    const fault = this.#fault;
    const isSame = disks.length === before.disks.length && disks.every((disk, at) => isNear(disk, before.disks[at]));
    if (isSame && fault === before.fault) return;
    this.#report = { disks, fault };
    // @log The node keeps its tasks and gets no new tasks. Free some space, or repair the file system.
    if (fault !== "" && fault !== before.fault) log.error("disk unusable", { error: fault });
    if (fault === "" && before.fault !== "") log.info("disk usable again");
    onChange();
  }

  get #fault(): string {
    const { disks, writeError } = this.#modules;
    const faults = this.#samples.flatMap(({ space, fault }) => (fault ? `${diskDirectoryText(space)} ${fault}` : []));
    const error = writeError();
    const isExplained = this.#samples.some(({ space, fault }) => space.use === "skep" && fault);
    if (error !== undefined && !isExplained)
      faults.unshift(`${diskDirectoryText({ use: "skep", path: disks?.dataDir ?? "" })} is not writable (${error})`);
    return faults.join(", and ");
  }

  async #sample(
    disks: HostDisks,
    use: "skep" | "engine" | "images",
    path: string | undefined,
  ): Promise<readonly Sample[]> {
    const facts = path ? await disks.measure(path) : undefined;
    if (!path || !facts) return [];
    const wasFaulty = this.#samples.some(({ space, fault }) => space.use === use && fault);
    return [{ space: spaceOf(use, path, facts), device: facts.device, fault: faultOf(facts, wasFaulty ? 2 : 1) }];
  }
}

function spaceOf(use: string, path: string, { totalBytes, freeBytes, totalInodes, freeInodes }: DiskFacts): DiskSpace {
  return {
    use,
    path,
    totalBytes,
    freeBytes,
    ...(totalInodes > 0 && { usedInodesShare: 1 - freeInodes / totalInodes }),
  };
}

/** `factor` raises the bounds for a disk that was full, so that the node's state does not flap. */
function faultOf(facts: DiskFacts, factor: number): string | undefined {
  const isLow = (free: number, total: number, min: number): boolean =>
    free < factor * Math.min(min, total * freeShareMin);
  if (facts.isReadOnly) return "is read-only";
  if (isLow(facts.freeBytes, facts.totalBytes, freeBytesMin)) return "is full";
  return isLow(facts.freeInodes, facts.totalInodes, freeInodesMin) ? "has no free inodes" : undefined;
}

function isNear(now: DiskSpace, before: DiskSpace | undefined): boolean {
  if (now.path !== before?.path || now.totalBytes !== before.totalBytes) return false;
  if (Math.abs((now.usedInodesShare ?? 0) - (before.usedInodesShare ?? 0)) > reportedShareMin) return false;
  return Math.abs(now.freeBytes - before.freeBytes) <= now.totalBytes * reportedShareMin;
}
