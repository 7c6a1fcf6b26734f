// Stores and removes the rows of images, and checks the images that specs name.

import {
  isStoredImage,
  listSome,
  rpcError,
  SwarmError,
  storedImageId,
  truncate,
  type WallTime,
  wallTime,
} from "../../base/index.ts";
import { Image } from "../../gen/skep/v1/images.ts";
import type { Node } from "../../gen/skep/v1/objects.ts";
import { type ServiceSpec } from "../../gen/skep/v1/specs.ts";
import { holdsSentFiles, isDesiredManager, mountedBuildOf, type NewImage, nodeName } from "../../model/index.ts";
import {
  findImage,
  imageIdOf,
  imageIdsOf,
  imagesOfProjects,
  neededImageIds,
  revisionsByImage,
  type Transaction,
  type View,
} from "../../store/index.ts";
import { checkSentFiles } from "./projects/project-files.ts";
import type { PartModules } from "./requests/write.ts";

/** @limit Images: images that the managers store */
const imagesMax = 10_000;
/** @limit Images: tags per stored image; the oldest is removed first */
const tagsMax = 20;
const prunedPerWrite = 1_000;

export class Images {
  readonly #modules: PartModules;

  constructor(modules: PartModules) {
    this.#modules = modules;
  }

  /** Stores the image unless it exists, and moves the tag to it. */
  async put(requestId: string, image: NewImage, tag: string): Promise<void> {
    const now = wallTime(this.#modules.clock.now());
    await this.#modules.writes.once(requestId, (tx) => {
      requireRoomForImage(tx, image.id);
      putImage(tx, image, tag, now);
      return image.id;
    });
  }

  /** Removes the images that match, unless a revision or a project needs them. Resolves with their ids. */
  async prune(requestId: string, matches: (image: Image) => boolean): Promise<readonly string[]> {
    const removed: string[] = [];
    for (;;) {
      const ids = await this.#modules.writes.step((tx) => pruneBatch(tx, matches), requestId);
      removed.push(...ids);
      if (ids.length < prunedPerWrite) return removed;
    }
  }
}

function pruneBatch(tx: Transaction, matches: (image: Image) => boolean): readonly string[] {
  const used = revisionsByImage(tx);
  const recorded = imagesOfProjects(tx, { withChosen: false });
  const unused = [...tx.table("image").all()].filter(
    (image) => matches(image) && !used.has(image.id) && !recorded.has(image.id),
  );
  const ids = unused.slice(0, prunedPerWrite).map(({ id }) => id);
  for (const id of ids) tx.delete("image", id);
  return ids;
}

export function requireRoomForImage(view: View, id = ""): void {
  if (view.table("image").size < imagesMax || view.table("image").get(id)) return;
  const text = `the managers already store the maximum of ${imagesMax} images: remove the unused ones with 'skep image prune'`;
  throw new SwarmError("FailedPrecondition", text);
}

function putImage(tx: Transaction, image: NewImage, tag: string, now: WallTime): void {
  const repository = image.id.split("@", 1)[0] ?? "";
  const siblings = [...tx.table("image").by("repository", repository)];
  const foreign = siblings.find(({ stack }) => stack !== image.stack);
  if (foreign) {
    const owner = foreign.stack === "" ? "no stack" : `the stack ${foreign.stack}`;
    throw new SwarmError(
      "AlreadyExists",
      `the name ${repository} is in use by images of ${owner}: choose another name`,
    );
  }
  for (const each of siblings.filter(({ id, tags }) => id !== image.id && tags.includes(tag)))
    tx.put("image", { ...each, tags: each.tags.filter((other) => other !== tag) });
  const known = tx.table("image").get(image.id);
  const row = known ?? { ...Image.fromPartial({}), ...image };
  const tags = [...row.tags.filter((other) => other !== tag), tag].slice(-tagsMax);
  // An image that is in use stays so. For any other, the time for which it has been unused starts again.
  tx.put("image", { ...row, tags, faults: {}, unusedSince: known && !known.unusedSince ? undefined : now });
}

/** Adds the digest to the name of a stored image. Refuses an image that no node could pull. */
export function withStoredImage(view: View, spec: ServiceSpec, current?: ServiceSpec): ServiceSpec {
  const { task } = spec;
  if (task?.container === undefined) return spec;
  checkSentFiles(view, spec, current);
  checkMountedBuilds(view, spec, current);
  const { image: name } = task.container;
  if (!isStoredImage(name)) return spec;
  const image = findImage(view, name);
  if (image === undefined) {
    const remedy = "deploy its stack from the project directory, or run 'skep image push'";
    throw rpcError("NotFound", `the managers do not store the image ${truncate(name, 300)}: ${remedy}`);
  }
  if (image.id !== imageIdOf(current)) requirePullable(image);
  const pinned = storedImageId(name) ? name : `${name}@${image.id.split("@")[1]}`;
  return { ...spec, task: { ...task, container: { ...task.container, image: pinned } } };
}

/** Checks the stored images that the spec mounts. Uploaded project files are stored as images too, but do not count. */
function checkMountedBuilds(view: View, spec: ServiceSpec, current: ServiceSpec | undefined): void {
  for (const id of spec.task?.container?.mounts.flatMap((mount) => mountedBuildOf(mount) ?? []) ?? []) {
    const image = view.table("image").get(id);
    if (image === undefined || holdsSentFiles(image))
      throw rpcError(
        "NotFound",
        `the managers do not store the image ${truncate(id, 300)}: deploy its stack from the project directory`,
      );
    if (!imageIdsOf(current).includes(id)) requirePullable(image);
  }
}

/** Refuses a spec whose image is lost. A rollback to a lost image would stop tasks that cannot be replaced. */
export function checkRollbackImage(view: View, spec: ServiceSpec, current: ServiceSpec): void {
  checkSentFiles(view, spec, current);
  checkMountedBuilds(view, spec, current);
  const id = imageIdOf(spec);
  const image = id === undefined || id === imageIdOf(current) ? undefined : view.table("image").get(id);
  if (image) requirePullable(image);
}

/** `holders`: the managers that have all the image's layers. */
function requirePullable({ id, isReady, holders }: Image): void {
  if (isReady && holders.length > 0) return;
  const fault = isReady
    ? "is no longer stored on any manager"
    : "has not been replicated to a majority of the managers";
  throw rpcError("FailedPrecondition", `the image ${id} ${fault}: build or push it again`);
}

/** The refusal of a demotion. Present if the images of revisions would leave the swarm with this manager. */
export function onlyHolderError(view: View, node: Node): SwarmError | undefined {
  const stays = (id: string): boolean => id !== node.id && isDesiredManager(view.table("node").get(id));
  const lost = [...neededImageIds(view)].filter((id) => {
    const holders = view.table("image").get(id)?.holders ?? [];
    return holders.includes(node.id) && !holders.some(stays);
  });
  if (lost.length === 0) return undefined;
  const names = [...new Set(lost.map((id) => id.split("@", 1)[0] ?? ""))];
  return rpcError(
    "FailedPrecondition",
    `${nodeName(node)} is the only manager that stores the images of ${listSome(names, 3)}: wait until 'skep image ls' shows a second copy`,
  );
}
