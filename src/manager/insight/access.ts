// Finds the tasks that hold the engine's socket or Skep's admin socket, for `plan`, `explain` and `doctor`. Also warns
// of a credential that expires soon, or too late.

import { humanDuration, listSome, millis } from "../../base/index.ts";
import type { AdminSocket } from "../../docker/index.ts";
import type { Cluster, Service, Task } from "../../gen/skep/v1/objects.ts";
import type { ServiceSpec } from "../../gen/skep/v1/specs.ts";
import {
  adminSocketPhrase,
  adminSocketRemedy,
  adminSocketSources,
  clockSkewMinMs,
  isOnNode,
  requestedSocket,
  socketRole,
} from "../../model/index.ts";
import { nodeNameById, releasesOf, specOf, taskSpecOf, type View } from "../../store/index.ts";
import type { ProblemKinds, ProblemReport } from "./problems/kind.ts";

const taskNamesMax = 5;

export function adminSockets(view: View): readonly AdminSocket[] {
  return [...view.table("service").all()].flatMap((service) => adminSocketOf(view, service) ?? []);
}

/** A stored spec never changes. */
const sourcesBySpec = new WeakMap<ServiceSpec, readonly string[]>();

/** Finds the tasks that have an admin socket. */
export function adminSocketOf(view: View, service: Service): AdminSocket | undefined {
  // Each task counts with the spec that it was made from, because a label does not change a running container.
  const sourcesOf = (task: Task): readonly string[] => {
    const spec = taskSpecOf(view, task);
    return sourcesBySpec.getOrInsertComputed(spec, () => adminSocketSources(spec));
  };
  const tasks = [...view.table("task").by("service", service.id)].filter(
    (task) => isOnNode(task) && sourcesOf(task).length > 0,
  );
  if (tasks.length === 0) return undefined;
  const spec = specOf(view, service);
  const nameOf = ({ slot, nodeId }: Task): string =>
    `${service.name}${slot === 0 ? "" : `.${slot}`} on ${nodeNameById(view, nodeId)}`;
  return {
    Service: service.name,
    Tasks: tasks.slice(0, taskNamesMax).map(nameOf),
    TaskCount: tasks.length,
    Sources: [...new Set(tasks.flatMap(sourcesOf))],
    IsIntended: socketRole.of(spec) === "admin",
    Remedy: remedyFor(spec),
  };
}

/** For the tasks that a planned spec makes. */
export function adminSocketWarnings(spec: ServiceSpec): readonly string[] {
  const sources = adminSocketSources(spec);
  if (sources.length === 0) return [];
  const fact = `The tasks of ${spec.annotations?.name} ${adminSocketPhrase} through ${sources.join(" and ")}, so they control their hosts.`;
  return [socketRole.of(spec) === "admin" ? fact : `${fact} ${remedyFor(spec)}.`];
}

/** Undefined: the label is in effect, or asks for nothing. */
export function idleSocketLabelText(spec: ServiceSpec): string | undefined {
  if (spec.task?.socket !== undefined || requestedSocket(spec) === undefined) return undefined;
  return `The label ${socketRole.name} is from an older Skep version and has no effect yet. To apply it, run: skep service update --force ${spec.annotations?.name}`;
}

function remedyFor(spec: ServiceSpec): string {
  const sources = adminSocketSources(spec);
  if (sources.length > 0) return idleSocketLabelText(spec) ?? adminSocketRemedy(sources);
  return `An update has not replaced these tasks yet. See why: skep service explain ${spec.annotations?.name}`;
}

/** @limit Access: advance warning before a deploying credential expires, capped at half of its validity */
const expiryWarningMs = 14 * 24 * 3_600_000;

export const credentialKinds = {
  "credential-expiring": {
    about:
      "The credential that deployed the latest release of a stack expires soon, or has expired. Or a credential expires too late because of clock skew.",
    find: (_, { view, nowMs }) =>
      [...view.table("credential").all()].flatMap(({ id, name, meta, expiresAt }): ProblemReport | readonly [] => {
        const endMs = millis(expiresAt);
        const aheadMs = millis(meta?.createdAt) - nowMs;
        // The credential was created in the future, so one of the two clocks is wrong.
        if (aheadMs >= clockSkewMinMs) return lateExpiryFinding(id, name, aheadMs);
        const sinceMs = endMs - Math.min(expiryWarningMs, (endMs - millis(meta?.createdAt)) / 2);
        const stacks = nowMs < sinceMs ? [] : stacksDeployedBy(view, name);
        if (stacks.length === 0) return [];
        const end = nowMs < endMs ? `expires in ${humanDuration(endMs - nowMs).toLowerCase()}` : "has expired";
        return {
          severity: "warning",
          message: `The credential ${name}, which deploys ${listSome(stacks, 3)}, ${end}.`,
          remedies: [
            `'skep access update --expires 90d ${name}' to extend it`,
            `give its user a new one with 'skep access create', and run 'skep access revoke ${name}'`,
          ],
          sinceMs,
          key: id,
        };
      }),
  },
} satisfies ProblemKinds<Cluster>;

/** Skep cannot tell whether the clock was wrong then or is wrong now, so it does not change the expiry. */
function lateExpiryFinding(key: string, name: string, aheadMs: number): ProblemReport {
  return {
    severity: "warning",
    message: `The credential ${name} stays valid too long: the clock that issued it was at least ${humanDuration(aheadMs).toLowerCase()} ahead of the leader's.`,
    remedies: [`'skep access revoke ${name}', and create it again`, "correct the leader's clock if it is behind"],
    key,
  };
}

function stacksDeployedBy(view: View, author: string): readonly string[] {
  const own = [...view.table("release").all()].filter(({ origin }) => origin?.author === author);
  return own.flatMap((release) => (releasesOf(view, release.stack)[0] === release ? release.stack : [])).sort();
}
