// Finds out whether this host can have a pool, and whether a directory can move into one.

import { randomUUID } from "node:crypto";
import { existsSync } from "node:fs";
import { mkdir, readFile, realpath, rm } from "node:fs/promises";
import { join } from "node:path";
import { isUserHome, isWithin, pathsOverlap } from "../../../../model/index.ts";
import { mountsBelow } from "../../file-systems.ts";
import type { PoolMember } from "../pools.ts";
import { createImage, mountImage, removeImage } from "./image.ts";

/** The smallest file that mkfs.btrfs takes, with some margin. */
const trialBytes = 128 * 1024 * 1024;

/** Throws unless a pool works in this directory. Only a real mount shows that the kernel has Btrfs and loop devices. */
export async function tryPool(directory: string): Promise<void> {
  await mkdir(directory, { recursive: true });
  try {
    await removeImage(directory);
    await createImage(directory, randomUUID(), trialBytes);
    await mountImage(directory);
  } finally {
    await removeImage(directory);
    await rm(directory, { recursive: true });
  }
}

/** Why a directory cannot move into a pool below `poolsPath`, or "". */
export async function obstacleOf(
  directory: string,
  poolsPath: string,
  members: readonly PoolMember[],
): Promise<string> {
  const path = await realpath(directory).catch(() => undefined);
  if (path === undefined || members.some(({ id }) => id === directory)) return "";
  const root = await realpath(poolsPath).catch(() => poolsPath);
  if (pathsOverlap(path, root) || members.some((member) => isWithin(member.path, path)))
    return "it overlaps a pool, or another directory in a pool";
  if (isUserHome(path)) return "it is a user's home";
  const checkout = [".git", "compose.yaml", "compose.yml", "docker-compose.yaml", "docker-compose.yml"];
  const marker = checkout.find((name) => existsSync(join(path, name)));
  if (marker) return `it contains ${marker}, and the root of a project must not become a symlink`;
  const mounts = mountsBelow(await readFile("/proc/self/mountinfo", "utf8"), "/");
  const mount = mounts.find(({ point }) => isWithin(point, path));
  return mount ? `${mount.point} is a mount point` : "";
}
