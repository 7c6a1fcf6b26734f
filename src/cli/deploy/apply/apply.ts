// The executor: applies the operations of a plan, and decides nothing.
import type { CommandContext } from "../../command.ts";
import { withSlowNotice } from "../../slow-notice.ts";
import { operationsOf, type ProjectPlan, type ServiceOperation, serviceOperations } from "../decide/operations.ts";
import { withPayloadIds } from "../decide/specs.ts";
import { hasStarted } from "../decide/started.ts";
import { changeRecord } from "../record.ts";
import type { DeployRequest } from "../request.ts";
import { Deployment } from "./deployment.ts";
import { Predecessors } from "./predecessors.ts";
import {
  removeAll,
  removeStack,
  removeVolumes,
  untilContainersGo,
  untilServicesStop,
  untilStopped,
} from "./removal.ts";
import { provideResources } from "./resources.ts";

export interface Applied {
  /** Whether the command saw all of its services converge. */
  readonly hasConverged: boolean;
  /** The IDs of the secrets and configs, by `payloadKey`. */
  readonly payloadIds: ReadonlyMap<string, string>;
}

/** `waiting`: absent for a removal, which starts nothing. `lost` aborts when the command no longer has the lock. */
export async function applyPlan(
  plan: ProjectPlan,
  context: CommandContext,
  waiting?: Pick<DeployRequest, "command" | "until" | "monitorMs" | "timeoutMs" | "isQuiet"> & {
    readonly ownService?: string | undefined;
    readonly beforeResult?: () => Promise<void>;
  },
  lost?: AbortSignal,
): Promise<Applied> {
  const { name: stack } = plan;
  for (const { change } of operationsOf(plan, "record")) await changeRecord(stack, change, context);
  const payloadIds = await provideResources(plan, context);
  await removeServices(plan, context);
  const objects = operationsOf(plan, "remove object");
  const [volumes] = operationsOf(plan, "delete volumes");
  if (objects.length > 0 || volumes) await removeStack(stack, objects, false, context);
  if (volumes) await removeVolumes(stack, context, volumes.only);
  if (waiting === undefined) return { hasConverged: false, payloadIds };
  // It removes the old services whose HTTP routes pass to new ones, each at the right moment of the deploy.
  const predecessors = new Predecessors(plan, context);
  const deployment = new Deployment(
    {
      verb: "deploy",
      stack,
      changes: serviceOperations(plan).map((each) => ({ ...each, spec: withPayloadIds(each.spec, payloadIds) })),
      send: (operation: ServiceOperation) => predecessors.send(operation),
      release: (isReady, beforeOutput) => predecessors.release(isReady, beforeOutput),
      detaches: waiting.until === "submitted",
      suffices: waiting.until === "started" ? hasStarted : undefined,
      monitorMs: waiting.monitorMs,
      failsWithDependency: waiting.command !== "stack deploy",
      timeoutMs: waiting.timeoutMs,
      isQuiet: waiting.isQuiet,
      ownService: waiting.ownService,
      beforeResult: waiting.beforeResult,
    },
    context,
  );
  return { hasConverged: await deployment.run(lost), payloadIds };
}

async function removeServices(plan: ProjectPlan, context: CommandContext): Promise<void> {
  // A service with a `succession` hands its routes to others, so `Predecessors` removes it later.
  const first = operationsOf(plan, "remove service").filter(({ succession }) => !succession);
  for (const [wave, services] of Map.groupBy(first, ({ wave }) => wave)) {
    const objects = services.map(({ name, id }) => ({ kind: "service", name, id }));
    // Waves are groups that are removed in order, such as an application before its database. The services of a wave
    // also release their retained anonymous volumes.
    await removeAll(objects, context, wave === undefined ? {} : { releaseVolumes: true });
    // The tasks of a wave must have stopped before the next wave is removed.
    if (wave === undefined) continue;
    const stopped = untilStopped(plan.name, context, ({ ServiceID }) => services.some(({ id }) => id === ServiceID));
    await withSlowNotice(`the tasks of ${plan.name} to stop`, stopped, context.io);
  }
}

/** As in Compose, the containers of orphans, surplus replicas and stopped services are gone when the command returns. */
export async function untilSurplusStops(plan: ProjectPlan, context: CommandContext): Promise<void> {
  const pruned = operationsOf(plan, "remove service").map(({ id }) => id);
  const sent = serviceOperations(plan).filter(({ action }) => action !== "keep");
  if (pruned.length > 0 || sent.some(({ plan }) => plan.Tasks.Removed > 0))
    await untilStopped(
      plan.name,
      context,
      ({ ServiceID = "", DesiredState }) => DesiredState === "remove" || pruned.includes(ServiceID),
    );
  if (pruned.length > 0) await untilContainersGo(plan.name, context);
  const stopped = sent.flatMap(({ goal, present }) => (goal === "stopped" && present ? present.ID : []));
  if (stopped.length > 0) await untilServicesStop(plan.name, stopped, context);
}
