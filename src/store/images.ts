// Finds stored images, and the services that name them.

import { append, isStoredImage, parseImage, storedImageDomain, storedImageId } from "../base/index.ts";
import type { Image } from "../gen/skep/v1/images.ts";
import type { Revision } from "../gen/skep/v1/objects.ts";
import type { ServiceSpec } from "../gen/skep/v1/specs.ts";
import { holdsOneFile, mountedBuildOf, sentFilesOf } from "../model/index.ts";
import { imagesOfProjects } from "./projects.ts";
import type { View } from "./view.ts";

/** By its digest, or else by its tag. */
export function findImage(view: View, reference: string): Image | undefined {
  const parts = isStoredImage(reference) ? parseImage(reference) : undefined;
  if (parts === undefined) return undefined;
  const repository = `${storedImageDomain}/${parts.path}`;
  if (parts.digest !== undefined) return view.table("image").get(`${repository}@${parts.digest}`);
  const tag = parts.tag ?? "latest";
  return [...view.table("image").by("repository", repository)].find(({ tags }) => tags.includes(tag));
}

/** The id of the stored image that a spec runs. */
export function imageIdOf(spec: ServiceSpec | undefined): string | undefined {
  return storedImageId(spec?.task?.container?.image ?? "");
}

/**
 * The ids of all stored images that a spec needs: the image that it runs, those that it mounts, and its project files.
 */
export function imageIdsOf(spec: ServiceSpec | undefined): readonly string[] {
  if (spec === undefined) return [];
  return imageIdsBySpec.getOrInsertComputed(spec, () => {
    const mounts = spec.task?.container?.mounts ?? [];
    const ids = [imageIdOf(spec), ...mounts.map((mount) => sentFilesOf(mount) ?? mountedBuildOf(mount))];
    return [...new Set(ids.filter((id) => id !== undefined))];
  });
}

/** Each download looks at all specs of its node. */
const imageIdsBySpec = new WeakMap<ServiceSpec, readonly string[]>();

/** By the image's id. A revision stays while a task, the history or a rollback needs it. */
export function revisionsByImage(view: View): ReadonlyMap<string, readonly Revision[]> {
  const users = new Map<string, Revision[]>();
  if (view.table("image").size === 0) return users;
  for (const revision of view.table("revision").all())
    for (const id of imageIdsOf(revision.spec)) append(users, id, revision);
  return users;
}

/** The stored images that the managers keep and back up. */
export function neededImageIds(view: View): ReadonlySet<string> {
  if (view.table("image").size === 0) return new Set();
  return new Set([...revisionsByImage(view).keys(), ...imagesOfProjects(view, { withChosen: true })]);
}

/** Whether the spec syncs a single project file to this path. */
export function syncsOneFile(view: View, spec: ServiceSpec, path: string): boolean {
  const id = spec.task?.container?.mounts.find(({ source, files }) => files && source === path)?.files;
  const image = id === undefined ? undefined : view.table("image").get(id);
  return image !== undefined && holdsOneFile(image);
}
