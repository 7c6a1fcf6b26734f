// /services

import { SwarmError } from "../../base/index.ts";
import {
  decodeService,
  isBelow,
  preserveServiceFields,
  stackLabel,
  withoutCleared,
  withoutIgnoredFields,
} from "../../docker/index.ts";
import type { Service } from "../../gen/skep/v1/objects.ts";
import type { ServiceSpec } from "../../gen/skep/v1/specs.ts";
import {
  allSpecsOf,
  countTasks,
  findService,
  firewallWarnings,
  heldSpecOf,
  keptSecretWarnings,
  lockedStackWarning,
  lostProtectionWarning,
  overlapWarnings,
  previewHostWarnings,
  previousSpecOf,
  realNetworkWarnings,
  routeWarnings,
  servicesBy,
  specOf,
  stayError,
  staysOnRollback,
  type UpdateOptions,
  unnamedLosses,
  unpairedWarning,
  type View,
  withKeptVolumes,
  zoneScalingWarnings,
} from "../../manager/control/index.ts";
import {
  acceptFindings,
  attemptsMax,
  findingText,
  ignoredReplicasWarning,
  isScheduled,
  isStaged,
  type SpecHistory,
  scheduleText,
  specWarnings,
  stackOf,
  stagedWarning,
} from "../../model/index.ts";
import { changesService, createsService, updatesService } from "../access/deployer-rules.ts";
import { isDeployer } from "../access/permits.ts";
import { userOf } from "../audit/record.ts";
import { type Call, type LeaderCall } from "../call.ts";
import { withProjectDefaults } from "../compose-defaults.ts";
import { readBody } from "../decode/body.ts";
import type { Query } from "../decode/query.ts";
import { decodeRegistryAuth } from "../decode/registry-auth.ts";
import { decodeStopOptions } from "../decode/stop-options.ts";
import { Filters } from "../filters.ts";
import { type ApiResponse, done, jsonText } from "../http.ts";
import { listResponse, objectResponse } from "../list.ts";
import { byNetworkName, withNetworkNames } from "../local-networks.ts";
import { refuseNewerService } from "../older-leader.ts";
import { seesService } from "../redact/sight.ts";
import { atLeader, type Route } from "../route.ts";
import type { RowJsonCache } from "../rows.ts";
import { deployOf, isPrune, noteInspection, noteListing } from "../stack-deploys.ts";
import { invalid } from "../texts.ts";
import { refuseTopLevelChange } from "../top-level-networks.ts";
import {
  isDockerCli,
  lostDefaultsWarning,
  withBlankSettings,
  withoutBlankSettings,
  withRollbackAsPause,
} from "../update-defaults.ts";
import { validateServiceData } from "../volumes/validation.ts";

const filterKeys = ["id", "label", "mode", "name", "runtime"];

export const serviceRoutes: readonly Route[] = [
  atLeader("GET", "/services", ["read", "service", "view"], list),
  { ...atLeader("POST", "/services/create", ["create", "service", "deploy", createsService], create), prepare },
  atLeader("GET", "/services/{id}", ["read", "service", "view"], inspect),
  { ...atLeader("POST", "/services/{id}/update", ["update", "service", "deploy", updatesService], update), prepare },
  atLeader("DELETE", "/services/{id}", ["remove", "service", "deploy", changesService], remove),
];

function prepare(call: Call): Promise<Call> {
  refuseNewerService(call);
  return withNetworkNames(call);
}

function list(call: LeaderCall): ApiResponse {
  const { control, query, version } = call;
  const { view } = control;
  const filters = Filters.parse(query.get("filters"), filterKeys);
  // A deploy by Docker's CLI is recognized by its requests, and begins with this list.
  noteListing(call, filters.get("label"));
  const withStatus = query.flag("status") && !isBelow(version, "1.41");
  const stack = filters.labelValue("label", stackLabel);
  const candidates = stack === undefined ? [...view.table("service").all()] : servicesBy(view, "stack", stack);
  const services = candidates.filter((service) => matches(view, service, filters));
  return listResponse(services, (service) =>
    rowsFor(call, service).service(view, service, withStatus ? countTasks(view, service) : undefined),
  );
}

function rowsFor({ control, rights, shared }: LeaderCall, service: Service): RowJsonCache {
  return seesService(rights, control.view, service) ? shared.rows : shared.redactedRows;
}

async function create(call: LeaderCall): Promise<ApiResponse> {
  const { control, request, version } = call;
  const spec = withProjectDefaults(control.view, withoutCleared(specOfRequest(request, version)));
  const data = await validateServiceData(call, spec);
  const found = acceptFindings(data.findings);
  const options = { ...deployOf(call, spec), data, isStopped: asksForStop(call, spec) };
  const id = await control.services.create(request.id, spec, {
    ...options,
    renewsVolumes: call.query.flag("renewVolumes"),
    replaces: call.query.get("replaces") || undefined,
  });
  const service = control.view.table("service").get(id);
  const scheduled = scheduleNotice(service);
  const Warnings = collectWarnings(
    control.view,
    spec,
    {},
    ...found,
    scheduled,
    lostDefaultsWarning(request, spec),
    ...(service ? routeWarnings(control.view, service, undefined) : []),
    ...(service ? previewHostWarnings(control.view, service) : []),
    ...(service ? realNetworkWarnings(control.view, specOf(control.view, service)) : []),
    ...firewallWarnings(control.view, spec),
    ...(service ? overlapWarnings(control.view, service, undefined) : []),
    lostProtectionWarning([control.view], spec, undefined),
  );
  return jsonText(JSON.stringify({ ID: id, Warnings }), 201);
}

/** For `compose create`. Only the services of a stack can be started later. */
function asksForStop({ query }: LeaderCall, spec: ServiceSpec): boolean {
  if (query.flag("stopped") && stackOf(spec) === undefined) throw invalid("stopped: the service is not in a stack");
  return query.flag("stopped");
}

function collectWarnings(
  view: View,
  spec: ServiceSpec,
  history: SpecHistory,
  ...more: readonly (string | undefined)[]
): readonly string[] | null {
  const hasHome = (id: string): boolean => !!view.table("volume").get(id)?.home;
  const warnings = [
    attemptsWarning(spec),
    ...specWarnings(withKeptVolumes(view, spec), { ...history, hasHome, specs: () => allSpecsOf(view) }),
    ...more,
  ].filter((warning) => warning !== undefined);
  return warnings.length === 0 ? null : [...new Set(warnings)];
}

/** Describes the schedule. It is sent as a warning, because Docker's CLI prints no other text of a response. */
function scheduleNotice(service: Service | undefined): string | undefined {
  return service && isScheduled(service) ? scheduleText(service) : undefined;
}

/** Warns of too many restart attempts. Stack files use numbers like 9999 for "always", and Docker accepts them. */
function attemptsWarning({ task }: ServiceSpec): string | undefined {
  const attempts = task?.restart?.maxAttempts ?? 0;
  if (attempts <= attemptsMax) return undefined;
  return `RestartPolicy.MaxAttempts: ${attempts} means no limit, because at most ${attemptsMax} restarts are counted`;
}

function inspect(call: LeaderCall): ApiResponse {
  const { control, id, query } = call;
  const withDefaults = query.flag("insertDefaults");
  const service = findService(control.view, id);
  const rows = rowsFor(call, service);
  noteInspection(call, specOf(control.view, service));
  // A site, which is a service with HTTP routes, has Skep's own update defaults. Docker's CLI gets blank settings to
  // start its update from, and sees an automatic rollback as a pause, because it exits with 0 after a rollback.
  if (!withDefaults && isDockerCli(call.request) && specOf(control.view, service).sites)
    return objectResponse(
      rows.serviceWithDefaults(control.view, withRollbackAsPause(control.view, service), withBlankSettings),
    );
  return objectResponse(
    withDefaults ? rows.serviceWithDefaults(control.view, service) : rows.service(control.view, service),
  );
}

async function update(call: LeaderCall): Promise<ApiResponse> {
  const { control, id, query, request, version, shared, rights } = call;
  const requested = specOfRequest(request, version);
  const service = findService(control.view, id);
  // The spec as clients see it: with the labels of the access rules that protect its routes now.
  const stored = heldSpecOf(control.view, service);
  refuseTopLevelChange(readBody(request, "ServiceSpec"), requested, stored);
  const whole = withProjectDefaults(control.view, preserveServiceFields(requested, stored, version), stored);
  // Removes the blank settings that `inspect` has added.
  const spec = isDockerCli(request) ? withoutBlankSettings(whole, stored) : whole;
  const options = {
    ...updateOptions(query, shared.modules.clock.now()),
    isRestart: query.flag("restart"),
    stop: decodeStopOptions(query),
    bindsAuthToRegistry: isDeployer(rights),
    ...deployOf(call, spec),
    isStopped: asksForStop(call, spec),
    // A request with a stack's lock is part of a deploy. Its replica count is the file's, unless a user has scaled it.
    hasFileReplicas: call.query.get("lock") !== "" && !call.query.flag("manualScale"),
  };
  // The user's deploy has just failed before it changed this service, so there is nothing to roll back.
  const stays =
    options.rollback && staysOnRollback(control.view, service, userOf(request.caller), shared.modules.clock.now());
  const previous = stays ? stored : previousSpecOf(control.view, service);
  const wanted = options.rollback ? previous : spec;
  const data = await validateServiceData(call, wanted ?? stored, stored, options.rollback);
  const kept = options.rollback ? keptSecretWarnings(control.view, previous, stored) : [];
  const found = [...acceptFindings(data.findings), ...kept];
  await control.services.update(request.id, id, query.version("service"), spec, { ...options, data });
  // The update has only noted the attempt, so that a second rollback does return to the previous spec.
  if (stays) throw stayError(service);
  const now = control.view.table("service").get(service.id);
  const updated = options.rollback ? undefined : now;
  const ignored = updated && ignoredReplicasWarning(spec, specOf(control.view, updated));
  // `docker stack deploy` hides the warnings of a create, so its updates repeat those that still hold.
  const repeats = options.source === "file";
  // A staged service is prepared, but starts no tasks yet.
  const staged = isStaged(service) ? stagedWarning(service.name) : undefined;
  const Warnings = collectWarnings(
    control.view,
    options.rollback && now ? specOf(control.view, now) : spec,
    { before: stored, mayOverlap: data.mayOverlap },
    ...found,
    ...(updated ? unnamedLosses(control.view, stored, specOf(control.view, updated)).map(findingText) : []),
    ignored ?? scheduleNotice(updated),
    updated && unpairedWarning(stored, specOf(control.view, updated)),
    staged,
    lockedStackWarning(control.view, stackOf(stored), query.get("lock")),
    lostDefaultsWarning(request, spec, stored),
    ...(now ? routeWarnings(control.view, now, stored) : []),
    ...(now ? [...previewHostWarnings(control.view, now), ...zoneScalingWarnings(control.view, now, stored)] : []),
    ...(now ? realNetworkWarnings(control.view, specOf(control.view, now), repeats ? undefined : stored) : []),
    ...(now ? firewallWarnings(control.view, specOf(control.view, now), repeats ? undefined : stored) : []),
    ...(now ? overlapWarnings(control.view, now, repeats ? undefined : stored) : []),
    now && lostProtectionWarning([control.view], heldSpecOf(control.view, now), stored),
  );
  return jsonText(JSON.stringify({ Warnings }));
}

async function remove(call: LeaderCall): Promise<ApiResponse> {
  const { control, id, query, request } = call;
  await control.services.remove(request.id, id, query.flag("releaseVolumes"), decodeStopOptions(query), (spec) =>
    isPrune(call, spec),
  );
  return done();
}

/** The credentials come in a header of their own, and are stored with the spec. */
export function specOfRequest(
  request: LeaderCall["request"],
  version: string,
  body = readBody(request, "ServiceSpec"),
): ServiceSpec {
  const spec = byNetworkName(withoutIgnoredFields(decodeService(body), version), request);
  if (!isBelow(version, "1.52")) refuseSwapWithoutLimit(spec);
  const registryAuth = decodeRegistryAuth(request.headers["x-registry-auth"]);
  if (registryAuth === "" || spec.task?.container === undefined) return spec;
  return { ...spec, task: { ...spec.task, container: { ...spec.task.container, registryAuth } } };
}

function refuseSwapWithoutLimit({ task }: ServiceSpec): void {
  if (task?.resources?.swapBytes === undefined || task.resources.limits?.memoryBytes) return;
  throw invalid("memory swap provided, but no memory-limit was set");
}

function updateOptions(query: Query, nowMs: number): UpdateOptions {
  const rollback = query.get("rollback");
  if (!["", "none", "previous"].includes(rollback)) {
    throw new SwarmError("Unknown", `unrecognized rollback option ${rollback}`);
  }
  const registryAuthFrom = query.get("registryAuthFrom") || "spec";
  if (registryAuthFrom !== "spec" && registryAuthFrom !== "previous-spec") {
    throw new SwarmError("Unknown", "unsupported registryAuthFrom value");
  }
  return { rollback: rollback === "previous", registryAuthFrom, nowMs };
}

const modeNames = {
  replicated: "replicated",
  global: "global",
  replicatedJob: "replicated-job",
  globalJob: "global-job",
} as const;

function matches(view: View, service: Service, filters: Filters): boolean {
  if (filters === Filters.empty) return true;
  const spec = specOf(view, service);
  const mode = modeNames[spec.mode?.$case ?? "replicated"];
  return (
    filters.some("id", (value) => service.id.startsWith(value)) &&
    filters.some("name", (value) => service.name.startsWith(value)) &&
    filters.some("mode", (value) => value === mode) &&
    filters.some("runtime", (value) => value === "container") &&
    filters.labels("label", spec.annotations?.labels)
  );
}
