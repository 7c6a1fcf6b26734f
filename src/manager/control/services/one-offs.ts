// Checks and describes the job of a `service run`.

import { SwarmError } from "../../../base/index.ts";
import type { Service } from "../../../gen/skep/v1/objects.ts";
import { NodeAvailability, type ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import {
  allMountsOf,
  containerNameLabel,
  containerNameOf,
  dataWriters,
  isDisposable,
  isJob,
  isResponsive,
  isStaged,
  isStopped,
  isWanted,
  isWithin,
  localDataOf,
  type OneOffCommand,
  oneOffSpec,
  placementConstraints,
  readOnlyVolumesLabel,
  replicasOf,
  satisfiesAll,
  stableRevisionOf,
  stackOf,
  stagedWarning,
  withPlainSlashes,
  writtenDataOf,
} from "../../../model/index.ts";
import {
  isEndedRun,
  revisionOf,
  specOf,
  startedTasksOf,
  type Transaction,
  taskSpecOf,
  unnamedVolumesOf,
  type View,
} from "../../../store/index.ts";
import { withoutRevoked } from "../payloads/revocations.ts";

/** @limit Requests: concurrent `service run` commands */
const oneOffsMax = 50;

/** The spec of the job that runs a one-off command with a copy of the service's spec, or with the `given` one. */
export function specOfRun(
  view: View,
  service: Service,
  jobId: string,
  command: OneOffCommand,
  given?: ServiceSpec,
): ServiceSpec {
  // A staged service is prepared but not started yet, as during a migration from Docker's swarm.
  if (isStaged(service)) throw new SwarmError("FailedPrecondition", stagedWarning(service.name));
  if ([...view.table("service").all()].filter((each) => each.oneOffOf && !isEndedRun(view, each)).length >= oneOffsMax)
    throw new SwarmError("ResourceExhausted", `${oneOffsMax} runs are in progress: try again later`);
  const own = runSpecOf(view, service);
  if (given && (given.annotations?.name !== service.name || stackOf(given) !== stackOf(own)))
    throw new SwarmError("InvalidArgument", `Spec must have the name and the stack of service ${service.name}`);
  const spec = withoutRevoked(view, given ?? own);
  const nodeId = nodeWithMounts(view, service, spec);
  // Only `compose run` brings a spec. As under Compose, its anonymous volumes are writable.
  const { writesPrivately = given !== undefined } = command;
  const hasReadOnlyVolumes = !writesPrivately && isBusy(view, service);
  const place = { jobId, serviceId: service.id, nodeId, busyData: busyData(view), hasReadOnlyVolumes };
  return oneOffSpec(spec, command, place);
}

/** Refuses a name that a container has. A run of the same stack that has ended gives it up. */
export function claimContainerName(tx: Transaction, spec: ServiceSpec): void {
  const name = spec.task?.container?.labels[containerNameLabel] ?? "";
  // Only two slots can have the name: the first, and the one that the name ends in, such as 3 for `shop-web-3`.
  const slots = [1, Number(/\d+$/.exec(name)?.[0] ?? 1)];
  for (const service of [...tx.table("service").all()]) {
    const other = specOf(tx, service);
    if (!slots.some((slot) => containerNameOf(other.task?.container?.labels, slot) === name)) continue;
    if (!isEndedRun(tx, service) || stackOf(other) !== stackOf(spec))
      throw new SwarmError(
        "AlreadyExists",
        `Conflict. The container name "/${name}" is already in use by service ${service.name}`,
      );
    tx.delete("service", service.id);
  }
}

/** The spec that a run copies. Beside canaries, it has the settings of the old tasks. */
export function runSpecOf(view: View, service: Service): ServiceSpec {
  return revisionOf(view, service.id, stableRevisionOf(service) ?? service.revision).spec;
}

/** The paths in a run's container that its service may write, and the run may not. */
export function readOnlyPathsOf(view: View, jobId: string): readonly string[] {
  const job = view.table("service").get(jobId);
  const service = view.table("service").get(job?.oneOffOf ?? "");
  if (job === undefined || service === undefined) return [];
  const writable = (each: Service) => writtenDataOf(specOf(view, each), service.id).map(({ mount }) => mount.target);
  return writable(service).filter((target) => !writable(job).includes(target));
}

/** The service's anonymous volumes that a run may not write, as far as tasks have reported them. Undefined: it may. */
export function readOnlyAnonymousPathsOf(view: View, jobId: string): readonly string[] | undefined {
  const job = view.table("service").get(jobId);
  if (!job?.oneOffOf || !specOf(view, job).annotations?.labels[readOnlyVolumesLabel]) return undefined;
  // A retained volume is an anonymous one that Skep reuses. With `skep.data.writers=many`, the run may write it too.
  const sharesRetained = dataWriters.of(specOf(view, job)) === "many";
  const paths = startedTasksOf(view, job.oneOffOf).flatMap((task) => [
    ...(task.status?.container?.anonymousVolumes?.paths ?? []),
    ...(sharesRetained ? [] : unnamedVolumesOf(task).map(({ path }) => path)),
  ]);
  // The node leaves a volume of the run's own writable if another mount lies inside it.
  const targets = allMountsOf(specOf(view, job)).map(({ target }) => target);
  const staysWritable = (path: string): boolean =>
    !readOnlyPathsOf(view, jobId).includes(path) &&
    [...paths, ...targets].some((inner) => inner !== path && isWithin(inner, path));
  // Disposable paths, such as /tmp and /run, are not worth reporting.
  return [...new Set(paths)].filter((path) => !isDisposable(path) && !staysWritable(path));
}

/** Whether the service runs or may restart. A job ends by itself, so a run waits for it instead. */
function isBusy(view: View, service: Service): boolean {
  const spec = specOf(view, service);
  return !isJob(spec) && !isStopped(service) && replicasOf(spec) !== 0;
}

/** Lists the data of the busy services. */
function busyData(view: View): ReadonlySet<string> {
  const sources = [...view.table("service").all()].flatMap((service) => {
    if (!isBusy(view, service)) return [];
    // Beside canaries and in a paused update, the old tasks may have other mounts.
    const tasks = [...view.table("task").by("service", service.id)].filter(isWanted);
    const specs = new Set([specOf(view, service), ...tasks.map((task) => taskSpecOf(view, task))]);
    return [...specs].flatMap((each) => writtenDataOf(each, service.id).map(({ id }) => id));
  });
  return new Set(sources.map(withPlainSlashes));
}

/**
 * A node on which the service has had its local mounts, so that the run sees the same data. Undefined: a volume has a
 * home (the node to which Skep ties it), which decides, or any node will do.
 */
function nodeWithMounts(view: View, { id }: Service, spec: ServiceSpec): string | undefined {
  const data = localDataOf(spec, id, 1);
  if (data.length === 0 || data.some((each) => view.table("volume").get(each.id)?.home)) return undefined;
  const usable = [...view.table("task").by("service", id)].filter(({ nodeId, status }) => {
    const node = view.table("node").get(nodeId);
    if (node?.spec?.availability !== NodeAvailability.ACTIVE || !status?.container?.containerId) return false;
    return isResponsive(node) && satisfiesAll(node, placementConstraints(spec));
  });
  return usable.sort((a, b) => Number(isWanted(b)) - Number(isWanted(a)) || a.slot - b.slot)[0]?.nodeId;
}
