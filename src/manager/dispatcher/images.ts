// The images of the nodes: which of them a node must keep, and whether a node has an image.

import type { FindImage, ImageQuestion, NeededImages } from "../../gen/skep/v1/dispatcher.ts";
import { type Node, NodeState, type Task, TaskState } from "../../gen/skep/v1/objects.ts";
import { MountType, NodeAvailability } from "../../gen/skep/v1/specs.ts";
import {
  askedImageKeysMax,
  createdAtMs,
  type ImagePresence,
  imageKey,
  imageMatcher,
  type NodeCaller,
  type NodeTag,
  parseConstraints,
  satisfiesAll,
  stackOf,
  type UsedImage,
} from "../../model/index.ts";
import { revisionId, specOf, type View } from "../../store/index.ts";

/** Which of a node's images (`keys`) it must keep. Any service may come to any node, so all services count. Pure. */
export function neededImages(view: View, { number, keys }: ImageQuestion): NeededImages {
  // A question that is too long gets the safe answer: keep them all.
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

/** Also finds an image that a user has loaded or built. */
export async function findOnNodes(view: View, calls: NodeCaller, image: string): Promise<ImagePresence> {
  const answers = await askNodes(view, calls, { image, isTagged: false }, () => true);
  if (answers.includes(true)) return "present";
  return answers.includes(undefined) ? "unknown" : "absent";
}

/** `present`: the tag names the digest on each node of the service. `image` has both. A stopped service counts too. */
export async function findTaggedOnNodes(
  view: View,
  calls: NodeCaller,
  image: string,
  serviceId: string,
): Promise<ImagePresence> {
  const tasks = [...view.table("task").by("service", serviceId)];
  const current = tasks.filter(({ desiredState }) => desiredState <= TaskState.RUNNING);
  const ids = new Set((current.length > 0 ? current : tasks).map(({ nodeId }) => nodeId));
  const answers = await askNodes(view, calls, { image, isTagged: true }, ({ id }) => ids.has(id));
  if (answers.length === 0 || answers.includes(false)) return "absent";
  return answers.includes(undefined) ? "unknown" : "present";
}

/**
 * Asks the nodes of the service's containers which image the tag names there. If the tag has moved to another image on
 * one, as after a pull or a build, the other nodes that the next task may get are asked too.
 */
export async function findTagOnNodes(
  view: View,
  calls: NodeCaller,
  stack: string,
  { Service: serviceName, Image: image }: UsedImage,
): Promise<readonly NodeTag[]> {
  const [service] = view.table("service").by("name", serviceName);
  const spec = service && specOf(view, service);
  const belongsToStack = spec ? stackOf(spec) === stack : serviceName.startsWith(`${stack}_`);
  if (!belongsToStack) return [];
  // A container from before a forced update says nothing about the image that the service has now.
  const isCurrent = ({ serviceId, revision }: Task): boolean =>
    view.table("revision").get(revisionId(serviceId, revision))?.spec?.task?.forceUpdate === spec?.task?.forceUpdate;
  const tasks = newestContainersOf([...view.table("task").by("service", service?.id ?? "-")]).filter(isCurrent);
  // A pinned image has a digest, as in `web:1@sha256:…`.
  const isPinned = image.includes("@");
  const isCreatedFromTag = !isPinned && spec?.task?.container?.image === image;
  const ask = async (node: Node): Promise<NodeTag> => {
    const own = tasks.filter(({ nodeId }) => isCreatedFromTag && nodeId === node.id);
    const containerIds = own.map(({ status }) => status?.container?.containerId ?? "");
    const value = { image, isTagged: false, serviceName, containerIds };
    const answer = await calls.call(node, { $case: "findImage", value }, { withinMs });
    const tag = "kind" in answer ? undefined : answer.tag;
    const Hostname = node.description?.hostname ?? node.id;
    return {
      Hostname,
      ...(tag && { ImageID: tag.imageId }),
      Digests: tag?.digests ?? [],
      Moved: tag?.hasMoved ?? false,
    };
  };
  const nodes = answeringNodes(view);
  // A service without containers has no nodes of its own to ask. If its image is pinned, all nodes are asked.
  const asksAll = isPinned && tasks.length === 0;
  const first = nodes.filter(({ id }) => asksAll || tasks.some(({ nodeId }) => nodeId === id));
  const tags = await Promise.all(first.map(ask));
  if (!tags.some(({ Moved }) => Moved)) return tags;
  const constraints = parseConstraints(spec?.task?.placement?.constraints ?? []);
  const mayGetTask = (node: Node): boolean =>
    node.spec?.availability === NodeAvailability.ACTIVE && satisfiesAll(node, constraints);
  const others = nodes.filter((node) => !first.includes(node) && mayGetTask(node));
  return [...tags, ...(await Promise.all(others.map(ask)))];
}

/** The last task of each slot that got a container. */
function newestContainersOf(tasks: readonly Task[]): readonly Task[] {
  const created = tasks.filter(({ status }) => status?.container?.containerId);
  const oldestFirst = created.sort((a, b) => createdAtMs(a) - createdAtMs(b));
  return [...new Map(oldestFirst.map((task) => [task.slot || task.nodeId, task])).values()];
}

/** A node that is down, or has no engine, starts no task and is not asked. */
function answeringNodes(view: View): readonly Node[] {
  return [...view.table("node").all()].filter(
    (node) => node.description?.engine && node.status?.state !== NodeState.DOWN,
  );
}

function askNodes(
  view: View,
  calls: NodeCaller,
  question: Pick<FindImage, "image" | "isTagged">,
  isAsked: (node: Node) => boolean,
) {
  const value = { ...question, serviceName: "", containerIds: [] };
  return Promise.all(
    answeringNodes(view)
      .filter(isAsked)
      .map(async (node) => {
        const answer = await calls.call(node, { $case: "findImage", value }, { withinMs });
        return "kind" in answer ? undefined : answer.hasImage;
      }),
  );
}
