// Tells the leader whether the node's engine has an image, and what a tag names.

import { isNameOfStoredImage } from "../../base/index.ts";
import type { Engine } from "../../engine/index.ts";
import type { FindImage, ImageFound, TagState } from "../../gen/skep/v1/dispatcher.ts";
import { repositoryOf } from "./ledger.ts";
import type { ImageTags } from "./tags.ts";

interface FindModules {
  readonly engine: Engine;
  readonly imageTags?: Pick<ImageTags, "isOwn" | "seen"> | undefined;
}

/** A tag that only Skep has set does not count. Otherwise a deploy would take it for the user's image. */
export async function findImage(request: FindImage, modules: FindModules, signal: AbortSignal): Promise<ImageFound> {
  const { number, image, isTagged, serviceName } = request;
  const { engine, imageTags } = modules;
  // With a service, the question is what its tag names. With `isTagged`, it is whether a tag and a digest agree.
  if (serviceName) return { number, tag: await tagStateOf(request, modules, signal).catch(() => undefined) };
  const find = async () => {
    if (isTagged) return hasTaggedImage(engine, image, signal);
    if (await imageTags?.isOwn(image, signal)) return false;
    return engine.hasImage(image, signal);
  };
  return { number, hasImage: await find().catch(() => undefined) };
}

/** Finds the image that the tag names, and whether it has *moved*: it named another when the service got its image. */
async function tagStateOf(
  { image, serviceName, containerIds }: FindImage,
  { engine, imageTags }: FindModules,
  signal: AbortSignal,
): Promise<TagState> {
  const [tag = "", digest] = image.split("@");
  const { id = "", names = [] } = (await engine.imageStore?.describe?.(tag, signal)) ?? {};
  // What Skep has pulled or built for one project must not restart another, which has chosen its own image.
  const isSetBySkep = async () => names.some(isNameOfStoredImage) || (await imageTags?.isOwn(tag, signal));
  // That applies only to a service that is pinned to a digest. An ignored tag is reported like a missing one.
  const isIgnored = digest !== undefined && (await isSetBySkep());
  if (id === "" || isIgnored) return { imageId: "", digests: [], hasMoved: false };
  const hasMoved = async (): Promise<boolean> => {
    // The service's containers tell best. Without any, compare with the image that the tag named when it was last
    // noted.
    const retagged = await Promise.all(containerIds.map(async (each) => engine.isRetagged?.(tag, each, signal)));
    if (retagged.length > 0) return retagged.includes(true);
    const seen = await imageTags?.seen.idFor(serviceName, image);
    if (seen === undefined || seen === id) return false;
    // A tag that has moved to the service's own digest changes nothing.
    return !digest || (await engine.imageStore?.idOf(image, signal)) !== id;
  };
  const digests = names
    .filter((name) => repositoryOf(name) === repositoryOf(tag))
    .flatMap((name) => name.split("@")[1] || []);
  return { imageId: id, digests, hasMoved: await hasMoved() };
}

/** Whether the tag and the digest of `NAME:TAG@DIGEST` name the same image of the engine. */
async function hasTaggedImage(engine: Engine, image: string, signal: AbortSignal): Promise<boolean> {
  const [tag = ""] = image.split("@");
  const { imageStore } = engine;
  // Without a store, images have no content that could differ.
  if (imageStore === undefined) return (await engine.hasImage(tag, signal)) && engine.hasImage(image, signal);
  const [byTag, byDigest] = await Promise.all([imageStore.idOf(tag, signal), imageStore.idOf(image, signal)]);
  return byTag !== undefined && byTag === byDigest;
}
