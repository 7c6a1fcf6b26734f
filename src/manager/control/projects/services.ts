// Updates the record of a Compose project whenever one of its services gets a new spec or is removed, by any client.
// The record holds what must survive `compose down`, such as builds, virtual IPs and hostnames.

import type { Service } from "../../../gen/skep/v1/objects.ts";
import type { KeptHostname, Project, RemovedNetwork } from "../../../gen/skep/v1/projects.ts";
import { NetworkSpec, type ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import {
  containerHolder,
  createdAtMs,
  hostnameToKeep,
  keepsContainers,
  replicasOf,
  stackIn,
  stackOf,
} from "../../../model/index.ts";
import {
  consentsAfter,
  projectConfigOf,
  projectOf,
  releaseId,
  releasesOf,
  revisionOf,
  servicesBy,
  slotKeyOf,
  specOf,
  syncedFilesOf,
  type Transaction,
  taskSpecOf,
  type View,
  virtualAddressesOf,
} from "../../../store/index.ts";
import { buildOf, isPinned, withDeclined } from "./builds.ts";
import { withCurrentFiles, withSentFiles } from "./files.ts";
import { updateProject } from "./record.ts";
import { type Forgotten, fitted } from "./room.ts";
import { checkExternalVolumes, mountedVolumesOf, withVolumes } from "./volumes.ts";

interface SpecChange {
  /** Absent: the service is new, or was only a placeholder. */
  readonly before?: ServiceSpec | undefined;
  readonly after: ServiceSpec;
  readonly isRollback?: boolean | undefined;
}

export function recordSpec(tx: Transaction, change: SpecChange, nowMs: number): void {
  const { before, after } = change;
  const stack = stackOf(after);
  if (!stack) return;
  const name = after.annotations?.name ?? "";
  const { lock, rollback, target } = operationOn(tx, stack);
  const isRollback = change.isRollback || rollback !== undefined;
  updateProject(tx, stack, (project) => ({
    ...project,
    consents: consentsAfter(tx, project, { ...change, isRollback }),
  }));
  // A one-off job, as from `compose run`, changes nothing else in the record.
  if (after.task?.isOneOff) return;
  updateProject(tx, stack, (stored) => {
    // The service exists again, so it leaves the list of removed services. A new one keeps an entry with only its old
    // virtual IPs, which the allocator has yet to give back to it.
    const removedServices = stored.removedServices.flatMap((each) =>
      each.name !== name
        ? each
        : before || each.addresses.length === 0
          ? []
          : { ...each, build: undefined, isDown: false },
    );
    let project: Project = { ...stored, removedServices };
    // After the rollback of a failed deploy, the next `up` tries the chosen build again.
    const isByUser = rollback === undefined || rollback.isRequested;
    // A user has set this image, so an earlier `compose pull` or `build` must not replace it at the next `up`.
    if (isByUser && before?.task?.container?.image !== after.task?.container?.image)
      project = withDeclined(project, name, buildOf(after));
    // The record lists the external volumes, so that no removal of the stack deletes them.
    const own = mountedVolumesOf(after, "own").filter((each) => !mountedVolumesOf(before, "own").includes(each));
    const external = mountedVolumesOf(after, "external");
    project = withVolumes(project, isRollback ? [] : own, lock?.deploy ? external : notOwned(tx, after, external));
    if (!isRollback) checkExternalVolumes(stored, project);
    // `compose run` may create a service without replicas, only to own its task. Its project files are not recorded as
    // deployed, or an older task with the same version would take them for its own.
    if (lock?.isRun && replicasOf(after) === 0) return project;
    // Records which version of the project files each bind-mounted path has. Only the paths that changed count.
    const old = syncedFilesOf(before);
    const sent = [...syncedFilesOf(after)].filter(([path, version]) => old.get(path) !== version);
    return isRollback
      ? withCurrentFiles(project, new Map(sent.map(([path, version]) => [path, target.get(path) ?? version])), nowMs)
      : withSentFiles(project, new Map(sent), nowMs);
  });
}

/** `isDown`: `compose down` or `compose rm` removes the service. */
export function recordRemoval(tx: Transaction, service: Service, isDown: boolean): Forgotten {
  const spec = specOf(tx, service);
  const stack = stackOf(spec);
  if (!stack || service.oneOffOf) return [];
  const { name, id } = service;
  const { rollback, target } = operationOn(tx, stack);
  const addresses = (spec.task?.networks ?? []).flatMap(({ target: networkId }) =>
    virtualAddressesOf(tx, id, networkId).slice(0, 1),
  );
  const withRemoval = (stored: Project): Project => {
    // `down --rmi` has left an entry without a build, so the image must not be remembered again.
    const isForgotten = stored.removedServices.some((each) => each.name === name && each.isDown);
    const build = isForgotten || !isPinned(buildOf(spec)) ? undefined : buildOf(spec);
    const removed = { name, build, addresses: addresses.map((each) => each.id), isDown };
    const project = {
      ...withVolumes(stored, [], stored.declared ? [] : notOwned(tx, spec, mountedVolumesOf(spec, "external"))),
      removedServices: [...stored.removedServices.filter((each) => each.name !== name), removed],
      hostnames: withHostnamesOf(tx, service, stored.hostnames),
      removedNetworks: projectConfigOf(tx, stack) ? releasedNetworks(tx, stored) : stored.removedNetworks,
    };
    if (rollback === undefined) return project;
    const restored = [...syncedFilesOf(spec).keys()].map((path) => [path, target.get(path)] as const);
    return withCurrentFiles(project, new Map(restored), 0);
  };
  const before = projectOf(tx, stack);
  const { project, forgotten } = fitted(before, withRemoval(before));
  updateProject(tx, stack, () => project);
  return forgotten;
}

/** Adds the hostnames of the service's containers, oldest first. A program may find its data only under that name. */
function withHostnamesOf(view: View, service: Service, kept: readonly KeptHostname[]): readonly KeptHostname[] {
  if (!keepsContainers(specOf(view, service))) return kept;
  const tasks = [...view.table("task").by("service", service.id)].sort((a, b) => createdAtMs(a) - createdAtMs(b));
  const added = [...Map.groupBy(tasks, slotKeyOf).values()].flatMap((slot) => {
    const task = containerHolder(slot);
    return (task && hostnameToKeep({ task, spec: taskSpecOf(view, task) })) ?? [];
  });
  const replicas = new Set(added.map(({ replica }) => replica));
  return [...kept.filter(({ replica }) => !replicas.has(replica)), ...added];
}

/** The stack's lock and, during a rollback, its release and the versions of the files that it returns to. */
function operationOn(view: View, stack: string) {
  const lock = view.table("stackLock").get(stack);
  const rollback = lock?.rollback && view.table("release").get(releaseId(stack, lock.release));
  const files = rollback && view.table("release").get(releaseId(stack, rollback.rollbackTo))?.files;
  const stored = (files ?? []).filter(({ version }) => view.table("image").get(version));
  return { lock, rollback, target: new Map(stored.map(({ path, version }) => [path, version])) };
}

/**
 * Drops the volumes that a service of the stack mounts as the stack's own. They only look external, because
 * `service update --mount-add` gives a mount no stack label.
 */
function notOwned(view: View, spec: ServiceSpec, volumes: readonly string[]): readonly string[] {
  if (volumes.length === 0) return volumes;
  const others = servicesBy(view, "stack", stackOf(spec) ?? "")
    .filter(({ name }) => name !== spec.annotations?.name)
    .map((each) => specOf(view, each));
  const own = new Set([spec, ...others].flatMap((each) => mountedVolumesOf(each, "own")));
  return volumes.filter((name) => !own.has(name));
}

/** The networks of the stack's releases. Specs name them by id, and `up` creates them with new ids. */
function releasedNetworks(view: View, { id: stack, removedNetworks }: Project): readonly RemovedNetwork[] {
  const specs = releasesOf(view, stack)
    .flatMap(({ services }) => services)
    .map(({ serviceId, revision }) => revisionOf(view, serviceId, revision).spec);
  const ids = new Set(specs.flatMap(({ task }) => task?.networks.map(({ target }) => target) ?? []));
  return [...ids].sort().flatMap((id) => {
    const row = view.table("network").get(id);
    if (row === undefined) return removedNetworks.filter((each) => each.id === id);
    const { name, driver, labels, nodeLocal, spec = nodeLocal?.spec ?? NetworkSpec.fromPartial({}) } = row;
    const isOwn = stackIn(labels) === stack;
    const settings = isOwn ? { labels, spec } : { labels: {}, spec: undefined };
    return row.predefined ? [] : { id, name, driver, configFrom: nodeLocal?.configFrom ?? "", ...settings };
  });
}
