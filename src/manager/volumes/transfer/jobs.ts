// Has a node run one step of a volume's move, backup or restore. The request is repeated until its outcome arrives, so
// a step survives a short break of the node's session.

import {
  type ErrorCode,
  type ErrorKind,
  httpStatusOf,
  invariant,
  newId,
  type Random,
  SwarmError,
} from "../../../base/index.ts";
import {
  Quiesce,
  type TransferFailure,
  type TransferOrder,
  type TransferResult,
  TransferStep,
} from "../../../gen/skep/v1/transfer.ts";
import type { NodeCaller, Unanswered } from "../../../model/index.ts";
import { type View } from "../../../store/index.ts";
import type { Order } from "./orders.ts";
import type { Bytes, PipeEnd } from "./pipes.ts";

const resendMs = 1_000;
/** A node that answers no order for this long has failed the step. */
const responseTimeoutMs = 20_000;
/** The longest step without a pipe, such as the listing or the flush of a volume. */
const stepTimeoutMs = 60 * 60_000;

/** The node bounds these steps, which take as long as the backup target or the disk needs. */
const resticSteps: ReadonlySet<TransferStep> = new Set([
  TransferStep.UPLOAD,
  TransferStep.DUMP,
  TransferStep.SAVE_PATHS,
  TransferStep.RESTORE_PATHS,
  TransferStep.DOWNLOAD,
  TransferStep.DRAFT,
  TransferStep.PUBLISH,
  TransferStep.TEST_RESTORE,
  TransferStep.PUT_BACK,
  TransferStep.POOL_COPY,
]);

export interface TransferJobsModules {
  readonly store: View;
  readonly random: Random;
  readonly calls: NodeCaller;
}

interface Job {
  readonly nodeId: string;
  readonly pipe: PipeEnd | undefined;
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
  companions: [],
  repository: undefined,
  snapshot: undefined,
  snapshotId: "",
  dump: undefined,
  repositories: [],
  parents: {},
  tree: undefined,
};

export class TransferJobs {
  readonly #modules: TransferJobsModules;
  readonly #jobs = new Map<string, Job>();

  constructor(modules: TransferJobsModules) {
    this.#modules = modules;
  }

  /** @throws SwarmError that names the node */
  async run(
    nodeId: string,
    { onProgress, ...order }: Order,
    signal: AbortSignal,
    pipe?: PipeEnd,
  ): Promise<TransferResult> {
    const { store, random, calls } = this.#modules;
    signal.throwIfAborted();
    const node = store.table("node").get(nodeId);
    if (node === undefined) throw new SwarmError("FailedPrecondition", `node ${nodeId} is no longer in the swarm`);
    const jobId = newId(random);
    let mayRun = true;
    this.#jobs.set(jobId, { nodeId, pipe });
    try {
      const answer = await calls.call(
        node,
        { $case: "transfer", value: { ...emptyOrder, ...order, jobId } },
        {
          withinMs: pipe || resticSteps.has(order.step) ? Number.POSITIVE_INFINITY : stepTimeoutMs,
          repeat: {
            everyMs: resendMs,
            silenceMaxMs: responseTimeoutMs,
            isFinal: ({ outcome, progress }) => {
              if (progress) onProgress?.(progress);
              return outcome !== undefined;
            },
          },
          signal,
        },
      );
      // An answer with a `kind` says why the node has reported no outcome, so the step may still be running there.
      mayRun = "kind" in answer;
      if ("kind" in answer) throw unansweredError(answer, this.nameOf(nodeId));
      const { outcome } = answer;
      invariant(outcome !== undefined, "a final report has an outcome", { jobId });
      if (outcome.$case === "result") return outcome.value;
      throw errorOf(outcome.value, this.nameOf(nodeId));
    } finally {
      this.#jobs.delete(jobId);
      // The empty order cancels the step.
      if (mayRun) calls.send(nodeId, { $case: "transfer", value: { ...emptyOrder, jobId } });
    }
  }

  /** Serves the *pipe*, a stream of bytes between a node and the leader, that the node opens for a job (T3). */
  attach(nodeId: string, jobId: string, fromNode: Bytes): Bytes {
    const job = this.#jobs.get(jobId);
    if (job?.nodeId !== nodeId || !job.pipe)
      throw new SwarmError("NotFound", "the leader did not request this transfer");
    return job.pipe.attach(fromNode);
  }

  nameOf(nodeId: string): string {
    return this.#modules.store.table("node").get(nodeId)?.description?.hostname ?? nodeId;
  }
}

function unansweredError({ kind, message }: Unanswered, node: string): SwarmError {
  if (kind === "silent")
    return new SwarmError("DeadlineExceeded", `node ${node} timed out: a step did not finish within an hour`);
  return new SwarmError("Unavailable", `node ${node} ${message}`);
}

function errorOf({ kind, message, code }: TransferFailure, node: string): SwarmError {
  return new SwarmError(
    Object.hasOwn(httpStatusOf, kind) ? (kind as ErrorKind) : "Unknown",
    `node ${node}: ${message}`,
    code === undefined ? {} : { code: code as ErrorCode },
  );
}
