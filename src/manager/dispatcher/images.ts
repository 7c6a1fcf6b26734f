// The images of the nodes: which of them a node must keep, and whether a node has an image.

import type { ImageQuestion, NeededImages } from "../../gen/skep/v1/dispatcher.js";
import { NodeState } from "../../gen/skep/v1/objects.js";
import { MountType } from "../../gen/skep/v1/specs.js";
import { askedImageKeysMax, type ImagePresence, imageKey, imageMatcher, type NodeCaller } from "../../model/index.js";
import { revisionId, type View } from "../../store/index.js";

/** Any service may come to any node, so all services count. Pure. */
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

/** Timeout for a node to report whether it has an image. */
const withinMs = 8_000;

/** Also finds an image that a user has loaded or built. A node that is down, or has no engine, starts no task and does not count. */
export async function findOnNodes(view: View, calls: NodeCaller, image: string): Promise<ImagePresence> {
  const nodes = [...view.table("node").all()].filter(
    ({ description, status }) => description?.engine && status?.state !== NodeState.DOWN,
  );
  const answers = await Promise.all(
    nodes.map(async (node) => {
      const answer = await calls.call(node, { $case: "findImage", value: { image } }, { withinMs });
      return "kind" in answer ? undefined : answer.hasImage;
    }),
  );
  return answers.includes(true) ? "present" : answers.includes(undefined) ? "unknown" : "absent";
}
