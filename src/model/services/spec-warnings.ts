// Warnings about a valid spec with labels that have no effect, or with settings that its data overrules.
// A create, an update and their plans show them.

import { millis } from "../../base/index.ts";
import { type ServiceSpec, UpdateOrder } from "../../gen/skep/v1/specs.ts";
import { labelWarnings } from "../labels/index.ts";
import { httpRoutes } from "../labels/sites.ts";
import { holdSeconds } from "../sites/closed-routes.ts";
import { traefikWarning, unreadTraefikLabels } from "../sites/traefik.ts";
import { keepsContainers } from "../tasks/identity.ts";
import {
  dataLabel,
  dataName,
  dataPolicy,
  keepsReplicasTogether,
  localDataOf,
  sharedDataOf,
  whyReplicasSpread,
  withPin,
  withReplicas,
} from "../volumes/data.ts";
import { dataWriters, singleWriterDataOf, withKeptMounts } from "../volumes/uses.ts";
import { canaryWarning, grpcCanaryWarning } from "./canary.ts";
import { lostDefaultsWarning } from "./compose-defaults.ts";
import { isJob, replicasOf } from "./policy.ts";

export interface SpecHistory {
  /** The spec that this one replaces. */
  readonly before?: ServiceSpec | undefined;
  /** The old tasks only read their directories, so the update may start first. */
  readonly mayOverlap?: boolean | undefined;
  /** Returns the specs of all services. */
  readonly specs?: () => readonly ServiceSpec[];
  /** Whether a node is on record as having this volume or directory. */
  readonly hasHome?: (dataId: string) => boolean;
}

export function specWarnings(spec: ServiceSpec, history: SpecHistory = {}): readonly string[] {
  const { specs = () => [] } = history;
  return [
    ...labelWarnings(spec),
    traefikWarning(spec, specs),
    unreadTraefikLabels(spec, specs),
    ...(history.mayOverlap ? [] : [stopFirstWarning(spec), slowHealthcheckWarning(spec)]),
    separateDataWarning(withKeptMounts(withPin(spec, history.before), []), history),
    lostDefaultsWarning(spec, history.before),
    canaryWarning(spec),
    grpcCanaryWarning(spec, history.before),
  ].filter((warning) => warning !== undefined);
}

function stopFirstWarning(spec: ServiceSpec): string | undefined {
  const asksStartFirst = [spec.update, spec.rollback].some((config) => config?.order === UpdateOrder.START_FIRST);
  const data = asksStartFirst && !isJob(spec) ? singleWriterDataOf(spec) : undefined;
  if (data === undefined) return undefined;
  return `The tasks of ${spec.annotations?.name} are replaced stop-first, because with start-first two of them would write to the ${dataName(data)} at once. The label ${dataWriters.name}=many allows that.`;
}

/** Warns of a healthcheck that lets a bad release keep a site down for longer than the proxy holds requests. */
function slowHealthcheckWarning(spec: ServiceSpec): string | undefined {
  const check = spec.task?.container?.healthcheck;
  if (!check || check.test[0] === "NONE") return undefined;
  const isStopFirstSite = httpRoutes.of(spec) && singleWriterDataOf(spec) !== undefined;
  if (!isStopFirstSite) return undefined;
  // These are Docker's defaults. The old release needs one more check when it is back.
  const retries = check.retries || 3;
  const intervalMs = millis(check.interval) || 30_000;
  const seconds = Math.round(((retries + 1) * intervalMs) / 1000);
  // The proxy queues requests for `holdSeconds` while a site has no task. The 20 s are a margin within that time.
  if (seconds < holdSeconds - 20) return undefined;
  return `${spec.annotations?.name} is replaced stop-first, and its health check needs ${seconds}s to reject a bad release and to accept the old one. Clients would get errors during that time. Give the health check an interval of 5s, and a start period if the program starts slowly.`;
}

/**
 * Warns when several replicas write a volume or directory of the same name. Either they are kept on one node and write
 * the same files, or they spread out and each node has separate data.
 */
function separateDataWarning(spec: ServiceSpec, { before, hasHome }: SpecHistory): string | undefined {
  const name = spec.annotations?.name;
  const writers = dataWriters.of(spec);
  const isTogether = keepsReplicasTogether(spec);
  const [first] = sharedDataOf(spec, "");
  // With `many` or `replicas`, the user has declared that several writers are safe.
  if (first === undefined || writers === "many") return undefined;
  if (writers === "replicas" && isTogether) return undefined;
  const label = `${dataWriters.name}=replicas`;
  if (writers === "replicas")
    return `The label ${label} cannot keep the replicas of ${name} on one node, because of ${whyReplicasSpread(spec)}.`;
  // The warnings below appear only when the situation arises or replicas are added, not at every update.
  const grows = (replicasOf(spec) ?? 0) > ((before && replicasOf(before)) ?? 0);
  if (isTogether) {
    const wasTogether = before !== undefined && keepsReplicasTogether(before);
    if (wasTogether && !grows) return undefined;
    return `The replicas of ${name} all write to the ${dataName(first.id)} on its home node, because of ${dataLabel}=pin. That corrupts a database, which needs {{.Task.Slot}} in that name. For uploads, set ${label}.`;
  }
  // The control API keeps a Compose project's replicas with their data.
  if (keepsContainers(spec) || dataPolicy.of(spec) === "prefer") return undefined;
  // Only data that exists already can be missed: a single replica has written it, or a node is known to have it.
  const wasAlone = before !== undefined && replicasOf(before) === 1;
  const sharedIds = new Set(sharedDataOf(spec, "").map(({ id }) => id));
  const data = localDataOf(withReplicas(spec, 1), "", 1)
    .filter(({ id, isOnlyCopy }) => isOnlyCopy && sharedIds.has(id))
    .find(({ id }) => wasAlone || hasHome?.(id));
  if (data === undefined || !grows) return undefined;
  return `The replicas of ${name} do not share the ${dataName(data.id)}: a replica on another node starts without its data, and replicas on one node write to the same files. The label ${label} keeps all replicas with the data. For a database, put {{.Task.Slot}} into its name to give each replica its own.`;
}
