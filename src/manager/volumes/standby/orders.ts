// Has a node carry out one step for a standby.

import {
  type DeepPartial,
  StandbyOrder,
  type StandbyReport,
  type StandbyState,
  TransferStep,
} from "../../../gen/skep/v1/transfer.ts";
import type { Order, StandbyStep, TransferJobs } from "../transfer/index.ts";

type Jobs = Pick<TransferJobs, "run">;
type Fields = DeepPartial<StandbyOrder> & Pick<StandbyOrder, "id">;

/** A step ends a running one with the same `moveId`, such as that of an earlier leader. A pull runs beside the cycles. */
export function standbyOrder(step: StandbyStep, fields: Fields): Order {
  const moveId = step === TransferStep.STANDBY_PROVIDE ? "needs" : "cycle";
  return { step, volume: fields.id || "all", moveId, standby: StandbyOrder.fromPartial(fields) };
}

/** Returns what the node then has of the standby. */
export async function standbyStep(
  jobs: Jobs,
  nodeId: string,
  step: StandbyStep,
  fields: Fields,
  signal: AbortSignal,
): Promise<StandbyState | undefined> {
  return stateIn((await jobs.run(nodeId, standbyOrder(step, fields), signal)).standby, fields.id);
}

/** All that a node has sent or received, also for rows that the store lacks. */
export async function listStandbys(jobs: Jobs, nodeId: string, signal: AbortSignal): Promise<StandbyReport> {
  const { standby } = await jobs.run(nodeId, standbyOrder(TransferStep.STANDBY_LIST, { id: "" }), signal);
  return standby ?? { states: [], roomBytes: 0 };
}

export function stateIn(report: StandbyReport | undefined, id: string): StandbyState | undefined {
  return report?.states.find((state) => state.id === id);
}
