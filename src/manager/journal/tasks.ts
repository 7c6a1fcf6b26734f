// Crashes and OOM kills. A message names no slot, so that the replicas on one node share an entry.

import { formatBytes, millis } from "../../base/index.ts";
import { type OomKills, type Task, TaskState } from "../../gen/skep/v1/objects.ts";
import { hasFailed, isJob, isOomError, publicError, stateOf, statusAtMs } from "../../model/index.ts";
import { type Happening, nodeNameById, revisionId, type View } from "../../store/index.ts";
import { aboutService } from "./objects.ts";
import { type State, subject } from "./subject.ts";

export const taskSubjects = {
  crash: subject({
    table: "task",
    stateOf: (task) => (hasFailed(task) ? ["failed"] : undefined),
    describe(task, _, view) {
      // A node reports late if there was no leader, so prefer its own timestamp, unless its clock is wrong.
      const reportedMs = skewOf(view, task) ? 0 : millis(task.status?.timestamp);
      const firstMs = Math.min(statusAtMs(task), reportedMs || Number.POSITIVE_INFINITY);
      return eventOf(view, task, { firstMs }, (facts) => failure(task, facts, task.status?.err ?? ""));
    },
  }),

  localRestart: subject({
    table: "task",
    stateOf: ({ status }) => status?.container?.localRestarts && [status.container.localRestarts.count],
    describe(task, before, view) {
      const restarts = task.status?.container?.localRestarts;
      return eventOf(view, task, repeatsOf(view, task, restarts, before), (facts) => {
        const event = failure(task, facts, restarts?.error ?? "");
        return { ...event, message: `${event.message} The node reached no leader, and restarted it.` };
      });
    },
  }),

  oomKill: subject({
    table: "task",
    stateOf: ({ status }) => status?.container?.oomKills && [status.container.oomKills.count],
    describe: (task, before, view) =>
      eventOf(view, task, repeatsOf(view, task, task.status?.container?.oomKills, before), ({ name, limit }) => ({
        kind: "oom",
        action: "survived",
        severity: "warning",
        message: `A process in a task of ${name} was OOM-killed, ${task.status?.container?.oomKills?.isHostFull ? "because the host ran out of memory" : limit}. The container kept running.`,
      })),
  }),
};

interface Facts {
  /** `web (revision 3) on h1` */
  readonly name: string;
  readonly limit: string;
  readonly isOfJob: boolean;
}

type Times = Pick<Happening, "firstMs" | "lastMs" | "count">;
type Words = Pick<Happening, "kind" | "action" | "severity" | "message">;

function eventOf(view: View, task: Task, times: Times, words: (facts: Facts) => Words): readonly Happening[] {
  const service = view.table("service").get(task.serviceId);
  // The client of a one-off run sees its result.
  if (service === undefined || service.oneOffOf || times.count === 0) return [];
  const spec = view.table("revision").get(revisionId(service.id, task.revision))?.spec;
  const node = task.nodeId && nodeNameById(view, task.nodeId);
  const limitBytes = spec?.task?.resources?.limits?.memoryBytes;
  const facts = {
    name: `${service.name} (revision ${task.revision})${node && ` on ${node}`}`,
    limit: limitBytes ? `with a memory limit of ${formatBytes(limitBytes)}` : "without a memory limit",
    isOfJob: spec !== undefined && isJob(spec),
  };
  return [{ ...aboutService(view, service), node, ...times, ...words(facts) }];
}

function failure(task: Task, { name, limit, isOfJob }: Facts, fullError: string): Words {
  const error = publicError(fullError);
  const isOom = isOomError(error);
  const isRejected = stateOf(task) === TaskState.REJECTED;
  const verb = isRejected ? "could not start" : isOfJob ? "failed" : "crashed";
  return {
    kind: isOom ? "oom" : "crash",
    action: isRejected ? "rejected" : "failed",
    severity: "failure",
    message: `A task of ${name} ${isOom ? `was OOM-killed, ${limit}` : `${verb}${error && `: ${error}`}`}.`,
  };
}

/** The repeats since the recorded count `known`. A node tells only the times of the first and the last of all. */
function repeatsOf(view: View, task: Task, counter: OomKills | undefined, [known = 0]: State): Times {
  const offsetMs = skewOf(view, task)?.offsetMs ?? 0;
  const lastMs = millis(counter?.lastAt) - offsetMs;
  const firstMs = known === 0 ? millis(counter?.firstAt) - offsetMs : lastMs;
  return { firstMs, lastMs, count: Math.max(0, (counter?.count ?? 0) - Number(known)) };
}

const skewOf = (view: View, { nodeId }: Task) => view.table("node").get(nodeId)?.status?.clockSkew;
