// Takes the restore points that a deploy needs of data in a *pool*, a file system with snapshots on one node. One
// snapshot holds them all, and nothing is uploaded.

import { isKind, messageOf, newId, type Random, SwarmError, wallTime } from "../../../base/index.ts";
import { NodeState } from "../../../gen/skep/v1/objects.ts";
import type { RestorePoint } from "../../../gen/skep/v1/points.ts";
import { TransferStep } from "../../../gen/skep/v1/transfer.ts";
import { dataName } from "../../../model/index.ts";
import {
  allPoints,
  changePoints,
  isOpenPoint,
  LeaderLoop,
  type OwnedPoint,
  pointsIn,
  type RowChange,
  type WriterModules,
} from "../../../store/index.ts";
import type { TransferJobs } from "../../volumes/transfer/index.ts";
import { storedText } from "../records.ts";
import { holdMsMax, untilDue, untilStarted } from "./last-moment.ts";

/** The writers are paused for the snapshot. It must be taken again if one of them starts or ends meanwhile. */
const triesMax = 3;
const jobsMax = 16;

interface Modules extends WriterModules {
  readonly random: Random;
  readonly jobs: Pick<TransferJobs, "run">;
}

export class PoolPointTaker extends LeaderLoop<Modules> {
  readonly tables = ["release", "service"] as const;
  readonly #jobs = this.newJobs(jobsMax);

  override onChanges(changes: readonly RowChange[]): void {
    if (changes.some((change) => pointsIn(change).some(isOpenInPool))) this.wakeup.notify();
  }

  async work(): Promise<void> {
    const { store, writer } = this.modules;
    const keyOf = ({ owner, volume }: OwnedPoint): string => {
      const row = store.table("volume").get(volume);
      return `${owner} ${row?.home} ${row?.pool?.name}`;
    };
    for (const [key, points] of Map.groupBy(allPoints(store).filter(isOpenInPool), keyOf)) {
      const [point] = points;
      const volumes = points.map(({ volume }) => volume);
      if (point === undefined) continue;
      this.#jobs.start(key, (signal) =>
        this.#take(point, volumes, signal).catch((error: unknown) => {
          signal.throwIfAborted();
          return writer.update((tx) => changePoints(tx, point, volumes, { error: storedText(messageOf(error)) }));
        }),
      );
    }
  }

  async #take(point: OwnedPoint, volumes: readonly string[], signal: AbortSignal): Promise<void> {
    const { store, writer, jobs, random, clock } = this.modules;
    const [volume = "", ...companions] = volumes;
    const nodeId = store.table("volume").get(volume)?.home ?? "";
    if (store.table("node").get(nodeId)?.status?.state === NodeState.DOWN)
      throw new SwarmError("Unavailable", `the home node of ${dataName(volume)} is down`);
    // The snapshot waits until the deploy's new task is about to start, so that it has all earlier writes.
    await untilDue(point, volumes, this.modules, signal);
    for (let count = 1; ; count++) {
      const key = { volume, moveId: newId(random) };
      const order = { ...key, step: TransferStep.TAKE_POINT, companions, holdMs: holdMsMax } as const;
      const result = await jobs.run(nodeId, order, signal).catch((error: unknown) => {
        if (count >= triesMax || !isKind(error, "Aborted")) throw error;
      });
      if (result?.saved === undefined) continue;
      const taken = { snapshot: result.saved.id, nodeId, at: wallTime(clock.now()) };
      await writer.update((tx) => changePoints(tx, point, volumes, taken));
      // If the node keeps the writers paused, they resume once the new containers have started.
      if (!result.isHeld) return;
      await untilStarted(point, this.modules, signal);
      // The node ends the pause by itself a little later.
      await jobs.run(nodeId, { ...key, step: TransferStep.RESUME }, signal).catch(() => undefined);
      return;
    }
  }
}

/** Whether the point is for data in a pool, and is not finished yet. */
const isOpenInPool = (point: RestorePoint): boolean => point.isInPool === true && isOpenPoint(point);
