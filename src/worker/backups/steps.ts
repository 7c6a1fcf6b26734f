// Carries out the steps between this node and a backup target. The bytes do not pass the leader.

import { SwarmError } from "../../base/index.js";
import type { Engine, EngineVolume } from "../../engine/index.js";
import type { Repository, TransferOrder } from "../../gen/skep/v1/transfer.js";
import type { Restic, SnapshotFacts } from "../../model/index.js";
import { taskLabel } from "../container/names.js";
import type { ArchiveFacts, Bytes, Step, StepResult, VolumeFiles } from "../volumes/transfer/files.js";

/** The end of a failed dump's error output that its message has. */
const complaintLengthMax = 300;

export interface BackupStepsModules {
  readonly engine: Engine;
  readonly files: VolumeFiles;
  readonly restic?: Restic | undefined;
}

export class BackupSteps {
  readonly #modules: BackupStepsModules;

  constructor(modules: BackupStepsModules) {
    this.#modules = modules;
  }

  async check({ order, signal }: Step): Promise<void> {
    if (order.repository) await this.#restic().requireUsable(order.repository, signal);
  }

  async upload(staging: EngineVolume, facts: ArchiveFacts, step: Step): Promise<StepResult> {
    const { files } = this.#modules;
    const { order, signal } = step;
    const [restic, repository] = [this.#restic(), repositoryOf(order)];
    const saved = await restic.saveFolder(
      repository,
      await files.snapshotPath(staging),
      factsOf(order, "files", facts),
      step,
    );
    try {
      // restic does not miss the files that a prune removed before restic listed them.
      await files.snapshotPath(staging);
    } catch (error) {
      await restic.forget(repository, [saved.id], signal);
      throw error;
    }
    return { saved };
  }

  async dump(step: Step): Promise<StepResult> {
    const { order } = step;
    const facts = factsOf(order, "dump", { labels: {}, idMapping: "" });
    return { saved: await this.#restic().saveStream(repositoryOf(order), this.#dumpOutput(step), facts, step) };
  }

  async download(staging: EngineVolume, step: Step): Promise<StepResult> {
    const { order, onProgress } = step;
    const [restic, repository] = [this.#restic(), repositoryOf(order)];
    const restore = (path: string, signal: AbortSignal): Promise<void> =>
      restic.restoreFolder(repository, order.snapshotId, path, { signal, onProgress });
    await this.#modules.files.fill(staging, restore, step);
    return {};
  }

  /** Throws at the end unless the command succeeded. */
  async *#dumpOutput({ order, signal }: Step): Bytes {
    const { engine } = this.#modules;
    const { taskId = "", argv = [] } = order.dump ?? {};
    if (taskId === "" || argv.length === 0) throw new SwarmError("InvalidArgument", "the order names no dump");
    if (engine.exec === undefined) throw new SwarmError("Unimplemented", "its engine cannot run a dump");
    const container = (await engine.list({ [taskLabel]: taskId }, signal)).find(({ state }) => state === "running");
    if (container === undefined) throw new SwarmError("FailedPrecondition", `task ${taskId} does not run`);
    const config = {
      containerId: container.id,
      argv,
      env: [],
      user: "",
      dir: "",
      hasInput: false,
      terminal: undefined,
    };
    const command = await engine.exec(config, signal);
    let complaint = "";
    for await (const { stream, payload } of command.output) {
      if (stream === "stdout") yield payload;
      else complaint = (complaint + Buffer.from(payload).toString()).slice(-complaintLengthMax);
    }
    const code = await command.exitCode();
    if (code === 0) return;
    const words =
      complaint.replace(/\p{Cc}+/gu, " ").trim() || (code >= 126 && code <= 127 ? "it could not be run" : "");
    throw new SwarmError("Unknown", `the dump command ended with code ${code}${words && `: ${words}`}`);
  }

  #restic(): Restic {
    const { restic } = this.#modules;
    if (restic === undefined) throw new SwarmError("Unimplemented", "it cannot run restic");
    return restic;
  }
}

function repositoryOf({ repository }: TransferOrder): Repository {
  if (repository === undefined) throw new SwarmError("InvalidArgument", "the order names no repository");
  return repository;
}

function factsOf({ snapshot }: TransferOrder, kind: SnapshotFacts["kind"], facts: ArchiveFacts): SnapshotFacts {
  if (snapshot === undefined) throw new SwarmError("InvalidArgument", "the order describes no snapshot");
  return { kind, ...snapshot, ...facts };
}
