// Docker's defaults of a service, for the parts that its spec leaves out.

import {
  DnsConfig,
  Placement,
  ResourceRequirements,
  RestartCondition,
  type RestartPolicy,
  type ServiceSpec,
  type TaskSpec,
  type UpdateConfig,
  UpdateFailureAction,
  UpdateOrder,
} from "../../gen/skep/v1/specs.ts";
import { seconds } from "../duration.ts";
import { effectiveUpdateConfig } from "./policy.ts";

export const defaultStopGracePeriod = seconds(10);

const restart: RestartPolicy = {
  condition: RestartCondition.ANY,
  delay: seconds(5),
  maxAttempts: 0,
  window: undefined,
};

const update: UpdateConfig = {
  parallelism: 1,
  delay: undefined,
  failureAction: UpdateFailureAction.PAUSE,
  monitor: seconds(5),
  maxFailureRatio: 0,
  order: UpdateOrder.STOP_FIRST,
};

/** `?insertDefaults=true`: the spec with all its defaults written out. */
export function withDefaults(spec: ServiceSpec): ServiceSpec {
  return {
    ...spec,
    task: spec.task && taskWithDefaults(spec.task),
    update: updateWithDefaults(spec, false),
    rollback: updateWithDefaults(spec, true),
  };
}

function updateWithDefaults(spec: ServiceSpec, isRollback: boolean): UpdateConfig {
  const config = withoutUnsetMarks((isRollback ? spec.rollback : spec.update) ?? update);
  const { failureAction, order, isDefaultOrder } = effectiveUpdateConfig(spec, isRollback);
  return { ...config, monitor: config.monitor ?? update.monitor, failureAction, ...(isDefaultOrder && { order }) };
}

/** Drops Skep's internal flags that record which fields the user left out. */
function withoutUnsetMarks(marked: UpdateConfig): UpdateConfig {
  const { isOrderUnset: _, isFailureActionUnset: __, ...config } = marked;
  return config;
}

function taskWithDefaults(task: TaskSpec): TaskSpec {
  const container = task.container && {
    ...task.container,
    stopGracePeriod: task.container.stopGracePeriod ?? defaultStopGracePeriod,
    dns: task.container.dns ?? DnsConfig.fromPartial({}),
  };
  return {
    ...task,
    container,
    resources: task.resources ?? ResourceRequirements.fromPartial({}),
    restart: { ...(task.restart ?? restart), delay: task.restart?.delay ?? restart.delay },
    placement: task.placement ?? Placement.fromPartial({}),
  };
}
