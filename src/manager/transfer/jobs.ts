// Runs one step of a transfer on one node. The order is repeated until its outcome arrives, so a step outlives a
// short break of the node's session.

import { type Clock, type ErrorKind, httpStatusOf, newId, type Random, SwarmError, Wake } from "../../base/index.js";
import {
  Quiesce,
  type TransferFailure,
  type TransferOrder,
  type TransferReport,
  type TransferResult,
  TransferStep,
} from "../../gen/skep/v1/transfer.js";
import { type AgentFeature, agentCan, type View } from "../../store/index.js";
import type { Bytes, PipeEnd } from "./pipes.js";

const resendMs = 1_000;
/**
 * A node that answers no order for this long has failed the step.
 * @limit Volumes: a node that answers no order of a move, backup or restore
 */
const responseTimeoutMs = 20_000;
/**
 * The longest step without a pipe, such as the listing or the flush of a volume.
 * @limit Volumes: listing, verifying or flushing a volume
 */
const stepTimeoutMs = 60 * 60_000;

export type Order = Pick<TransferOrder, "step" | "volume" | "moveId"> & Partial<Omit<TransferOrder, "jobId">>;

export interface TransferJobsModules {
  readonly store: View;
  readonly clock: Clock;
  readonly random: Random;
  /** False: the node has no session. */
  readonly ask: (nodeId: string, order: TransferOrder) => boolean;
}

interface Job {
  readonly nodeId: string;
  readonly pipe: PipeEnd | undefined;
  readonly ended: Wake;
  /** The orders since the node's last report. They are counted, so that a stall of this process is not the node's. */
  unanswered: number;
  outcome: TransferReport["outcome"];
}

const emptyOrder: TransferOrder = {
  jobId: "",
  step: TransferStep.CANCEL,
  volume: "",
  moveId: "",
  isFinal: false,
  isSnapshot: false,
  isFresh: false,
  pass: "",
  base: "",
  run: undefined,
  size: undefined,
  labels: {},
  isRestore: false,
  image: "",
  registryAuth: "",
  quiesce: Quiesce.NONE,
};

export class TransferJobs {
  readonly #modules: TransferJobsModules;
  readonly #jobs = new Map<string, Job>();

  constructor(modules: TransferJobsModules) {
    this.#modules = modules;
  }

  /** @throws SwarmError that names the node */
  async run(nodeId: string, order: Order, signal: AbortSignal, pipe?: PipeEnd): Promise<TransferResult> {
    const { clock, random, ask } = this.#modules;
    signal.throwIfAborted();
    this.#checkNodeSupport(nodeId);
    const jobId = newId(random);
    const job: Job = { nodeId, pipe, ended: new Wake(), unanswered: 0, outcome: undefined };
    const deadlineMs = pipe ? Number.POSITIVE_INFINITY : clock.monotonic() + stepTimeoutMs;
    this.#jobs.set(jobId, job);
    try {
      while (job.outcome === undefined) {
        if (job.unanswered++ * resendMs >= responseTimeoutMs) {
          throw new SwarmError(
            "Unavailable",
            `node ${this.nameOf(nodeId)} did not answer for ${responseTimeoutMs / 1000} s`,
          );
        }
        if (clock.monotonic() >= deadlineMs) {
          throw new SwarmError("DeadlineExceeded", `node ${this.nameOf(nodeId)} did not end a step within an hour`);
        }
        ask(nodeId, { ...emptyOrder, ...order, jobId });
        await job.ended.waitAtMost(clock, resendMs, signal);
      }
      if (job.outcome.$case === "result") return job.outcome.value;
      throw errorOf(job.outcome.value, this.nameOf(nodeId));
    } finally {
      this.#jobs.delete(jobId);
      if (job.outcome === undefined) ask(nodeId, { ...emptyOrder, jobId });
    }
  }

  reported(nodeId: string, { jobId, outcome }: TransferReport): void {
    const job = this.#jobs.get(jobId);
    if (job?.nodeId !== nodeId) return;
    job.unanswered = 0;
    job.outcome ??= outcome;
    if (outcome) job.ended.notify();
  }

  /** Serves the pipe that a node opens for a job (T3). */
  attach(nodeId: string, jobId: string, fromNode: Bytes): Bytes {
    const job = this.#jobs.get(jobId);
    if (job?.nodeId !== nodeId || !job.pipe) throw new SwarmError("NotFound", "the leader ordered no such transfer");
    return job.pipe.attach(fromNode);
  }

  can(nodeId: string, feature: AgentFeature): boolean {
    const node = this.#modules.store.table("node").get(nodeId);
    return node !== undefined && agentCan(node, feature);
  }

  nameOf(nodeId: string): string {
    return this.#modules.store.table("node").get(nodeId)?.description?.hostname ?? nodeId;
  }

  #checkNodeSupport(nodeId: string): void {
    const node = this.#modules.store.table("node").get(nodeId);
    if (node === undefined) throw new SwarmError("FailedPrecondition", `node ${nodeId} is no longer in the swarm`);
    if (agentCan(node, "copyVolumes")) return;
    const text = `node ${this.nameOf(nodeId)} runs an older Skep that cannot copy volumes: upgrade it`;
    throw new SwarmError("FailedPrecondition", text);
  }
}

function errorOf({ kind, message }: TransferFailure, node: string): SwarmError {
  return new SwarmError(
    Object.hasOwn(httpStatusOf, kind) ? (kind as ErrorKind) : "Unknown",
    `node ${node}: ${message}`,
  );
}
