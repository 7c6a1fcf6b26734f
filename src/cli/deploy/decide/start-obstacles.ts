// Finds the services that a start cannot bring up, and says what the user can do about each. Pure.

import { modelOf, type Service } from "../../../docker/index.js";
import { pausedError, sidecarLabel } from "../../../model/index.js";
import { objectName } from "../read/members.js";
import type { StartRequest } from "../request.js";
import type { ProjectState } from "./facts.js";
import { isUnfinished } from "./job-releases.js";
import { closureOf, keyOf, type Outline } from "./keys.js";

export interface MissingService {
  readonly name: string;
  /** The name of the job that it waits for, directly or through other services, if that has not completed. */
  readonly job: string | undefined;
}

/**
 * The services of the file that the command would start if they existed. A user may deploy only a part of a project, so
 * a service counts only if it is named, waits for an unfinished job, or the last deploy has failed.
 */
export function missingServices(
  { services = new Map() }: Outline,
  { targets }: StartRequest,
  state: ProjectState,
): readonly MissingService[] {
  const memberOf = (key: string) =>
    state.members.find((each) => objectName(each) === services.get(key)?.name && !each.Placeholder);
  const hasFailed = state.history.Releases[0]?.Result === "failed";
  return [...services].flatMap(([key, { name, isActive }]) => {
    if (memberOf(key) || !(targets.length > 0 ? targets.includes(key) : isActive)) return [];
    const job = closureOf([key], (each) => services.get(each)?.dependencies)
      .flatMap((each) => memberOf(each) ?? [])
      .find((each) => isUnfinished(each, state));
    return job || hasFailed || targets.length > 0 ? { name, job: job && objectName(job) } : [];
  });
}

export function missingText({ name, job }: MissingService): string {
  const cause = job === undefined ? "" : `, because ${job} did not complete in its deploy`;
  return `${name} does not exist${cause}: 'skep compose up -d' creates it`;
}

export function pausedWarnings(chosen: readonly Service[], stack: string, { tasks }: ProjectState): readonly string[] {
  const isPaused = ({ ID }: Service) =>
    tasks.some(
      ({ ServiceID, DesiredState, Status }) =>
        ServiceID === ID && DesiredState === "running" && Status.Err === pausedError,
    );
  return chosen
    .filter((each) => !each.Stopped && isPaused(each))
    .map((each) => `${objectName(each)} is paused: 'skep compose -p ${stack} unpause ${keyOf(each.Spec)}' resumes it`);
}

/** The sidecars whose owner stays stopped, by name, each with the reason. Their tasks would wait until the timeout. */
export function sidecarsWithoutOwner(
  asked: readonly Service[],
  { members }: ProjectState,
): ReadonlyMap<string, string> {
  const ownerOf = (name: string) =>
    members.flatMap((each) => (objectName(each) === name ? (sidecarLabel.of(modelOf(each.Spec))?.owner ?? []) : []));
  const stopped = members.filter((each) => each.Stopped && !asked.includes(each)).map(objectName);
  if (stopped.length === 0) return new Map();
  return new Map(
    asked.map(objectName).flatMap((name) => {
      const owner = closureOf([name], ownerOf).find((each) => stopped.includes(each));
      return owner
        ? [[name, `${name} cannot start, because it is a sidecar of ${owner}: start that service first`]]
        : [];
    }),
  );
}
