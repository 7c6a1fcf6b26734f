// Reads the facts about a pool's member from the disk, and carries out the steps that repairs.ts decides on.

import { existsSync } from "node:fs";
import {
  chmod,
  chown,
  lchown,
  lstat,
  mkdir,
  opendir,
  readlink,
  rename,
  rm,
  rmdir,
  stat,
  symlink,
} from "node:fs/promises";
import { dirname, join } from "node:path";
import { type Log, SwarmError } from "../../../../base/index.ts";
import { copyName, dataName, directoryPlaceholders, isBindDirectory, withParents } from "../../../../model/index.ts";
import { finishPromotion } from "../../promotion/host/renames.ts";
import { absent, flush } from "../../transfer/host/notes.ts";
import { run } from "../../transfer/host/programs.ts";
import { emptyDirectory } from "../../transfer/host/staging.ts";
import { keyOf } from "../pools.ts";
import { type MemberFacts, nextRepair, type Repair } from "../repairs.ts";
import type { Pool, StoredMember } from "./pool.ts";

const never = new AbortController().signal;

/**
 * The directories of a *member*: a volume or a directory whose path is a symlink into a pool. In the pool, `home` has
 * its files (`data`), a copy that moves in (`incoming`), and one that a restore fills (`next`). Beside its path, `side`
 * has the original directory (`former`), and a copy that moves out (`outgoing`). `incoming` and `outgoing` have the
 * name that a staging copy's files have.
 */
export function pathsOf(pool: Pool, { id, path, home: retired }: Pick<StoredMember, "id" | "path" | "home">) {
  const home = retired ? join(pool.mountPath, retired) : join(pool.live, keyOf(id));
  const side = `${path}.skep-pool`;
  const inPool = { data: join(home, "data"), incoming: join(home, "tree"), next: join(home, "next") };
  return { home, side, ...inPool, former: join(side, "former"), outgoing: join(side, "tree") };
}

/** Call it with the member's lock. Throws unless the member's path has its files afterwards, or is gone with its parent. */
export async function settle(pool: Pool, id: string, isInTransfer: boolean, log: Log): Promise<void> {
  for (;;) {
    const member = pool.members.find((each) => each.id === id);
    if (member === undefined) return;
    await pool.mount();
    await finishPromotion(pool.mountPath, pool.members);
    const step = nextRepair(await factsOf(pool, member, isInTransfer));
    const { data } = pathsOf(pool, member);
    if (step === "settled") return isBindDirectory(id) ? undefined : passOwnerOn(member.path, data);
    if (step === "lost")
      throw new SwarmError("FailedPrecondition", `the files of ${dataName(id)} are missing at ${data}`);
    if (step === "conflict") {
      const text = `${member.path} must be a symlink to its files in ${data}, but has other files: move those away`;
      throw new SwarmError("FailedPrecondition", text);
    }
    log.debug("pool step", { pool: pool.name, id, step });
    await carryOut(step, pool, member, log);
  }
}

/** The engine gives an empty volume the owner of the image's directory, but does not follow the link to do so. */
async function passOwnerOn(path: string, data: string): Promise<void> {
  const link = await lstat(path).catch(absent);
  if (!link?.isSymbolicLink() || (link.uid === 0 && link.gid === 0)) return;
  await chown(data, link.uid, link.gid);
  await lchown(path, 0, 0);
}

async function factsOf(pool: Pool, member: StoredMember, isInTransfer: boolean): Promise<MemberFacts> {
  const { side, data, next, former, outgoing } = pathsOf(pool, member);
  const has = async (path: string): Promise<boolean> => (await lstat(path).catch(absent)) !== undefined;
  return {
    phase: member.phase,
    place: await placeOf(member.path, data),
    hasData: await has(data),
    hasNext: await has(next),
    hasFormer: await has(former),
    hasOutgoing: await has(member.phase === "leaving" ? outgoing : side),
    isInTransfer,
    isAside: member.isAside ?? false,
  };
}

/**
 * What is at the member's path: its `link` into the pool, nothing (`absent`), not even its parent (`orphaned`), a
 * directory with at most placeholders such as .gitkeep (`blank`), or anything else (`files`).
 */
async function placeOf(path: string, data: string): Promise<MemberFacts["place"]> {
  const found = await lstat(path).catch(absent);
  if (found === undefined) return (await stat(dirname(path)).catch(absent)) ? "absent" : "orphaned";
  if (!found.isDirectory()) return found.isSymbolicLink() && (await readlink(path)) === data ? "link" : "files";
  // `git checkout` replaces the link with the directory that the repository has, whose placeholders the pool has too.
  for await (const entry of await opendir(path))
    if (!entry.isFile() || !directoryPlaceholders.has(entry.name) || !existsSync(join(data, entry.name)))
      return "files";
  return "blank";
}

async function carryOut(step: Repair, pool: Pool, member: StoredMember, log: Log): Promise<void> {
  const { path } = member;
  const { home, side, data, next, former, outgoing } = pathsOf(pool, member);
  switch (step) {
    case "markInside":
      return pool.put({ ...member, phase: "inside" });
    case "link":
      await symlink(data, path);
      return flush(dirname(path));
    case "clear":
      for (const name of directoryPlaceholders) await rm(join(path, name), { force: true });
      return rmdir(path);
    case "installNext":
      return move(next, data);
    case "installOutgoing":
      return move(outgoing, path);
    case "dropNext":
      return removeTree(next);
    case "dropOutgoing":
      return removeTree(side);
    case "dropFormer": {
      // The original directory is deleted only if nothing has written to it since its files were copied into the pool.
      const sinceMs = member.copiedAtMs ?? 0;
      if (!(await hasChangedSince(former, sinceMs))) {
        // Deleting changes ctimes, so an interrupted deletion must not look like the original directory.
        await move(former, outgoing);
        return removeTree(side);
      }
      const aside = copyName(path, "aside", String(sinceMs));
      await move(former, aside);
      // @log A process outside the tasks wrote to the directory while it moved into a pool. `aside` has those writes.
      log.warn("a directory was kept beside its pool", { path, aside });
      return removeTree(side);
    }
    case "forget":
      // The rename that made the other copy the member's must be on the disk first.
      await flush(dirname(path)).catch(absent);
      await removeTree(side);
      await removeTree(home);
      // The subvolume that a promotion has retired goes with its last member.
      if (member.home) await rmdir(dirname(home)).catch(() => undefined);
      await flush(pool.live);
      return pool.drop(member.id);
  }
}

export async function move(from: string, to: string): Promise<void> {
  await rename(from, to);
  for (const directory of new Set([dirname(to), dirname(from)])) await flush(directory);
}

async function removeTree(path: string): Promise<void> {
  await emptyDirectory(path, never);
  await rmdir(path).catch(absent);
}

/** Makes a member's directory in the pool. Only those may enter it who may reach the member's own path. */
export async function makeHome(home: string, path: string): Promise<void> {
  const parents = await Promise.all(withParents(dirname(path).replace(/^\/$/, "")).map((each) => stat(each)));
  // `closed` are the parents that others may not enter. The directory takes their owner and group, or root's if they
  // differ, and is open only to those whom all of them admit.
  const closed = parents.filter(({ mode }) => (mode & 0o001) === 0);
  const shared = (key: "uid" | "gid") =>
    closed.every((each) => each[key] === closed[0]?.[key]) ? closed[0]?.[key] : 0;
  const isGroupOpen = closed.every(({ mode, gid }) => gid === shared("gid") && mode & 0o010);
  await mkdir(home, { recursive: true, mode: 0o700 });
  await chown(home, shared("uid") ?? 0, shared("gid") ?? 0);
  await chmod(home, closed.length === 0 ? 0o711 : isGroupOpen ? 0o110 : 0o100);
}

/** A rename changes the ctime of the directory itself, but not its mtime. */
async function hasChangedSince(volume: string, ms: number): Promise<boolean> {
  let hasChanged = (await stat(volume)).mtimeMs > ms;
  const find = ["find", ".", "-mindepth", "1", "-newerct", `@${ms / 1_000}`, "-print", "-quit"] as const;
  await run(find, { directories: { volume }, signal: never }, () => {
    hasChanged = true;
  });
  return hasChanged;
}
