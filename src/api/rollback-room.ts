// Finds the running tasks that the rollback of a stack would stop, although no node can take their replacements.

import { plural, SwarmError } from "../base/index.ts";
import { PublishMode, type ServiceSpec } from "../gen/skep/v1/specs.ts";
import { type RollbackPlan, runningInPlaceOf } from "../manager/control/index.ts";
import type { ChangeFinding } from "../model/index.ts";
import type { LeaderCall } from "./call.ts";

export async function validateCapacity(
  { control, shared }: LeaderCall,
  { steps }: RollbackPlan,
): Promise<readonly ChangeFinding[]> {
  const insight = await shared.modules.insight();
  const nowMs = shared.modules.clock.now();
  const options = { rollback: false, registryAuthFrom: "spec", source: "history", nowMs } as const;
  // A step with `isLast` waits until the stack has converged, so such a removal frees no capacity in time.
  const removals = steps.flatMap(({ action, isLast, id }) => (action === "remove" && !isLast ? id : []));
  const changes = steps.flatMap(({ action, name, spec, after }) =>
    spec ? { service: action === "create" ? undefined : name, version: undefined, spec, options, after } : [],
  );
  const tryPlan = (tried: typeof changes) =>
    insight
      .planStack(control, { removals, changes: tried, handsOverPorts: true }, nowMs)
      .catch((error: unknown) => (error instanceof SwarmError ? undefined : Promise.reject(error)));
  // The rollback itself is valid, but the planner treats it as an update, and may refuse a published port because of
  // an access rule. So a refused plan is tried again with only the host ports, and then with no ports.
  const tryWithFewerPorts = async (tried: typeof changes) =>
    tried.length === 0
      ? []
      : ((await tryPlan(tried)) ??
        (await tryPlan(tried.map((each) => ({ ...each, spec: withPorts(each.spec, PublishMode.HOST) })))) ??
        (await tryPlan(tried.map((each) => ({ ...each, spec: withPorts(each.spec, undefined) })))));
  // The last attempt leaves out the services that the rollback creates.
  const planned =
    (await tryWithFewerPorts(changes)) ?? (await tryWithFewerPorts(changes.filter(({ service }) => service))) ?? [];
  const countInPlaceOf = runningInPlaceOf(control.view, removals);
  return planned.flatMap(({ plan: { Name, Rollout, Tasks, Unplaced, UnplacedWhy } }): ChangeFinding | readonly [] => {
    const lack = `no node can run ${plural(Unplaced, "task")} of ${Name}: ${UnplacedWhy?.Reason}`;
    const created = steps.find(({ action, name }) => action === "create" && name === Name)?.spec;
    // Skep's default order is start-first, but it stops an old task first if no node has capacity for both.
    const mayStop = Rollout?.Order === "stop-first" || Rollout?.IsDefaultOrder;
    // How many running tasks may stop before their replacements start. A service that is created again displaces the
    // removed services that have its name or something else that it needs.
    const stopped = created ? countInPlaceOf(created) : mayStop ? Tasks.Running : 0;
    // Enough new tasks find a node, so at most a warning is due. The finding below has remedies, and so refuses.
    if (Tasks.After - Unplaced >= Math.min(stopped, Tasks.After))
      return created && Unplaced > 0 ? { service: Name, text: lack } : [];
    return {
      service: Name,
      text: `the rollback would stop running tasks, but ${lack}`,
      remedies: ["fix the nodes", ...(created ? [] : [`leave it unchanged with --except ${Name}`])],
      risk: "room",
    };
  });
}

/** Keeps only the ports of this mode. Those of the routing mesh take no room on a node. */
function withPorts(spec: ServiceSpec, mode: PublishMode | undefined): ServiceSpec {
  const ports = spec.endpoint?.ports.filter(({ publishMode }) => publishMode === mode) ?? [];
  return { ...spec, endpoint: spec.endpoint && { ...spec.endpoint, ports } };
}
