// The files of a project that a deploy has sent. The managers store each path as an image. That has one layer, a tar
// archive, or for a large path the layers that file-index.ts describes.
// A read-only mount names that image as its source. A bind mount names it in `files`, and stays a directory of its
// node.

import { isStoredImage, storedImageId } from "../base/index.ts";
import type { Image } from "../gen/skep/v1/images.ts";
import { type Mount, MountType, type Platform } from "../gen/skep/v1/specs.ts";

/** @limit Stacks: size of the files that a deploy sends for one mount */
export const sentBytesMax = 2 * 1024 ** 3;
/** @limit Stacks: files, directories and links that a deploy sends for one mount */
export const sentEntriesMax = 200_000;
/** The most that is sent as a single archive. More becomes an indexed image. */
export const archiveBytesMax = 100 * 1024 * 1024;
export const archiveEntriesMax = 10_000;

/** The archive's first entry, which is the mounted directory or file. */
export const sentRootName = "files";
const sentArchitecture = "files";
const indexedArchitecture = "indexed-files";

/**
 * Project files get a made-up platform, such as `folder/files`. It distinguishes them from a runnable image, and a
 * directory from a single file.
 */
export function sentPlatform(isDirectory: boolean, isIndexed = false): Platform {
  return { architecture: isIndexed ? indexedArchitecture : sentArchitecture, os: isDirectory ? "folder" : "file" };
}

export function holdsSentFiles({ platforms }: Pick<Image, "platforms">): boolean {
  return platforms.length === 1 && [sentArchitecture, indexedArchitecture].includes(platforms[0]?.architecture ?? "");
}

export function holdsIndexedFiles({ platforms }: Pick<Image, "platforms">): boolean {
  return platforms.length === 1 && platforms[0]?.architecture === indexedArchitecture;
}

export function holdsOneFile(image: Pick<Image, "platforms">): boolean {
  return holdsSentFiles(image) && image.platforms[0]?.os === sentPlatform(false).os;
}

/** Whether the node mounts its own read-only copy of project files. Its engine never sees the image. */
export function mountsSentFiles({ type, source }: Pick<Mount, "type" | "source">): boolean {
  return type === MountType.IMAGE && namesSentFiles(source);
}

/** A deploy names project files without a tag, and a build with one. */
export function namesSentFiles(source: string): boolean {
  return isStoredImage(source) && !/:[\w.-]+@/.test(source);
}

/** The id of the stored build that an image mount names. */
export function mountedBuildOf({ type, source }: Pick<Mount, "type" | "source">): string | undefined {
  return type === MountType.IMAGE && !namesSentFiles(source) ? storedImageId(source) : undefined;
}

/** The id of the image with the files that the mount gets. */
export function sentFilesOf(mount: Mount): string | undefined {
  if (!mountsSentFiles(mount)) return mount.files || undefined;
  if (!imageIds.has(mount)) imageIds.set(mount, storedImageId(mount.source));
  return imageIds.get(mount);
}

/** A cache, because each download looks up the image of every mount on its node. */
const imageIds = new WeakMap<Mount, string | undefined>();

/** Whether the path names a file that Finder, Explorer or WSL writes beside a user's own. */
export function isDesktopMetadata(path: string): boolean {
  return /(^|\/)(\.DS_Store|\._[^/]+|Thumbs\.db)$|:Zone\.Identifier$/.test(path);
}

/**
 * An ID that changes if the directory is deleted and created again. The birth time is preferred, because a file system
 * may reuse the inode.
 */
export function directoryMark({ birthtimeNs, ino }: { readonly birthtimeNs: bigint; readonly ino: bigint }): string {
  return (birthtimeNs || ino).toString(36);
}

/** Days that a node keeps a file that `--replace-changed` has replaced. */
export const replacedKeptDays = 7;

/** A mount's `replaceChanged`: the files that a deploy may overwrite although they were changed on the node. */
export interface Replaced {
  /** Relative to the mount's source, which is ".". */
  readonly names: readonly string[];
  /** Rises when a user gives the same names again, so that the spec changes. */
  readonly round: number;
}

/** The text has one name on each line. The round is stored as a line such as `../#2`, which can name no file. */
const roundLine = /^\.\.\/#(\d{1,9})$/;

export function parseReplaced(text = ""): Replaced {
  const lines = text.split("\n").filter(Boolean);
  const rounds = lines.map((line) => Number(roundLine.exec(line)?.[1] ?? 0));
  return { names: lines.filter((line) => !roundLine.test(line)), round: rounds.find(Boolean) ?? 0 };
}

export function formatReplaced({ names, round }: Replaced): string {
  return [...names, ...(round > 0 ? [`../#${round}`] : [])].join("\n");
}
