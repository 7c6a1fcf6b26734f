// Keeps Docker's CLI from overriding the zero-downtime update defaults of a service with a site.
//
// If a spec has no update settings, one `--update-…` flag makes that CLI send all of Docker's defaults. If the spec has
// settings, it changes only the flag's field. So that CLI is shown settings without effect, and they are removed again
// if they come back untouched.

import { millis } from "../base/index.ts";
import { type Service, UpdateState } from "../gen/skep/v1/objects.ts";
import { type ServiceSpec, UpdateConfig, UpdateFailureAction, UpdateOrder } from "../gen/skep/v1/specs.ts";
import { revisionId, type View } from "../manager/control/index.ts";
import { effectiveUpdateConfig, httpRoutes, stackOf } from "../model/index.ts";
import type { ApiRequest } from "./http.ts";

/** They have the same effect as no settings. */
const blank = UpdateConfig.fromPartial({ parallelism: 1, isOrderUnset: true, isFailureActionUnset: true });

export function isDockerCli({ headers }: ApiRequest): boolean {
  return headers["user-agent"]?.startsWith("Docker-Client/") ?? false;
}

/** Gives a site the settings that Docker's CLI should start from. */
export function withBlankSettings(spec: ServiceSpec): ServiceSpec {
  return { ...spec, update: spec.update ?? blank, rollback: spec.rollback ?? blank };
}

/** Removes those settings if they come back untouched, so that they make no revision. */
export function withoutBlankSettings(asked: ServiceSpec, stored: ServiceSpec): ServiceSpec {
  const own = (key: "update" | "rollback") =>
    stored[key] === undefined && isBlank(asked[key]) ? undefined : asked[key];
  return { ...asked, update: own("update"), rollback: own("rollback") };
}

function isBlank(config: UpdateConfig | undefined): boolean {
  if (!config?.isOrderUnset || !config.isFailureActionUnset) return false;
  const hasNoTimes = !millis(config.delay) && !config.monitor;
  return hasNoTimes && config.parallelism === 1 && config.maxFailureRatio === 0;
}

/** Warns if a new site has Docker's defaults. Nothing tells them from a user's choice. A Compose file gets none. */
export function lostDefaultsWarning(request: ApiRequest, spec: ServiceSpec, stored?: ServiceSpec): string | undefined {
  const { update } = spec;
  const isNewSite = httpRoutes.textIn(spec) && !stored?.sites;
  const isFromDockerFlags = isDockerCli(request) && !stackOf(spec);
  if (!update || !isNewSite || !isFromDockerFlags) return undefined;
  const flags = [
    ...(update.order === UpdateOrder.STOP_FIRST ? ["--update-order start-first"] : []),
    ...(update.failureAction === UpdateFailureAction.PAUSE ? ["--update-failure-action rollback"] : []),
  ];
  if (flags.length === 0) return undefined;
  return `A bad update can take this site down: with any --update-… flag, Docker's CLI also overrides Skep's safe update settings with its own defaults. Unless you chose them, run 'docker service update ${flags.join(" ")} ${spec.annotations?.name}'.`;
}

/**
 * Shows a rollback that only Skep's default has caused as a pause, which Docker's default would have caused. Docker's
 * CLI watches this state after an update, and exits with 0 after a rollback.
 */
export function withRollbackAsPause(view: View, service: Service): Service {
  const { updateStatus: status, rolledBack, previousRevision = service.revision } = service;
  const isRollback = status?.state === UpdateState.ROLLBACK_STARTED || status?.state === UpdateState.ROLLBACK_COMPLETED;
  if (!isRollback || !rolledBack?.isAutomatic) return service;
  const failed = view.table("revision").get(revisionId(service.id, previousRevision))?.spec;
  if (!failed || !effectiveUpdateConfig(failed, false).isDefaultAction) return service;
  const message = "the update failed, and Skep is rolling the site back to its last working version";
  return { ...service, updateStatus: { ...status, state: UpdateState.PAUSED, message } };
}
