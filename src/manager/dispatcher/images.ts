// Answers which images a node must keep. Any service may come to any node, so all services count. Pure.

import type { ImageQuestion, NeededImages } from "../../gen/skep/v1/dispatcher.js";
import { MountType } from "../../gen/skep/v1/specs.js";
import { askedImageKeysMax, imageKey, imageMatcher } from "../../model/index.js";
import { revisionId, type View } from "../../store/index.js";

export function neededImages(view: View, { number, keys }: ImageQuestion): NeededImages {
  if (keys.length > askedImageKeysMax) return { number, keys };
  const images = new Set<string>();
  for (const service of view.table("service").all()) {
    for (const revision of [service.revision, service.previousRevision, service.lastGoodRevision]) {
      const row = revision === undefined ? undefined : view.table("revision").get(revisionId(service.id, revision));
      const task = row?.spec?.task;
      if (task?.container) images.add(task.container.image);
      for (const mount of task?.container?.mounts ?? []) if (mount.type === MountType.IMAGE) images.add(mount.source);
    }
  }
  return { number, keys: keys.filter(imageMatcher(new Set([...images].map(imageKey)))) };
}
