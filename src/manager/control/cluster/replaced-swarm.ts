// Refuses a change that would stop a task with data after a restore elsewhere has replaced this swarm. Its managers
// start no task that writes data any more, so the replacement would never run.

import { SwarmError } from "../../../base/index.ts";
import { type Service, TaskState } from "../../../gen/skep/v1/objects.ts";
import { NodeRole, type ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import { replacesAllTasks, stateOf, writtenDataOf } from "../../../model/index.ts";
import { specOf, type View } from "../../../store/index.ts";

export function checkReplacementsCanStart(view: View, service: Service, spec: ServiceSpec): void {
  const replacedBy = view.cluster?.backups?.replacedBy;
  if (replacedBy === undefined || writtenDataOf(spec).length === 0) return;
  const runsOnManager = [...view.table("task").by("service", service.id)].some(
    (task) => stateOf(task) === TaskState.RUNNING && view.table("node").get(task.nodeId)?.role === NodeRole.MANAGER,
  );
  if (runsOnManager && replacesAllTasks(specOf(view, service), spec))
    throw new SwarmError(
      "FailedPrecondition",
      `the new tasks of ${service.name} could not start, because this swarm was restored on ${replacedBy}: see 'skep system status'`,
    );
}
