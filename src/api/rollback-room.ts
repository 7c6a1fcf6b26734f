// Finds the running tasks that the rollback of a stack would stop, although no node can take their replacements.

import { plural, SwarmError } from "../base/index.js";
import { PublishMode, type ServiceSpec } from "../gen/skep/v1/specs.js";
import type { RollbackPlan } from "../manager/control/index.js";
import type { ChangeFinding } from "../model/index.js";
import type { LeaderCall } from "./call.js";

export async function judgeRoom(
  { control, shared }: LeaderCall,
  { steps }: RollbackPlan,
): Promise<readonly ChangeFinding[]> {
  const [insight, nowMs] = [await shared.modules.insight(), shared.modules.clock.now()];
  const options = { rollback: false, registryAuthFrom: "spec", nowMs } as const;
  const removals = steps.flatMap(({ action, isLast, id }) => (action === "remove" && !isLast ? id : []));
  const changes = steps.flatMap(({ name, spec, after }) =>
    spec ? { service: name, version: undefined, spec, options, after } : [],
  );
  if (changes.length === 0) return [];
  const tryPlan = (tried: typeof changes) =>
    insight
      .planStack(control, { removals, changes: tried }, nowMs)
      .catch((error: unknown) => (error instanceof SwarmError ? undefined : Promise.reject(error)));
  // The steps have passed their own trial, but the planner cannot follow a port from one service to another.
  const withoutPorts = changes.map((each) => ({ ...each, spec: withoutMeshPorts(each.spec) }));
  const planned = (await tryPlan(changes)) ?? (await tryPlan(withoutPorts)) ?? [];
  return planned.flatMap(({ plan: { Name, Rollout, Tasks, Unplaced, UnplacedWhy } }) => {
    const mayStop = Rollout?.Order === "stop-first" || Rollout?.IsDefaultOrder;
    if (!mayStop || Tasks.After - Unplaced >= Math.min(Tasks.Running, Tasks.After)) return [];
    const text = `the rollback would stop running tasks, but no node can take ${plural(Unplaced, "task")} of ${Name}: ${UnplacedWhy?.Reason}`;
    return {
      service: Name,
      text,
      remedies: ["mend the nodes", `leave it as it is with --except ${Name}`],
      risk: "room",
    };
  });
}

/** Leaves out the ports of the routing mesh, which take no room on a node. */
function withoutMeshPorts(spec: ServiceSpec): ServiceSpec {
  const ports = spec.endpoint?.ports.filter(({ publishMode }) => publishMode === PublishMode.HOST) ?? [];
  return { ...spec, endpoint: spec.endpoint && { ...spec.endpoint, ports } };
}
