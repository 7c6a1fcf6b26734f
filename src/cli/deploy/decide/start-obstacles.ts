// Finds the services that a start cannot bring up, and says what the user can do about each. Pure.

import { modelOf, type Service } from "../../../docker/index.ts";
import { pausedError, sidecarLabel } from "../../../model/index.ts";
import { objectName } from "../read/members.ts";
import type { StartRequest } from "../request.ts";
import type { ProjectState } from "./facts.ts";
import { isUnfinished } from "./job-releases.ts";
import { closureOf, keyOf, type Outline } from "./keys.ts";

/**
 * Names the services that the command would start if they existed, by their names in the swarm. A user may deploy only a
 * part of a project, so a service counts only if it is named, waits for an unfinished job, or a failed deploy has left
 * it out.
 */
export function missingServices(
  { name: stack, services }: Outline,
  { command, targets }: StartRequest,
  state: ProjectState,
): ReadonlyMap<string, string> {
  const { Uncreated = [], Services } = state.history;
  const memberOf = (name: string) => state.members.find((each) => objectName(each) === name && !each.Placeholder);
  const namesOf = (keys: readonly string[]) => keys.flatMap((key) => services?.get(key)?.name ?? []);
  const declared = [...(services?.values() ?? [])].map((each) => ({ ...each, after: namesOf(each.dependencies) }));
  const dependenciesOf = (name: string) =>
    declared.find((each) => each.name === name)?.after ??
    [...Uncreated, ...Services].find(({ Name }) => Name === name)?.After;
  const leftOut = Uncreated.map(({ Name }) => Name);
  // Without the Compose file, `services` is undefined, and only the services that a failed deploy left out are known.
  const whole = services ? declared.flatMap(({ name, isActive }) => (isActive ? name : [])) : leftOut;
  const fix = command === "compose" ? `'skep compose -p ${stack} up -d' creates it` : "deploy again to create it";
  return new Map(
    (targets.length > 0 ? namesOf(targets) : whole).flatMap((name) => {
      if (memberOf(name)) return [];
      const job = closureOf([name], dependenciesOf)
        .flatMap((each) => memberOf(each) ?? [])
        .find((each) => isUnfinished(each, state));
      if (job === undefined && targets.length === 0 && !leftOut.includes(name)) return [];
      const cause = job ? `, because ${objectName(job)} did not complete in its deploy` : "";
      return [[name, `${name} does not exist${cause}: ${fix}`]];
    }),
  );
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
