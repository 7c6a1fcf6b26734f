// Services: create, update, remove.

import { millis, newId, rpcError, type WallTime, wallTime } from "../../../base/index.ts";
import { Service } from "../../../gen/skep/v1/objects.ts";
import type { ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import {
  acceptFindings,
  checkServiceLimits,
  generatedName,
  isStaged,
  type OneOffCommand,
  stackOf,
  stagedText,
  validateHealthTest,
  validateService,
  withPin,
  withStop,
} from "../../../model/index.ts";
import { heldSpecOf, nameKey, serviceConfinement, specOf, type Transaction, type View } from "../../../store/index.ts";
import { deployerOf } from "../access/confinement/guard.ts";
import { withTaskSocket } from "../access/task-socket.ts";
import { lookAgainAtSites } from "../certificates/look-again.ts";
import { withStoredImage } from "../images.ts";
import { withJobState } from "../jobs.ts";
import { checkKeptPorts } from "../networks/firewall.ts";
import { checkFixedAddresses, withNetworkIds } from "../networks/networks.ts";
import { withStrictPorts } from "../networks/strict-ports.ts";
import { checkSecretsNotRevoked } from "../payloads/revocations.ts";
import { checkPayloadsExist } from "../payloads/users.ts";
import { checkPreviewSpec } from "../previews/rules.ts";
import { type Forgotten, logForgotten } from "../projects/room.ts";
import { recordSpec } from "../projects/services.ts";
import { findService } from "../requests/find.ts";
import type { PartModules } from "../requests/write.ts";
import { recordRoutes, type SpecSource } from "../sites/protection.ts";
import { refusePublicRoutes } from "../sites/public-routes.ts";
import { checkSignIn } from "../sites/sign-in.ts";
import { withCheckedEndpoint } from "../sites/sites.ts";
import { restartService } from "../updates/restart.ts";
import { putRevision } from "../updates/revisions.ts";
import { type UpdateOptions, updateService } from "../updates/update.ts";
import { recordDirectories } from "../volumes/mounted-directories.ts";
import { markPrunedVolumes, settlePrunedVolumes } from "../volumes/pruned.ts";
import { requireNoSuccessorAfterUpdate } from "../volumes/stopped-writers.ts";
import { keepUnnamedVolumes, releaseUnnamedVolumes, renewUnnamedVolumes } from "../volumes/unnamed.ts";
import { type DataValidation, validateMountedData } from "../volumes/validation.ts";
import { checkTaskCapacity } from "./capacity.ts";
import { claimContainerName, specOfRun } from "./one-offs.ts";
import { removeService } from "./remove.ts";
import { overrideStops, type StopOptions } from "./stop-options.ts";

/** How often a free name is looked for; after that the name gets a number. */
const generatedNameTries = 10;

/** A create or an update that is only tried. */
export interface ServiceRequest {
  /** Id, name or id prefix of the service to change; undefined: a new service. */
  readonly service: string | undefined;
  /** The version the caller saw; undefined accepts any. */
  readonly version: number | undefined;
  readonly spec: ServiceSpec;
  readonly options: UpdateOptions;
  /** The plan of this service alone leaves out where its tasks and their data would go. */
  readonly skipsPlacement?: boolean;
  /** Who asks, which may decide the target of a rollback. */
  readonly author?: string;
  /** The labels that the deploy will send. `spec` lacks those of sites until the deploy has freed the proxy's ports. */
  readonly finalLabels?: Readonly<Record<string, string>> | undefined;
}

export interface StackRequest {
  /** The services that go before any change is made. */
  readonly removals: readonly string[];
  /** `after`: the names of the services that must run before this change is made. */
  readonly changes: readonly (ServiceRequest & { readonly after: readonly string[] })[];
  /** A change may take the ports that an earlier one gives up, as the steps of a rollback do. */
  readonly handsOverPorts?: boolean;
}

export class Services {
  readonly #modules: PartModules;

  constructor(modules: PartModules) {
    this.#modules = modules;
  }

  /** Returns the new service's id. A service without a name gets one. */
  async create(requestId: string, asked: ServiceSpec, options: CreateOptions = {}): Promise<string> {
    const named = this.#named(asked);
    validateService(named);
    validateHealthTest(named);
    const id = newId(this.#modules.random);
    let forgotten: Forgotten = [];
    const created = await this.#modules.writes.once(requestId, (tx) => {
      if (options.replaces) forgotten = removeService(tx, predecessorOf(tx, options.replaces, named));
      createService(tx, id, named, this.#now(), options);
      if (options.renewsVolumes) renewUnnamedVolumes(tx, named, this.#now());
      if (options.isStopped) this.#stop(tx, id);
      lookAgainAtSites(tx, id, this.#modules.clock.now());
      return id;
    });
    logForgotten(this.#modules.log, options.replaces ?? "", forgotten);
    return created;
  }

  /** `version`: the one the caller saw (C2). */
  async update(
    requestId: string,
    input: string,
    version: number,
    asked: ServiceSpec,
    options: UpdateOptions,
  ): Promise<void> {
    const { id } = findService(this.#modules.store, input);
    const named = this.#named(asked);
    // A rollback does not use the request's spec, so a wrong one must not prevent it.
    if (!options.rollback) validateService(named);
    await this.#modules.writes.once(requestId, (tx) => {
      const before = tx.table("service").get(id);
      updateForUser(tx, id, version, named, options);
      if (options.isStopped) this.#stop(tx, id);
      // Refuses to start a service again whose data another service has taken over. A deploy is exempt, because it may
      // bring an orphan back into the file, or remove the other writer later.
      if (before && !options.hasFileReplicas) requireNoSuccessorAfterUpdate(tx, before);
      overrideStops(tx, id, options.stop);
      lookAgainAtSites(tx, id, this.#modules.clock.now());
      return "";
    });
  }

  /**
   * Calls `inspect` with the rows as `create` or `update` would leave them. It fails with the same errors as they do.
   * Nothing is written.
   */
  dryRun<T>(request: ServiceRequest, inspect: (draft: Transaction, id: string) => T, base?: View): T {
    return this.#modules.store.dryRun((tx) => inspect(tx, this.#tryOn(tx, request)), base);
  }

  /** The same for removals and then several changes, on one draft, one a step. `ids` are in the order of the changes. */
  *dryRunAll({ removals, changes, handsOverPorts }: StackRequest, base: View) {
    const draft = this.#modules.store.dryRun((tx) => tx, base);
    const removedIds = [...new Set(removals.map((input) => findService(draft, input).id))];
    for (const id of removedIds) {
      removeService(this.#modules.writes.guard(draft), findService(draft, id));
      yield;
    }
    const ids: string[] = [];
    for (const request of changes) {
      const id = this.#tryOn(draft, request);
      // The allocator does not run on a draft, so drop the allocated ports, which a later change may take.
      if (handsOverPorts) draft.put("service", { ...findService(draft, id), endpoint: undefined });
      ids.push(id);
      yield;
    }
    if (new Set(ids).size < ids.length) throw rpcError("InvalidArgument", "Services: a service is listed twice");
    for (const id of ids) {
      const before = base.table("service").get(id);
      const after = specOf(draft, findService(draft, id));
      checkSignIn(draft, id, after, before && heldSpecOf(base, before));
    }
    // A rollback, or a spec that has run before, is not refused for a route that it leaves public.
    const sent = changes.flatMap((request, at) =>
      request.options.rollback || request.options.source === "history"
        ? []
        : withFinalLabels(specOf(draft, findService(draft, ids[at] ?? "")), request.finalLabels),
    );
    refusePublicRoutes(base, sent, [...ids, ...removedIds]);
    // `changed` stays as it is, while the caller writes to `draft`.
    return { changed: draft as View, draft: this.#modules.store.dryRun((tx) => tx, draft), ids, removedIds };
  }

  /** Returns the service's id. */
  #tryOn(draft: Transaction, request: ServiceRequest): string {
    const named = this.#named(request.spec);
    const known = request.service === undefined ? undefined : findService(draft, request.service);
    if (!request.options.rollback) validateService(named);
    if (known === undefined) validateHealthTest(named);
    const id = known?.id ?? newId(this.#modules.random);
    if (request.options.rollback) draft.author = request.author;
    const guarded = this.#modules.writes.guard(draft);
    // All changes on one draft belong to one deploy.
    const { source = "plan" } = request.options;
    const options = { ...request.options, source, deploySince: draft.version, hasFileReplicas: true };
    if (known === undefined) createService(guarded, id, named, this.#now(), options);
    else updateForUser(guarded, id, request.version ?? known.meta?.version ?? 0, named, options);
    return id;
  }

  /** Makes the job of a `service run`, and returns its id. `given` replaces the service's spec. */
  run(
    requestId: string,
    input: string,
    command: OneOffCommand,
    oneOffOwner: string,
    given?: ServiceSpec,
  ): Promise<string> {
    const id = newId(this.#modules.random);
    return this.#modules.writes.once(requestId, (tx) => {
      const service = findService(tx, input);
      deployerOf(tx)?.requireService(service);
      const spec = specOfRun(tx, service, id, command, given);
      validateService(spec);
      if (command.container) claimContainerName(tx, spec);
      const job = findService(tx, createService(tx, id, spec, this.#now()));
      // The nodes check a deployer's mounts, also when an admin runs the command.
      const confinement = job.confinement ?? serviceConfinement(tx, service.id);
      tx.put("service", { ...job, confinement, oneOffOf: service.id, oneOffOwner });
      return id;
    });
  }

  async restart(requestId: string, input: string, isInPlace = false, stop?: StopOptions): Promise<void> {
    await this.#modules.writes.once(requestId, (tx) => {
      const service = findService(tx, input);
      restartService(tx, service, isInPlace);
      overrideStops(tx, service.id, stop);
      return "";
    });
  }

  /** Deletes the service's row at once. The orchestrator then ends its tasks and deletes its revisions. */
  async remove(
    requestId: string,
    input: string,
    releasesVolumes = false,
    stop?: StopOptions,
    isPrune?: (spec: ServiceSpec) => boolean,
  ): Promise<void> {
    let forgotten: Forgotten = [];
    await this.#modules.writes.once(requestId, (tx) => {
      const service = findService(tx, input);
      const spec = specOf(tx, service);
      forgotten = removeService(tx, service, releasesVolumes);
      overrideStops(tx, service.id, stop);
      if (isPrune?.(spec)) markPrunedVolumes(tx, spec);
      if (releasesVolumes) releaseUnnamedVolumes(tx, spec, this.#now());
      return "";
    });
    logForgotten(this.#modules.log, input, forgotten);
  }

  #stop(tx: Transaction, id: string): void {
    const service = findService(tx, id);
    if (isStaged(service)) throw rpcError("FailedPrecondition", `service ${service.name} is ${stagedText}`);
    tx.put("service", withStop(service, specOf(tx, service), this.#modules.clock.now()));
  }

  #now(): WallTime {
    return wallTime(this.#modules.clock.now());
  }

  #named(spec: ServiceSpec): ServiceSpec {
    if (spec.annotations?.name) return spec;
    return { ...spec, annotations: { labels: {}, ...spec.annotations, name: this.#freeName() } };
  }

  #freeName(): string {
    for (let attempt = 0; attempt < generatedNameTries; attempt++) {
      const name = generatedName(this.#modules.random);
      if (!isTaken(this.#modules.store, name)) return name;
    }
    return `${generatedName(this.#modules.random)}${Math.floor(this.#modules.random.next() * 1e6)}`;
  }
}

/**
 * The service that a new one replaces. It must be in the same stack, so that whoever may create the new service may
 * also remove it.
 */
function predecessorOf(tx: Transaction, input: string, successor: ServiceSpec): Service {
  const service = findService(tx, input);
  deployerOf(tx)?.requireService(service);
  const stack = stackOf(successor);
  if (stack !== undefined && stackOf(specOf(tx, service)) === stack) return service;
  throw rpcError("InvalidArgument", "replaces: both services must be in the same stack");
}

/** Gives the labels of sites effect, although their secrets or the proxy's ports may not be there yet. */
function withFinalLabels(spec: ServiceSpec, labels: ServiceRequest["finalLabels"]): ServiceSpec {
  if (labels === undefined) return spec;
  return { ...spec, annotations: { name: spec.annotations?.name ?? "", labels }, sites: { certificate: "" } };
}

/**
 * Updates the service, but refuses new tasks while one of its ports is open despite a node's firewall. The check is not
 * in `updateService`, because a stack's rollback calls that too, and an open port must not block it.
 */
function updateForUser(tx: Transaction, id: string, version: number, spec: ServiceSpec, options: UpdateOptions): void {
  const stored = tx.table("service").get(id);
  const before = stored && heldSpecOf(tx, stored);
  updateService(tx, id, version, spec, options);
  if (before && !options.rollback && options.source !== "history")
    checkKeptPorts(tx, id, before, heldSpecOf(tx, findService(tx, id)));
}

interface CreateOptions {
  /** The spec with which the service already runs in Docker's swarm. */
  readonly running?: ServiceSpec;
  readonly data?: DataValidation | undefined;
  /** The spec is that of an earlier release, so its labels are no user's request. */
  readonly isRollback?: boolean;
  readonly isStopped?: boolean;
  readonly renewsVolumes?: boolean;
  /** A service that is removed in the same transaction, so that its routes never lack a service. */
  readonly replaces?: string | undefined;
  /** As for an update. */
  readonly deploySince?: number | undefined;
  readonly source?: SpecSource | undefined;
}

export function createService(
  tx: Transaction,
  id: string,
  asked: ServiceSpec,
  now: WallTime,
  { running, data, isRollback, deploySince, source = running && "history" }: CreateOptions = {},
): string {
  const name = asked.annotations?.name ?? "";
  checkServiceLimits(asked);
  deployerOf(tx)?.requireAsked(asked);
  checkPreviewSpec(tx, asked, isRollback ? asked : undefined);
  if (isTaken(tx, name)) {
    throw rpcError("AlreadyExists", `name conflicts with an existing object: service ${name} already exists`);
  }
  checkTaskCapacity(tx, asked);
  checkPayloadsExist(tx, asked);
  checkSecretsNotRevoked(tx, asked);
  acceptFindings(validateMountedData(tx, asked, running));
  settlePrunedVolumes(tx, asked, isRollback || running !== undefined);
  const checked = withCheckedEndpoint(
    tx,
    id,
    withTaskSocket(withNetworkIds(tx, withStoredImage(tx, withPin(asked)))),
    millis(now),
  );
  // A spec that has run before keeps the behavior of its ports. A new one gets strict ports where possible, so that
  // outside clients never appear to come from the task's own subnet.
  const spec = isRollback || running ? checked : withStrictPorts(tx, checked);
  if (!isRollback) checkFixedAddresses(tx, id, spec);
  if (!isRollback) recordRoutes(tx, { serviceId: id, after: spec, deploySince, source });
  // Docker's tasks may have written at any time.
  recordDirectories(tx, { after: spec, searched: data?.searched }, running ? 0 : millis(now));
  putRevision(tx, id, 1, spec);
  keepUnnamedVolumes(tx, id, spec);
  if (tx.table("leftFolders").get(name)) tx.delete("leftFolders", name);
  const row = { id, name, specVersion: tx.version + 1, revision: 1, lastRevision: 1 };
  tx.put("service", withJobState(tx, Service.fromPartial(row), spec, millis(now)));
  recordSpec(tx, { after: spec, isRollback }, millis(now));
  return id;
}

function isTaken(view: View, name: string): boolean {
  for (const _ of view.table("service").by("name", nameKey(name))) return true;
  return false;
}
