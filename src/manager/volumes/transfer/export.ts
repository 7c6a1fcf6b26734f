// Sends the data of a stack as it was at one instant, and then the project files that only a node has.
//
// Each node fills staging copies of its volumes, as for a backup. For the last pass, the nodes pause their writers
// together: none begins before all are ready, and none resumes before all have copied.

import { childController, isKind, isNoSpace, messageOf, newId, SwarmError, sleep } from "../../../base/index.ts";
import { type TransferResult, TransferStep } from "../../../gen/skep/v1/transfer.ts";
import { type ArchiveResult, checkoutTransferOf, type ExportRequest, type NodeSource } from "../../../model/index.ts";
import { type BackupModules, hostnamesForBackup, outcomeOf, relayToClient } from "./backup.ts";
import type { ProgressReporter } from "./events.ts";
import type { FieldsOf, OrderOf, StepOrder } from "./orders.ts";
import { type Bytes, type PipeEnd, Pipes } from "./pipes.ts";
import { StagingSnapshot } from "./staging-snapshot.ts";

/** A node removes a staging copy that no step has used for half an hour. */
const renewMs = 10 * 60_000;
const endOfArchive = new Uint8Array();

type Outcome = Omit<ArchiveResult, "nodeId">;

export class Export {
  readonly #request: ExportRequest;
  readonly #reporter: ProgressReporter;
  readonly #modules: BackupModules;
  readonly #moveId: string;
  readonly #sizes = new Map<NodeSource, number>();

  constructor(request: ExportRequest, reporter: ProgressReporter, modules: BackupModules) {
    this.#request = request;
    this.#reporter = reporter;
    this.#modules = modules;
    this.#moveId = newId(modules.random);
  }

  async run(): Promise<Outcome> {
    const { data, files } = this.#request;
    const outcome = await this.#sendData().finally(() => Promise.all(data.map((each) => this.#discard(each))));
    const warnings = [...outcome.warnings];
    for (const source of files) warnings.push(...(await this.#sendFiles(source)));
    return { ...outcome, warnings };
  }

  async #sendData(): Promise<Outcome> {
    // `confirm` throws if the stack has changed since the export began.
    const { data, isStopped, confirm } = this.#request;
    try {
      await this.#prepareCopies();
    } catch (error) {
      if (!isKind(error, "ResourceExhausted") && !isNoSpace(error)) throw error;
      if (!isStopped)
        throw new SwarmError("ResourceExhausted", `${messageOf(error)}\nThe export of a stopped stack needs no space.`);
      // There is no space for staging copies, but the stack is stopped, so the volumes themselves are read.
      for (const source of data) await this.#pack(source, { isFinal: true });
      await confirm();
      return { warnings: [] };
    }
    const { progress } = this.#reporter;
    const snapshot = new StagingSnapshot({
      step: (order) => this.#pass(order),
      progress,
      random: this.#modules.random,
    });
    const { result, whyStopped } = data.length > 0 ? await snapshot.take() : {};
    await confirm();
    await this.#sendCopies();
    if (result === undefined) return { warnings: [] };
    if (whyStopped === undefined) return outcomeOf("paused", result);
    return outcomeOf("stopped", result, [`${whyStopped}, so the tasks were stopped instead`]);
  }

  /** Makes the empty staging copies, and throws unless those of each node fit together. */
  async #prepareCopies(): Promise<void> {
    for (const [to, sources] of Map.groupBy(this.#request.data, ({ nodeId }) => nodeId)) {
      const sum = { bytes: 0, files: 0 };
      // A copy that can be cloned shares its blocks with the volume, so it needs only inodes.
      for (const source of sources) {
        await this.#step(source, { step: TransferStep.CHECK });
        const { size } = await this.#step(source, { step: TransferStep.SCAN });
        this.#sizes.set(source, size?.bytes ?? 0);
        const staging = await this.#step(source, { step: TransferStep.PREPARE, isSnapshot: true });
        sum.bytes += staging.canClone ? 0 : (size?.bytes ?? 0);
        sum.files += size?.files ?? 0;
        this.#modules.copier.checkFreeSpace({ volume: source.id, to, isSnapshot: true }, sum, staging);
      }
    }
  }

  /** Runs one pass on all nodes at once. The first failure ends it everywhere. */
  async #pass(order: OrderOf<TransferStep.SNAPSHOT>): Promise<TransferResult> {
    const { jobs, clock } = this.#modules;
    const nodes = [...Map.groupBy(this.#request.data, ({ nodeId }) => nodeId)];
    const lifetime = childController(this.#reporter.signal);
    const pause = order.quiesce && nodes.length > 1 ? new SharedPause(nodes.length) : undefined;
    const pipes = pause && new Pipes(clock, lifetime.signal);
    const passes = nodes.map(async ([nodeId, sources]) => {
      const [volume = "", ...companions] = sources.map(({ id }) => id);
      const own = { ...order, volume, companions, moveId: this.#moveId, sharesPause: pause !== undefined };
      const result = await jobs.run(nodeId, own, lifetime.signal, pipes && pause.join(pipes));
      // @compat 0.10: such a node pauses alone.
      if (pause?.isOver === false)
        throw new SwarmError("Unimplemented", `node ${jobs.nameOf(nodeId)} cannot share a pause: upgrade its Skep`);
      return result;
    });
    const results = await Promise.all(passes).finally(() => lifetime.abort());
    return results.reduce((all, each) => ({
      ...all,
      quiescedMs: Math.max(all.quiescedMs, each.quiescedMs),
      incomplete: all.incomplete || each.incomplete,
      notResumed: all.notResumed || each.notResumed,
      isPausedForSpace: all.isPausedForSpace || each.isPausedForSpace,
    }));
  }

  async #sendCopies(): Promise<void> {
    const waiting = [...this.#request.data];
    const lifetime = childController(this.#reporter.signal);
    const renew = async (): Promise<void> => {
      for (;;) {
        await sleep(this.#modules.clock, renewMs, lifetime.signal);
        await Promise.allSettled(waiting.map((source) => this.#step(source, { step: TransferStep.CHECK })));
      }
    };
    renew().catch(() => undefined);
    try {
      for (let source = waiting.shift(); source; source = waiting.shift())
        await this.#pack(source, { isSnapshot: true });
    } finally {
      lifetime.abort();
    }
  }

  async #pack(source: NodeSource, fields: FieldsOf<TransferStep.PACK>): Promise<void> {
    const replicaHostnames = hostnamesForBackup(source.id, source.nodeId, this.#modules);
    await this.#relay(source, { ...fields, replicaHostnames, step: TransferStep.PACK }, this.#sizes.get(source));
    await this.#discard(source);
  }

  /** Returns a warning for each part of the path that its archive lacks. */
  async #sendFiles({ id, nodeId }: NodeSource): Promise<readonly string[]> {
    const paths = { names: [id], apart: this.#request.apart, required: [], excluded: [] };
    const transfer = { id: checkoutTransferOf("export"), nodeId };
    const { leftPaths } = await this.#relay(transfer, { step: TransferStep.SAVE_PATHS, paths });
    if (leftPaths[id]) throw new SwarmError("FailedPrecondition", `${id} cannot be exported, because ${leftPaths[id]}`);
    return Object.entries(leftPaths).map(([path, reason]) => `${path} is not in the archive, because ${reason}`);
  }

  async #relay({ id: volume, nodeId }: NodeSource, order: StepOrder, totalBytes = 0): Promise<TransferResult> {
    const own = { volume, moveId: this.#moveId, ...order };
    const result = await relayToClient(nodeId, own, totalBytes, this.#reporter, this.#modules);
    await this.#reporter.send(endOfArchive);
    return result;
  }

  #step({ id: volume, nodeId }: NodeSource, order: StepOrder): Promise<TransferResult> {
    return this.#modules.jobs.run(nodeId, { volume, moveId: this.#moveId, ...order }, this.#reporter.signal);
  }

  #discard({ id: volume, nodeId }: NodeSource): Promise<void> {
    const { copier, signal } = this.#modules;
    return copier.discard({ volume, moveId: this.#moveId, from: nodeId, to: nodeId }, signal);
  }
}

/**
 * A barrier for the nodes. Each reports through its pipe when it is ready to pause, and again when it has copied. It
 * gets each response once all nodes have made that report.
 */
class SharedPause {
  readonly #ready: Stage;
  readonly #copied: Stage;

  constructor(nodeCount: number) {
    this.#ready = { missing: nodeCount, ...Promise.withResolvers() };
    this.#copied = { missing: nodeCount, ...Promise.withResolvers() };
  }

  get isOver(): boolean {
    return this.#copied.missing === 0;
  }

  join(pipes: Pipes): PipeEnd {
    const stages = [this.#ready, this.#copied];
    async function* answers(): Bytes {
      const reports = pipe.fromNode[Symbol.asyncIterator]();
      for (const stage of stages) {
        if ((await reports.next()).done) return;
        if (--stage.missing === 0) stage.resolve();
        await stage.promise;
        yield Uint8Array.of(1);
      }
    }
    const pipe = pipes.open(answers);
    return pipe;
  }
}

type Stage = PromiseWithResolvers<void> & { missing: number };
