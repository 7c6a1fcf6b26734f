// Tells the leader when the pull for the replacement of a site's task has ended. A leader of 0.6 or 0.7 waits for that
// while its swarm still has format 5, which cannot keep what successor-pull.ts reports. @compat 0.7

import { TaskState } from "../../gen/skep/v1/objects.js";
import { prePullKey } from "../../model/index.js";
import type { MakeTaskStep } from "./task-step.js";

export const prePullReportStep: MakeTaskStep = (task, { endedPrePull }) => ({
  follow() {
    const { assignment, status, isWanted } = task;
    const pull = assignment.routed && endedPrePull(assignment.serviceId);
    if (!pull || !isWanted || status.state !== TaskState.RUNNING || !status.container) return;
    const prePulled = prePullKey(pull);
    if (prePulled === status.container.prePulled) return;
    task.report(
      { state: status.state, message: status.message },
      { ...status, container: { ...status.container, prePulled } },
    );
  },
});
