// The node that has a run's volumes: sends it the steps, asks which copies it has, and removes the staging copies.

import { newId, SwarmError } from "../../../base/index.ts";
import type { BackupSource } from "../../../gen/skep/v1/backup_record.ts";
import { NodeState } from "../../../gen/skep/v1/objects.ts";
import type { TransferResult } from "../../../gen/skep/v1/transfer.ts";
import { dataName, mayStartEmpty } from "../../../model/index.ts";
import type { BackupPlan } from "../../../store/index.ts";
import type { StepOrder } from "../../volumes/transfer/index.ts";
import type { Work } from "../due.ts";
import type { RunContext } from "../run.ts";

/** A volume of the run, with the copy that its home had at the start. */
export interface Member {
  readonly plan: BackupPlan;
  readonly source: BackupSource;
}

export class Home {
  /** The node's id. */
  readonly id: string;
  /** Names the run, and its staging copies. */
  readonly moveId: string;
  /** The id of each volume's last snapshot. */
  readonly parents: Record<string, string>;
  /** The volumes whose staging copy is a restore point that is not uploaded yet. */
  readonly kept = new Set<string>();
  readonly #plans: readonly BackupPlan[];
  readonly #context: RunContext;
  #mayHaveRemains = false;

  constructor({ plans, point }: Work, context: RunContext) {
    this.#plans = plans;
    this.#context = context;
    this.id = plans[0]?.row?.home ?? "";
    this.moveId = point?.run || newId(context.random);
    this.parents = Object.fromEntries(
      plans.flatMap(({ id, record: { isPrepared, last } }) => (isPrepared && last ? [[id, last.id]] : [])),
    );
  }

  async step(volume: string, order: StepOrder): Promise<TransferResult> {
    const { jobs, signal } = this.#context;
    // Fails at once. Waiting for a timeout for each volume would keep them all locked while a user tries to restore
    // them.
    if (this.#isDown) throw new SwarmError("Unavailable", `node ${jobs.nameOf(this.id)} is down`);
    this.#mayHaveRemains = true;
    return jobs.run(this.id, { volume, moveId: this.moveId, ...order }, signal);
  }

  /** Asks the home which copy it has, because the row may be a minute old. */
  async sourceOf({ id }: BackupPlan): Promise<BackupSource> {
    const { store, volumes, jobs } = this.#context;
    const [answer] = await volumes.list({ names: [id], nodeIds: [this.id], marks: [] });
    const home = jobs.nameOf(this.id);
    if (!answer?.copies)
      throw new SwarmError("Unavailable", `node ${home} ${answer?.unanswered.message ?? "has left"}`);
    const copy = answer.copies.find(({ name }) => name === id);
    if (copy === undefined) throw new SwarmError("FailedPrecondition", `volume ${id} is missing on ${home}`);
    const row = store.table("volume").get(id);
    if (row?.home !== this.id) throw new SwarmError("Aborted", `volume ${id} was moved during its backup`);
    // A *mark* tells a volume from a later one with the same name.
    const known = row.copy?.mark;
    if (known && !copy.mark)
      throw new SwarmError("FailedPrecondition", `${home} cannot read the identity marker of volume ${id}`);
    if (known && copy.mark !== known && !mayStartEmpty(row))
      throw new SwarmError(
        "FailedPrecondition",
        `volume ${id} was replaced on ${home} by a different one with the same name`,
      );
    return { nodeId: this.id, mark: copy.mark ?? "" };
  }

  async requireSameSource({ plan, source }: Member): Promise<void> {
    if ((await this.sourceOf(plan)).mark !== source.mark)
      throw new SwarmError("Aborted", `${dataName(plan.id)} was replaced during its backup`);
  }

  /** Removes the staging copies. A node that has lost the leader removes them itself. */
  async cleanUp(signal: AbortSignal): Promise<void> {
    if (!this.#mayHaveRemains || this.#isDown) return;
    const moveId = this.moveId;
    const from = this.id;
    const to = this.id;
    const { copier } = this.#context;
    const volumes = this.#plans.flatMap(({ id }) => (this.kept.has(id) ? [] : id));
    await Promise.all(volumes.map((volume) => copier.discard({ volume, moveId, from, to }, signal)));
    this.#mayHaveRemains = signal.aborted;
  }

  get #isDown(): boolean {
    return this.#context.store.table("node").get(this.id)?.status?.state === NodeState.DOWN;
  }
}
