// Takes a deploy's restore points of data in a pool. One snapshot holds them all, and nothing is uploaded.

import { isKind, messageOf, newId, type Random, SwarmError, wallTime } from "../../../base/index.ts";
import type { RestorePoint } from "../../../gen/skep/v1/releases.ts";
import { TransferStep } from "../../../gen/skep/v1/transfer.ts";
import {
  allPoints,
  changePoints,
  isOpenPoint,
  LeaderLoop,
  type RowChange,
  type StoredPoint,
  type WriterModules,
} from "../../../store/index.ts";
import type { TransferJobs } from "../../volumes/transfer/index.ts";
import { storedText } from "../records.ts";

/** A container that starts or ends spoils a pause. */
const triesMax = 3;
const jobsMax = 16;

interface Modules extends WriterModules {
  readonly random: Random;
  readonly jobs: Pick<TransferJobs, "run">;
}

export class PoolPointTaker extends LeaderLoop<Modules> {
  readonly tables = ["release"] as const;
  readonly #jobs = this.newJobs(jobsMax);

  override onChanges(changes: readonly RowChange[]): void {
    if (changes.some(({ table, row }) => table === "release" && row?.points.some(isDue))) this.wakeup.notify();
  }

  async work(): Promise<void> {
    const { store, writer } = this.modules;
    const keyOf = ({ release, volume }: StoredPoint): string => {
      const row = store.table("volume").get(volume);
      return `${release.id} ${row?.home} ${row?.pool?.name}`;
    };
    for (const [key, points] of Map.groupBy(allPoints(store).filter(isDue), keyOf))
      this.#jobs.start(key, async (signal) => {
        const volumes = points.map(({ volume }) => volume);
        const outcome = await this.#take(points, signal).catch((error: unknown) => ({
          error: storedText(messageOf(error)),
        }));
        signal.throwIfAborted();
        await writer.update((tx) => changePoints(tx, points[0]?.release.id ?? "", volumes, outcome));
      });
  }

  async #take(points: readonly StoredPoint[], signal: AbortSignal): Promise<Partial<RestorePoint>> {
    const { store, jobs, random, clock } = this.modules;
    const [volume = "", ...companions] = points.map((each) => each.volume);
    const { stack = "", number } = points[0]?.release ?? {};
    const nodeId = store.table("volume").get(volume)?.home ?? "";
    for (let count = 1; ; count++) {
      const order = { step: TransferStep.TAKE_POINT, volume, companions, moveId: newId(random) } as const;
      const { saved } = await jobs.run(nodeId, order, signal).catch((error: unknown) => {
        if (count >= triesMax || !isKind(error, "Aborted")) throw error;
        return { saved: undefined };
      });
      // The next deploy may have migrated the data by now.
      if (store.table("stackLock").get(stack)?.release !== number)
        throw new SwarmError("Aborted", "its deploy ended first");
      if (saved) return { snapshot: saved.id, nodeId, at: wallTime(clock.now()) };
    }
  }
}

const isDue = (point: RestorePoint): boolean => point.isInPool === true && isOpenPoint(point);
