// Sends a volume as an archive. Unless the backup is live, the archive shows the volume while no container ran on it.

import { type Clock, isKind, newId, type Random, SwarmError, Wake } from "../../base/index.js";
import { TransferStep } from "../../gen/skep/v1/transfer.js";
import type { ArchiveResult, BackupMode, CopyProgress, VolumeMoves } from "../../model/index.js";
import type { View } from "../../store/index.js";
import type { Copier } from "./copier.js";
import type { ProgressReporter } from "./events.js";
import type { Order, TransferJobs } from "./jobs.js";
import { type Bytes, Pipes } from "./pipes.js";

/** tar's headers for one entry. */
const entryBytes = 1_536;

export interface BackupModules {
  readonly store: View;
  readonly jobs: TransferJobs;
  readonly copier: Copier;
  readonly moves: Pick<VolumeMoves, "hold" | "describe">;
  readonly clock: Clock;
  readonly random: Random;
  /** Aborted when the leadership ends. */
  readonly signal: AbortSignal;
}

export class Backup {
  readonly #key: { readonly volume: string; readonly moveId: string };
  readonly #nodeId: string;
  readonly #reporter: ProgressReporter;
  readonly #modules: BackupModules;

  constructor(volume: string, nodeId: string, reporter: ProgressReporter, modules: BackupModules) {
    this.#key = { volume, moveId: newId(modules.random) };
    this.#nodeId = nodeId;
    this.#reporter = reporter;
    this.#modules = modules;
  }

  async run(mode: BackupMode): Promise<ArchiveResult> {
    const { copier, signal } = this.#modules;
    const nodeId = this.#nodeId;
    try {
      return { nodeId, warnings: await this.#send(mode) };
    } finally {
      await copier.discard({ ...this.#key, from: nodeId, to: nodeId }, signal);
    }
  }

  /** Returns the warnings. */
  async #send(mode: BackupMode): Promise<readonly string[]> {
    const { store, moves } = this.#modules;
    const { volume } = this.#key;
    const isHome = store.table("volume").get(volume)?.home === this.#nodeId;
    if (mode === "snapshot" && isHome && moves.describe(volume).services.length > 0) {
      await this.#sendSnapshot();
      return [];
    }
    await this.#step({ step: TransferStep.CHECK });
    const totalBytes = await this.#estimate({ step: TransferStep.SCAN, isFinal: false });
    if (mode === "live") {
      await this.#pack({}, totalBytes);
      return [
        "no task was stopped, so the files are from different moments: a database may not start from this backup",
      ];
    }
    if (isHome) await this.#hold(() => this.#pack({ isFinal: true }, totalBytes));
    else {
      await this.#step({ step: TransferStep.CHECK, isFinal: true }).catch(withHint("FailedPrecondition", liveHint));
      await this.#pack({ isFinal: true }, totalBytes);
    }
    return [];
  }

  async #sendSnapshot(): Promise<void> {
    const { signal, progress } = this.#reporter;
    const order = { ...this.#key, from: this.#nodeId, to: this.#nodeId, isSnapshot: true };
    const copy = (isFinal: boolean): Promise<void> => {
      const report = ({ doneBytes, totalBytes }: CopyProgress): void =>
        progress(isFinal ? "stopping" : "copying", doneBytes, totalBytes);
      return this.#modules.copier
        .copy({ ...order, isFinal }, report, signal)
        .catch(withHint("ResourceExhausted", stopHint));
    };
    await copy(false);
    // The second pass brings what the tasks wrote during the first, so they stop for a shorter time.
    await copy(false);
    await this.#hold(() => copy(true));
    await this.#pack({ isSnapshot: true }, await this.#estimate({ step: TransferStep.PREPARE, isSnapshot: true }));
  }

  #hold(work: () => Promise<void>): Promise<void> {
    const { volume } = this.#key;
    this.#reporter.progress("stopping");
    const held = (home: string): Promise<void> => {
      if (home !== this.#nodeId) throw new SwarmError("Aborted", `volume ${volume} was moved during the backup`);
      return work();
    };
    return this.#modules.moves.hold(volume, held, this.#reporter.signal);
  }

  async #estimate(order: Partial<Order> & Pick<Order, "step">): Promise<number> {
    const { size } = await this.#step(order);
    return size ? size.bytes + size.files * entryBytes : 0;
  }

  async #pack(order: Partial<Order>, totalBytes: number): Promise<void> {
    const { jobs, clock } = this.#modules;
    const { signal, progress, send } = this.#reporter;
    const pipes = new Pipes(clock, signal);
    const read = new Wake();
    // The node closes its pipe after the leader's end, so that end must come after the last byte.
    async function* untilRead(): Bytes {
      await read.wait(pipes.signal);
      yield* [];
    }
    const pipe = pipes.open(untilRead);
    const pass = async (): Promise<void> => {
      let doneBytes = 0;
      for await (const bytes of pipe.fromNode) {
        doneBytes += bytes.length;
        progress("sending", doneBytes, Math.max(doneBytes, totalBytes));
        await send(bytes);
      }
      progress("sending", doneBytes, doneBytes);
      read.notify();
    };
    pass().catch((error: unknown) => pipes.fail(error));
    await jobs
      .run(this.#nodeId, { ...this.#key, ...order, step: TransferStep.PACK }, pipes.signal, pipe)
      .finally(() => pipes.close());
  }

  #step(order: Partial<Order> & Pick<Order, "step">): ReturnType<TransferJobs["run"]> {
    return this.#modules.jobs.run(this.#nodeId, { ...this.#key, ...order }, this.#reporter.signal);
  }
}

const liveHint = "Skep stops only the tasks of a volume that has a home. With --mode live, containers keep running.";
const stopHint = "With --mode stop, a backup needs no space, but the tasks stop until it ends.";

function withHint(kind: SwarmError["kind"], hint: string): (error: unknown) => never {
  return (error) => {
    throw isKind(error, kind) ? new SwarmError(kind, `${error.message}\n${hint}`) : error;
  };
}
