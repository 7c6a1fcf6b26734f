// The files of a project that a deploy has sent. The managers store each path as an image with one layer, a tar archive.
// A read-only mount names that image as its source.

import { isStoredImage, storedImageId } from "../base/index.js";
import type { Image } from "../gen/skep/v1/images.js";
import { type Mount, MountType } from "../gen/skep/v1/specs.js";

/** @limit Stacks: size of the files that a deploy sends for one mount */
export const sentBytesMax = 100 * 1024 * 1024;
/** @limit Stacks: files, folders and links that a deploy sends for one mount */
export const sentEntriesMax = 10_000;

/** The archive's first entry, which is the mounted folder or file. */
export const sentRootName = "files";
/** Tells sent files from an image that an engine can run. */
export const sentPlatform = { architecture: "files", os: "none" } as const;

export function holdsSentFiles({ platforms }: Pick<Image, "platforms">): boolean {
  return platforms.length === 1 && platforms[0]?.architecture === sentPlatform.architecture;
}

/** Whether the node mounts its own read-only copy of sent files. Its engine never sees the image. */
export function mountsSentFiles({ type, source }: Pick<Mount, "type" | "source">): boolean {
  return type === MountType.IMAGE && isStoredImage(source);
}

/** The id of the image with the files that the mount gets. */
export function sentFilesOf(mount: Mount): string | undefined {
  return mountsSentFiles(mount) ? storedImageId(mount.source) : undefined;
}
