// Sends a volume as an archive. Unless the backup is live, the archive shows the volume while no container could write to it.

import {
  type Clock,
  isKind,
  isNoSpace,
  type Log,
  messageOf,
  newId,
  type Random,
  SwarmError,
  Wake,
} from "../../../base/index.ts";
import { Quiesce, type TransferResult, TransferStep } from "../../../gen/skep/v1/transfer.ts";
import type { ArchiveResult, BackupMode, VolumeMoves } from "../../../model/index.ts";
import { savedHostnamesOf, type View } from "../../../store/index.ts";
import type { Copier } from "./copier.ts";
import type { ProgressReporter } from "./events.ts";
import type { TransferJobs } from "./jobs.ts";
import type { FieldsOf, Order, StepOrder, TransferKey } from "./orders.ts";
import { type Bytes, Pipes } from "./pipes.ts";
import { StagingSnapshot } from "./staging-snapshot.ts";

/** tar's headers for one entry. */
const entryBytes = 1_536;

export interface BackupModules {
  readonly store: View;
  readonly jobs: TransferJobs;
  readonly copier: Copier;
  readonly moves: Pick<VolumeMoves, "quiesce" | "describe">;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  /** Aborted when the leadership ends. */
  readonly signal: AbortSignal;
}

type Outcome = Omit<ArchiveResult, "nodeId">;

export class Backup {
  readonly #key: TransferKey;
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
      return { nodeId, ...(await this.#send(mode)) };
    } finally {
      await copier.discard({ ...this.#key, from: nodeId, to: nodeId }, signal);
    }
  }

  async #send(mode: BackupMode): Promise<Outcome> {
    const { store, moves } = this.#modules;
    const { volume } = this.#key;
    const isHome = store.table("volume").get(volume)?.home === this.#nodeId;
    // The tasks pause briefly while a staging copy is completed, and the archive is read from that copy.
    if (mode === "snapshot" && isHome && moves.describe(volume).services.length > 0) {
      const outcome = await this.#takeSnapshot().catch(withStopHint);
      await this.#estimate({ step: TransferStep.PREPARE, isSnapshot: true })
        .then((totalBytes) => this.#pack({ isSnapshot: true }, totalBytes))
        .catch(withStopHint);
      return outcome;
    }
    await this.#step({ step: TransferStep.CHECK });
    const totalBytes = await this.#estimate({ step: TransferStep.SCAN, isFinal: false });
    if (mode === "live") {
      await this.#pack({}, totalBytes);
      return { warnings: [liveWarning] };
    }
    if (isHome) {
      this.#reporter.progress("stopping");
      return outcomeOf("stopped", await this.#pack({ quiesce: Quiesce.STOP }, totalBytes));
    }
    // Tasks can be stopped only on a home. For any other copy, `isFinal` makes the steps fail if a container uses it.
    await this.#step({ step: TransferStep.CHECK, isFinal: true }).catch(withLiveHint);
    await this.#pack({ isFinal: true }, totalBytes);
    return { warnings: [] };
  }

  async #takeSnapshot(): Promise<Outcome> {
    const { copier, random } = this.#modules;
    await this.#step({ step: TransferStep.CHECK });
    const { size } = await this.#step({ step: TransferStep.SCAN });
    const target = await this.#step({ step: TransferStep.PREPARE, isSnapshot: true });
    copier.checkFreeSpace({ ...this.#key, to: this.#nodeId, isSnapshot: true }, size, target);
    const snapshot = new StagingSnapshot({
      step: (order) => this.#step(order),
      progress: this.#reporter.progress,
      random,
    });
    const { result, whyStopped } = await snapshot.take();
    if (whyStopped === undefined) return outcomeOf("paused", result);
    return outcomeOf("stopped", result, [`${whyStopped}, so the tasks were stopped instead`]);
  }

  async #estimate(order: StepOrder): Promise<number> {
    const { size } = await this.#step(order);
    return size ? size.bytes + size.files * entryBytes : 0;
  }

  #pack(order: FieldsOf<TransferStep.PACK>, totalBytes: number): Promise<TransferResult> {
    const replicaHostnames = hostnamesForBackup(this.#key.volume, this.#nodeId, this.#modules);
    const pack = { ...this.#key, ...order, replicaHostnames, step: TransferStep.PACK } as const;
    return relayToClient(this.#nodeId, pack, totalBytes, this.#reporter, this.#modules);
  }

  #step(order: StepOrder): ReturnType<TransferJobs["run"]> {
    return this.#modules.jobs.run(this.#nodeId, { ...this.#key, ...order }, this.#reporter.signal);
  }
}

/** Runs a step, and sends the client the bytes that the node writes. */
export function relayToClient(
  nodeId: string,
  order: Order,
  totalBytes: number,
  { signal, progress, send }: ProgressReporter,
  { jobs, clock }: BackupModules,
): Promise<TransferResult> {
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
      if (bytes.length > 0) await send(bytes);
    }
    progress("sending", doneBytes, doneBytes);
    read.notify();
  };
  pass().catch((error: unknown) => pipes.fail(error));
  return jobs.run(nodeId, order, pipes.signal, pipe).finally(() => pipes.close());
}

const liveWarning =
  "no task was stopped, so the files are not from a single point in time: a database may not start from this backup";
const fullDiskWarning =
  "the node's disk is too full to restart a task, so the tasks were paused instead of stopped: the archive is crash-consistent";
const liveHint = "Skep stops only the tasks of a volume that has a home. With --mode live, containers keep running.";
const stopHint = "With --mode stop, a backup needs no space, but the tasks stop until it ends.";

export function outcomeOf(
  ordered: "paused" | "stopped",
  result: TransferResult,
  remarks: readonly string[] = [],
): Outcome {
  const { quiescedMs: durationMs, notResumed, isPausedForSpace } = result;
  const warnings = isPausedForSpace && durationMs > 0 ? [fullDiskWarning] : remarks;
  return {
    ...(durationMs > 0 && { quiesced: { how: isPausedForSpace ? "paused" : ordered, durationMs } }),
    ...(notResumed === "" ? { warnings } : { warnings: [...warnings, notResumed], isWriterDown: true }),
  };
}

function withLiveHint(error: unknown): never {
  throw isKind(error, "FailedPrecondition") ? new SwarmError(error.kind, `${error.message}\n${liveHint}`) : error;
}

function withStopHint(error: unknown): never {
  const isFull = isKind(error, "ResourceExhausted") || isNoSpace(error);
  throw isFull ? new SwarmError("ResourceExhausted", `${messageOf(error)}\n${stopHint}`) : error;
}

/** The text in which a backup of the node's copy records the hostnames of its writers. Logs those that do not fit. */
export function hostnamesForBackup(
  volume: string,
  nodeId: string,
  { store, log }: Pick<BackupModules, "store" | "log">,
): string | undefined {
  const { text, leftOut } = savedHostnamesOf(store, volume, nodeId);
  if (leftOut.length > 0)
    // @log Too many services write to the volume. If one names its data after its hostname, set `hostname` in the
    // Compose file.
    log.warn("a backup leaves out hostnames", { volume, hostnames: leftOut.join(" ") });
  return text;
}
