// Finds the record of a project, and what it keeps: releases, stored images, virtual IPs and project files.

import { storedImageId } from "../base/index.ts";
import type { Payload, Task } from "../gen/skep/v1/objects.ts";
import { type ChosenBuild, type DeployedFiles, Project } from "../gen/skep/v1/projects.ts";
import type { ServiceSpec } from "../gen/skep/v1/specs.ts";
import { namesVolume, payloadName, projectConfigName, projectLabel, replicaNameOf, stackOf } from "../model/index.ts";
import { taskSpecOf } from "./joins.ts";
import { nameKey } from "./schema.ts";
import type { View } from "./view.ts";

/** A project that has no row has an empty record. */
export function projectOf(view: View, name: string): Project {
  return view.table("project").get(name) ?? Project.fromPartial({ id: name });
}

/** The swarm config that represents the project's record. While it exists, the project outlives its services. */
export function projectConfigOf(view: View, name: string): Payload | undefined {
  return [...view.table("config").by("name", nameKey(projectConfigName(name)))]
    .sort((a, b) => b.number - a.number)
    .find((row) => projectOfConfig(row) === name);
}

/** The name of the project for which the config stands. */
export function projectOfConfig(row: Payload): string | undefined {
  const stack = stackOf(row.spec);
  const hasName = stack !== undefined && payloadName(row) === projectConfigName(stack);
  return hasName && !row.removedAt && row.spec?.annotations?.labels[projectLabel] !== undefined ? stack : undefined;
}

/** The hostname that the task's replica had when its service was removed. */
export function keptHostnameOf(view: View, task: Task): string | undefined {
  const spec = taskSpecOf(view, task);
  const { hostnames = [] } = view.table("project").get(stackOf(spec) ?? "") ?? {};
  const name = replicaNameOf({ task, spec });
  return hostnames.find(({ replica }) => replica === name)?.hostname;
}

export function isExternalVolume({ externalVolumes }: Project, name: string): boolean {
  return externalVolumes.some((source) => namesVolume(source, name));
}

/**
 * The ids of the stored images that the next `up` of some project needs. `withChosen`: also the newest build of each
 * repository that `build` has chosen, which no service may have run yet.
 */
export function imagesOfProjects(view: View, { withChosen }: { readonly withChosen: boolean }): ReadonlySet<string> {
  const ids = [...view.table("project").all()].flatMap(({ builds, removedServices, files }) => {
    // An ID is `REPOSITORY@DIGEST`, so the map keeps the last build of each repository.
    const chosen = new Map(builds.flatMap(storedIdOf).map((id) => [id.split("@", 1)[0], id]));
    return [
      ...(withChosen ? chosen.values() : []),
      ...removedServices.flatMap(storedIdOf),
      // Each version of a synced directory is stored as an image. A pending one belongs to a deploy that has not
      // converged.
      ...files.flatMap(({ version, isPending }) => (isPending ? [] : version)),
    ];
  });
  return new Set(ids);
}

function storedIdOf({ build }: Pick<ChosenBuild, "build">): readonly string[] {
  const id = storedImageId(build?.image ?? "");
  return id === undefined ? [] : [id];
}

/** The id of the image with the files, by the path of each synced directory. */
export function syncedFilesOf(spec: ServiceSpec | undefined): ReadonlyMap<string, string> {
  return new Map(spec?.task?.container?.mounts.flatMap(({ source, files }) => (files ? [[source, files]] : [])));
}

/**
 * The version of each synced directory that a task with this spec *claims*, that is, asks its node to have. It is the
 * spec's own while its deploy is in progress or has failed, and otherwise that of the last good deploy or rollback. A
 * path that the record does not list is left out.
 */
export function claimedFilesOf(view: View, spec: ServiceSpec): readonly DeployedFiles[] {
  const deployed = view.table("project").get(stackOf(spec) ?? "")?.files ?? [];
  if (deployed.length === 0 || spec.task?.isOneOff) return [];
  return [...syncedFilesOf(spec)].flatMap(([path, version]) => {
    const known = deployed.filter((each) => each.path === path);
    // For a version that the record does not have. `order` rises with each deploy, so 1 ranks it before all others.
    const older = { path, version, order: 1, isPending: false };
    return known.length === 0 ? [] : (known.findLast((each) => !each.isPending || each.version === version) ?? older);
  });
}
