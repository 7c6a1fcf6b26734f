// Runs a sending step on one node and a receiving step on another, and passes their bytes through the leader.

import { type Clock, isKind } from "../../../base/index.ts";
import type { TransferResult } from "../../../gen/skep/v1/transfer.ts";
import type { TransferJobs } from "./jobs.ts";
import type { Order } from "./orders.ts";
import { type PipeEnd, Pipes } from "./pipes.ts";

export interface RelayEnd {
  readonly nodeId: string;
  readonly order: Order;
}

/** Throws the first failure of either step, but a lack of space before any other. */
export async function relay(
  { jobs, clock }: { readonly jobs: Pick<TransferJobs, "run">; readonly clock: Clock },
  [from, to]: readonly [RelayEnd, RelayEnd],
  signal: AbortSignal,
  onBytes?: (count: number) => void,
): Promise<{ readonly sent: TransferResult; readonly received: TransferResult }> {
  const pipes = new Pipes(clock, signal);
  const sender: PipeEnd = pipes.open(() => receiver.fromNode, onBytes);
  const receiver: PipeEnd = pipes.open(() => sender.fromNode);
  const failures: unknown[] = [];
  const failed = (error: unknown): undefined => {
    failures.push(error);
    pipes.fail(error);
  };
  const [sent, received] = await Promise.all([
    jobs.run(from.nodeId, from.order, pipes.signal, sender).catch(failed),
    jobs.run(to.nodeId, to.order, pipes.signal, receiver).catch(failed),
  ]);
  pipes.close();
  if (sent && received) return { sent, received };
  throw failures.find((error) => isKind(error, "ResourceExhausted")) ?? failures[0];
}
