// Moves a volume or a directory into a pool, or out of it: live passes into a copy, and then the switch of its path.

import { randomUUID } from "node:crypto";
import { existsSync, renameSync, symlinkSync, unlinkSync } from "node:fs";
import { mkdir } from "node:fs/promises";
import { dirname, join } from "node:path";
import { type Log, SwarmError } from "../../../../base/index.ts";
import type { EngineVolume } from "../../../../engine/index.ts";
import { Quiesce, TransferOrder } from "../../../../gen/skep/v1/transfer.ts";
import {
  dataName,
  formerPointsKeptMs,
  hasSpareRoom,
  isBindDirectory,
  isPoolName,
  megabytes,
} from "../../../../model/index.ts";
import { nameForMembers, type StandbyPools } from "../../standby/snapshots.ts";
import type { Step, StepResult, VolumeFiles } from "../../transfer/files.ts";
import { measure } from "../../transfer/host/listing.ts";
import { flush } from "../../transfer/host/notes.ts";
import { freeBytesAt } from "../../transfer/host/room.ts";
import type { PoolMove } from "../pools.ts";
import { entryBytes } from "../space.ts";
import { makeHome, move, pathsOf } from "./member.ts";
import { obstacleOf } from "./obstacles.ts";
import type { Registry, Transfer } from "./registry.ts";

const never = new AbortController().signal;

export class Moves {
  readonly #registry: Registry;
  readonly #standbys: StandbyPools;
  readonly #files: Pick<VolumeFiles, "snapshot" | "discard">;
  readonly #log: Log;

  constructor(registry: Registry, standbys: StandbyPools, files: Pick<VolumeFiles, "snapshot" | "discard">, log: Log) {
    this.#registry = registry;
    this.#standbys = standbys;
    this.#files = files;
    this.#log = log;
  }

  async copy({ pool: name, moveId, ...member }: PoolMove, signal: AbortSignal, bytesMax = Number.POSITIVE_INFINITY) {
    const { id, path } = member;
    if (name !== "" && !isPoolName(name))
      throw new SwarmError("InvalidArgument", `${JSON.stringify(name)} is not a valid name of a pool`);
    const size = await measure({ volume: path, signal, isLive: true });
    const bytes = size.bytes + size.files * entryBytes;
    // With `bytesMax`, the data is small and unused, so `switch` copies it all, and no pass is made here.
    const isAtOnce = Number.isFinite(bytesMax);
    if (bytes > bytesMax || (isAtOnce && this.#registry.transfers.has(id))) return false;
    const transfer = await this.#registry.begin(id, moveId);
    // A pool's name moves the data into that pool, and an empty name moves it out of its pool.
    if (name !== "") {
      const obstacle = isBindDirectory(id) ? await obstacleOf(id, this.#registry.root, this.#registry.members) : "";
      if (obstacle || this.#registry.find(id))
        throw new SwarmError("FailedPrecondition", obstacle || `${dataName(id)} is in a pool`);
      const pool = this.#registry.poolNamed(nameForMembers(this.#standbys, name));
      const { home, side, incoming } = pathsOf(pool, member);
      if (pool.members.length > 0) await pool.mount();
      const foreign = [home, side].find((each) => existsSync(each));
      if (foreign)
        throw new SwarmError("FailedPrecondition", `${foreign} has files that Skep does not know: move it away`);
      await pool.put({ ...member, phase: "copying" }).finally(() => pool.removeIfUnused());
      await pool.reserve(bytes);
      await makeHome(home, path);
      await mkdir(incoming);
    } else {
      const { side, outgoing } = pathsOf(this.#registry.require(id).pool, member);
      if (!hasSpareRoom(size, await freeBytesAt(dirname(path))))
        throw new SwarmError(
          "ResourceExhausted",
          `the disk of ${dirname(path)} has too little free space for ${megabytes(bytes)}`,
        );
      await mkdir(side, { recursive: true, mode: 0o700 });
      await mkdir(outgoing);
    }
    // The second pass brings what the tasks wrote during the first, which shortens their stop.
    for (let count = isAtOnce ? 0 : 2; count > 0; count--) await this.#pass(id, transfer, Quiesce.NONE, signal);
    transfer.base ??= "";
    return true;
  }

  /**
   * Ends a move into or out of a pool while the tasks are stopped: a last pass, then the path becomes a link or a
   * directory.
   */
  switch(id: string, requireIdle: () => Promise<void>, signal: AbortSignal, keepsPoints = false): Promise<void> {
    return this.#registry.locked(id, async () => {
      const transfer = this.#registry.transfers.get(id);
      if (transfer?.base === undefined)
        throw new SwarmError("Unavailable", `its daemon has restarted since it copied ${dataName(id)}`);
      const { pool, member } = this.#registry.require(id);
      const { side, data, incoming, former, outgoing } = pathsOf(pool, member);
      await this.#registry.settle(id);
      await requireIdle();
      const copiedAtMs = Date.now();
      const { incomplete } = await this.#pass(id, transfer, Quiesce.STOP, signal);
      if (incomplete) throw new SwarmError("Aborted", incomplete);
      const isEntering = member.phase === "copying";
      const hasPoints = !isEntering && keepsPoints && (await pool.pointsOf(id)).length > 0;
      const keptUntilMs = hasPoints ? copiedAtMs + formerPointsKeptMs : undefined;
      if (isEntering) await move(incoming, data);
      if (isEntering) await mkdir(side, { recursive: true, mode: 0o700 });
      await requireIdle();
      signal.throwIfAborted();
      this.#registry.transfers.delete(id);
      try {
        await pool.put({ ...member, phase: isEntering ? "entering" : "leaving", copiedAtMs, keptUntilMs });
        this.#log.debug("pool step", { pool: pool.name, id, step: "switch" });
        // The path is missing for as short a time as possible.
        if (isEntering) {
          renameSync(member.path, former);
          symlinkSync(data, member.path);
        } else {
          unlinkSync(member.path);
          renameSync(outgoing, member.path);
        }
        for (const directory of [side, dirname(member.path)]) await flush(directory);
        // Record that the pool's copy is obsolete, which is what `copying` means without a transfer. Otherwise an empty
        // directory would pass for one that has replaced the link.
        if (!isEntering) await pool.put({ ...member, phase: "copying", keptUntilMs });
      } finally {
        await this.#files.discard({ volume: id, moveId: transfer.moveId }, undefined, never);
      }
      this.#log.info(isEntering ? "data moved into a pool" : "data moved out of a pool", { name: id, pool: pool.name });
    });
  }

  /** One pass of a move, as a backup makes it into its staging copy. The last one compares both trees. */
  async #pass(id: string, transfer: Transfer, quiesce: Quiesce, signal: AbortSignal): Promise<StepResult> {
    const { pool, member } = this.#registry.require(id);
    const { home, side } = pathsOf(pool, member);
    const at = (mountpoint: string): EngineVolume => ({
      name: id,
      driver: "local",
      options: {},
      labels: {},
      mountpoint,
      createdAt: "",
      containers: [],
    });
    const pass = randomUUID().replaceAll("-", "");
    const order = TransferOrder.fromPartial({
      volume: id,
      moveId: transfer.moveId,
      pass,
      base: transfer.base ?? "",
      quiesce,
    });
    const staging = at(join(member.phase === "copying" ? home : side, "_data"));
    const stopped = new AbortController();
    const own = AbortSignal.any([signal, stopped.signal]);
    const step: Step = { order, signal: own, pipe: (bytes) => bytes };
    const passing = this.#files.snapshot(at(member.path), staging, step, (work) => work(own));
    transfer.stop = () => {
      stopped.abort(new SwarmError("Aborted", `another operation needs ${dataName(id)}`));
      return Promise.allSettled([passing]);
    };
    const result = await passing;
    transfer.base = pass;
    return result;
  }
}
