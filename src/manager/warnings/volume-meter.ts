// Measures what fills the disks of the nodes that are short of disk space, for the messages of their problems.

import { orAborted } from "../../base/index.ts";
import type { DiskSpace } from "../../gen/skep/v1/dispatcher.ts";
import type { Node } from "../../gen/skep/v1/objects.ts";
import {
  type DiskContents,
  diskFaultOf,
  diskPressureOf,
  diskUsersMs,
  type MeasuredDisk,
  type NodeCaller,
  type NodeVolumes,
} from "../../model/index.ts";
import { agentCan, LeaderLoop, type RowChange, type WriterModules } from "../../store/index.ts";
import { measureVolumes } from "../insight/index.ts";

/** The interval between measurements of the disks of a node that is short of disk space. */
const measureEveryMs = 10 * 60_000;
/** Freed or newly used space makes the sizes wrong at once. A measurement walks all files, so it has a minimum pause. */
const pauseMinMs = 30_000;
const changedShare = 0.01;
const nodesAtOnce = 8;
/** Only this many of a node's largest volumes are attributed to a disk. The rest counts as unexplained usage. */
const volumesMax = 500;

export interface VolumeMeterModules extends WriterModules {
  readonly volumes: NodeVolumes;
  readonly calls: NodeCaller;
  readonly isBeingSaved: (name: string) => boolean;
  readonly disksOf: (nodeId: string) => readonly DiskSpace[];
}

interface Measurement {
  /** Monotonic. */
  readonly atMs: number;
  readonly freeShare: number;
  readonly sizes: readonly MeasuredDisk[] | undefined;
}

export class VolumeMeter extends LeaderLoop<VolumeMeterModules> {
  readonly tables = ["node"] as const;
  readonly #measurements = new Map<string, Measurement>();

  of(nodeId: string): DiskContents {
    return { disks: this.modules.disksOf(nodeId), measured: this.#measurements.get(nodeId)?.sizes };
  }

  override onChanges(changes: readonly RowChange[]): void {
    if (changes.some(({ table, row }) => table === "node" && row && isShort(row))) this.wakeup.notify();
  }

  async work(signal: AbortSignal): Promise<number | void> {
    const { store, clock } = this.modules;
    const short = new Set([...store.table("node").all()].flatMap((node) => (isShort(node) ? node.id : [])));
    for (const id of this.#measurements.keys()) if (!short.has(id)) this.#measurements.delete(id);
    const due = [...short].filter((id) => this.#isDue(id));
    const measuring = due.slice(0, nodesAtOnce).map(async (id) => {
      const freeShare = this.#freeShareOf(id);
      const sizes = await this.#measure(id);
      this.#measurements.set(id, { atMs: clock.monotonic(), freeShare, sizes });
    });
    await orAborted(Promise.all(measuring), signal);
    if (short.size > 0) return due.length > nodesAtOnce ? 0 : pauseMinMs;
  }

  async #measure(nodeId: string): Promise<readonly MeasuredDisk[] | undefined> {
    const { store, calls, disksOf } = this.modules;
    const node = store.table("node").get(nodeId);
    if (node === undefined || !agentCan(node, "listsDiskUsers")) return undefined;
    const sizes = await measureVolumes(nodeId, { ...this.modules, view: store });
    const { users = [], prunableBytes = 0 } = sizes ?? {};
    const volumes = users.slice(0, volumesMax);
    const value = { disks: disksOf(nodeId).map(({ path }) => path), paths: volumes.map(({ path }) => path) };
    const answer = await calls.call(node, { $case: "listDiskUsers", value }, { withinMs: 2 * diskUsersMs });
    // An answer with a `kind` is a failed call.
    if ("kind" in answer || answer.disks.length === 0) return undefined;
    return answer.disks.map(({ paths, hasVolumes, ...disk }) => ({
      ...disk,
      // `users` are what takes up the disk's space. `paths` has the indexes of the volumes that lie on this disk.
      users: [...paths.flatMap((at) => volumes[at] ?? []), ...disk.users],
      prunableBytes: hasVolumes ? prunableBytes : 0,
    }));
  }

  #freeShareOf(nodeId: string): number {
    return this.modules.disksOf(nodeId).reduce((sum, disk) => sum + disk.freeBytes / (disk.totalBytes || 1), 0);
  }

  #isDue(nodeId: string): boolean {
    const { clock } = this.modules;
    const last = this.#measurements.get(nodeId);
    if (last === undefined) return true;
    const isOutdated = last.sizes === undefined || Math.abs(this.#freeShareOf(nodeId) - last.freeShare) > changedShare;
    return clock.monotonic() - last.atMs >= (isOutdated ? pauseMinMs : measureEveryMs);
  }
}

function isShort(node: Node): boolean {
  return (
    (diskPressureOf(node) ?? diskFaultOf(node)) !== undefined || node.warnings.some(({ cause }) => cause === "disk")
  );
}
