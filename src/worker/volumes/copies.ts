// Tells the leader which volumes and bind directories this node has.

import { type Clock, childController, messageOf, millis } from "../../base/index.ts";
import type { Engine, EngineVolume } from "../../engine/index.ts";
import {
  CopiesAnswer,
  type CopiesRequest,
  type CopyUsage,
  type CopyUser,
  type PoolStatus,
  VolumeCopy,
} from "../../gen/skep/v1/copies.ts";
import {
  boundDirectoryOf,
  isBindDirectory,
  isLocalVolume,
  isWithin,
  parseCopyName,
  pathsOverlap,
} from "../../model/index.ts";
import { taskLabel } from "../container/names.ts";
import type { HostMount } from "./file-systems.ts";
import type { VolumeMarks } from "./marks.ts";
import type { Pools } from "./pools/pools.ts";
import { stagingTreePath, type VolumeFiles } from "./transfer/files.ts";

/**
 * For all copies of one request together.
 * @limit Volumes: timeout for measuring one node's volumes; a larger volume shows a lower bound
 */
const measureMs = 10_000;
/**
 * About 5,000 volumes. A larger answer would delay the session's heartbeats.
 * @limit Volumes: size of one node's volume list, about 5,000 volumes
 */
const copiesAnswerBytesMax = 1024 * 1024;
/** The engine's name for an anonymous volume. */
export const anonymousVolumeName = /^[0-9a-f]{64}$/;

/** The file system of the engine's host. */
export interface HostFiles {
  /** The daemon's own. */
  readonly dataDirectory?: string | undefined;
  /** Undefined: the path does not exist. `isBrief` leaves out a directory's `laid`, which needs a walk of its files. */
  look(path: string, isBrief?: boolean): Promise<DirectoryFacts | undefined>;
  /** Whether a synced directory holds only unmodified project files, apart from these directories inside it. */
  isUnchangedApart?(path: string, apart: readonly string[]): Promise<boolean>;
  /** A quicker `look`, for the path without links alone. */
  resolve?(path: string): Promise<Pick<DirectoryFacts, "realPath"> | undefined>;
  /** `look` or `resolve` for many paths at once. It may leave out any of them. */
  lookAll?(
    paths: readonly string[],
    resolvedOnly: ReadonlySet<string>,
    isBrief?: boolean,
  ): Promise<ReadonlyMap<string, Partial<DirectoryFacts> | undefined>>;
  /** Resolves with a partial result when the signal is aborted. Undefined: the path is not visible. */
  measure(path: string, signal: AbortSignal): Promise<CopyUsage | undefined>;
  /** Undefined: the path does not exist. Absent: the daemon cannot see the host's mounts. */
  submounts?(path: string): Promise<readonly HostMount[] | undefined>;
  /** The files and symlinks below a directory, without `.git`. */
  list?(path: string): Promise<string[]>;
  /** Resolves with the options to mount an overlay. Undefined: an overlay cannot stand in for `lower`. */
  prepareOverlay?(layers: OverlayLayers, signal: AbortSignal): Promise<string | undefined>;
}

export type OverlayLayers = Readonly<Record<"lower" | "upper" | "work", string>>;

export type DirectoryFacts = Pick<
  VolumeCopy,
  "isShared" | "isEmpty" | "hasOnlyPlaceholders" | "isFile" | "realPath" | "mark" | "laid"
>;

interface Modules {
  readonly engine: Engine;
  readonly clock: Clock;
  /** Absent: the engine has no real containers, so the host has no files. */
  readonly files?: HostFiles | undefined;
  /** Absent: the engine's volumes end with the daemon. */
  readonly marks?: VolumeMarks | undefined;
  readonly poolMover?:
    | {
        readonly pools: Pick<Pools, "obstacle" | "obstacleOf" | "contentOf">;
        statuses(names: readonly string[], listsPoints: boolean, signal: AbortSignal): Promise<Map<string, PoolStatus>>;
      }
    | undefined;
  readonly volumeFiles?: Pick<VolumeFiles, "check" | "freeBytes"> | undefined;
  readonly anonymous?: { searchWrites(names: readonly string[]): Promise<readonly string[]> } | undefined;
}

/** Never rejects: a failure is part of the answer. */
export async function listCopies(request: CopiesRequest, modules: Modules, signal: AbortSignal): Promise<CopiesAnswer> {
  const { number, measure } = request;
  const { marks } = modules;
  try {
    const found = await withPools(request, modules, signal, async () => [
      ...(await findVolumes(request, modules, signal)),
      ...(await findBindDirectories(request, modules, signal)),
    ]);
    // A *mark* tells a volume from a later one of the same name. When a user removes a volume through Skep, its mark is
    // noted first. So reading the notes after the list explains every volume that is missing for that reason.
    const removedMarks: string[] = [];
    for (const mark of request.marks) if (await marks?.isRemoved(mark)) removedMarks.push(mark);
    // The stamp grows with the leader's queries, so a lower one reveals a disk that was cloned or rolled back.
    const diskStamp = request.names.length > 0 ? await marks?.diskStamp?.read() : undefined;
    // A task may be waiting for this response, so it does not wait for the disk.
    if (request.isHome) void marks?.diskStamp?.advance();
    const stamped = found.map((copy) => ({ ...copy, diskStamp }));
    const copies = measure ? await withUsage(stamped, modules, signal) : stamped;
    const room = request.asksRoom ? await roomFor(modules, signal) : { copyObstacle: "" };
    const poolObstacle = request.asksPool ? await modules.poolMover?.pools.obstacle() : undefined;
    const answer = { number, copies, error: "", removedMarks, keepsData: marks !== undefined, ...room, poolObstacle };
    if (CopiesAnswer.encode(answer).finish().length <= copiesAnswerBytesMax) return answer;
    const error = `its ${found.length} volumes do not fit in one response: request them by name`;
    return CopiesAnswer.fromPartial({ number, error });
  } catch (error) {
    return CopiesAnswer.fromPartial({ number, error: messageOf(error) });
  }
}

/**
 * Adds each copy's status in its *pool*, a Btrfs file system that keeps snapshots. Asking for the statuses repairs the
 * symlinks into pools, so it comes before `find`. Data whose pool has a fault does not count as missing.
 */
async function withPools(
  { names, asksPool = false }: CopiesRequest,
  { poolMover }: Modules,
  signal: AbortSignal,
  find: () => Promise<VolumeCopy[]>,
): Promise<VolumeCopy[]> {
  const statuses = await poolMover?.statuses(names, asksPool, signal);
  const found = await find();
  if (!statuses || (statuses.size === 0 && !asksPool)) return found;
  for (const [name, { fault, keptUntilMs }] of statuses)
    if (fault && !keptUntilMs && !found.some((copy) => copy.name === name))
      found.push(VolumeCopy.fromPartial({ name }));
  return Promise.all(
    found.map(async (copy) => {
      const status = statuses.get(copy.name);
      // With `keptUntilMs`, the data has left the pool, which keeps its restore points until then.
      const pooled = status?.keptUntilMs ? { ...copy, formerPool: status } : { ...copy, pool: status };
      if (!isBindDirectory(copy.name)) return pooled;
      const poolObstacle = asksPool && !copy.isFile ? await poolMover?.pools.obstacleOf(copy.name) : undefined;
      return { ...pooled, poolObstacle };
    }),
  );
}

async function roomFor(
  { engine, volumeFiles }: Modules,
  signal: AbortSignal,
): Promise<Pick<CopiesAnswer, "freeBytes" | "copyObstacle" | "idMapping">> {
  if (volumeFiles === undefined) return { copyObstacle: "its engine is remote, so it cannot access volumes" };
  const copyObstacle = await volumeFiles.check(undefined).then(() => "", messageOf);
  const { dataRoot = "" } = await engine.info(signal);
  // With userns-remap, the data root ends in the mapped ids, as in /var/lib/docker/100000.100000.
  const idMapping = /\/(\d+\.\d+)$/.exec(dataRoot)?.[1] ?? "";
  return { copyObstacle, idMapping, freeBytes: await volumeFiles.freeBytes(dataRoot) };
}

async function findVolumes(
  { names, isHome, searchesWrites }: CopiesRequest,
  { engine, files, marks, anonymous }: Modules,
  signal: AbortSignal,
): Promise<VolumeCopy[]> {
  // A host whose engine has not started may not have mounted its disks either, so it still gives no answer.
  if (names.length > 0 && names.every(isBindDirectory)) return engine.ping(signal).then(() => []);
  const written = searchesWrites ? await anonymous?.searchWrites(names) : undefined;
  const wanted = new Set(names);
  const volumes =
    wanted.size > 0
      ? await engine.describeVolumes(signal, [...wanted])
      : (await engine.describeVolumes(signal)).filter(({ name }) => !anonymousVolumeName.test(name));
  const found: VolumeCopy[] = [];
  for (const volume of volumes) {
    // A volume with the option `o=bind` is only a name for a directory, which may be on a network file system.
    const directory = wanted.size > 0 ? boundDirectoryOf(volume.options) : undefined;
    const facts = directory === undefined ? undefined : await files?.look(directory).catch(() => undefined);
    const mark = isHome ? await marks?.ensure(volume) : undefined;
    const containers = volume.containers.map(toCopyUser);
    const isWritten = written?.includes(volume.name);
    found.push({
      ...volume,
      containers,
      isWritten,
      usage: undefined,
      mark,
      isShared: facts?.isShared ?? false,
      isEmpty: false,
    });
  }
  return found;
}

export function toCopyUser({ name, state, labels }: EngineVolume["containers"][number]): CopyUser {
  return {
    name,
    isRunning: ["running", "paused", "restarting"].includes(state),
    hasEnded: taskLabel in labels && (state === "exited" || state === "dead"),
  };
}

async function findBindDirectories(
  { names, listsFiles, asksRoom, isBrief, resolvedOnly }: CopiesRequest,
  { files, engine }: Modules,
  signal: AbortSignal,
): Promise<VolumeCopy[]> {
  const asksMore = asksRoom && names.some(isBindDirectory);
  const mounts = asksMore ? await files?.submounts?.("/") : undefined;
  const roots = asksMore
    ? [files?.dataDirectory, (await engine.info(signal)).dataRoot].flatMap((each) => each || [])
    : [];
  // These are the daemon's and the engine's own directories. A path that overlaps one is reported as `hasNodeState`.
  const nodeState = await Promise.all(roots.map(async (root) => (await files?.resolve?.(root))?.realPath ?? root));
  const resolved = new Set(resolvedOnly);
  const found: VolumeCopy[] = [];
  const paths = [...new Set(names.filter(isBindDirectory))];
  const seen = await files?.lookAll?.(paths, resolved, isBrief);
  const look = (path: string) => (resolved.has(path) ? resolveLinks(path, files) : files?.look(path, isBrief));
  for (const name of paths) {
    const facts: Partial<DirectoryFacts> | undefined = seen?.has(name) ? seen.get(name) : await look(name);
    if (facts === undefined) continue;
    const listed = listsFiles && !facts.isFile ? await files?.list?.(name) : undefined;
    // `laid` describes the project files that a deploy has synced into the directory.
    const inside = asksRoom && facts.laid ? paths.filter((each) => each !== name && isWithin(each, name)) : [];
    const isUnchangedApart = inside.length > 0 ? await files?.isUnchangedApart?.(name, inside) : undefined;
    const laid = facts.laid && { ...facts.laid, isUnchangedApart };
    const submount = mounts?.find(({ point }) => isWithin(point, facts.realPath ?? name))?.point;
    found.push(
      VolumeCopy.fromPartial({
        name,
        mountpoint: name,
        ...facts,
        laid,
        submount,
        hasNodeState: nodeState.some((root) => pathsOverlap(root, facts.realPath ?? name)) || undefined,
        listing: listed && { names: listed },
      }),
    );
  }
  return found;
}

/** Undefined: the path does not exist. */
export async function resolveLinks(path: string, files: HostFiles | undefined) {
  const facts = await (files?.resolve ? files.resolve(path) : files?.look(path, true));
  return facts && { realPath: facts.realPath };
}

async function withUsage(copies: VolumeCopy[], modules: Modules, signal: AbortSignal): Promise<VolumeCopy[]> {
  const { files, clock } = modules;
  const limit = childController(signal);
  const timer = clock.after(measureMs, () => limit.abort());
  const measured = new Map<string, Promise<number | undefined>>();
  const withPoints = async (status: PoolStatus | undefined): Promise<PoolStatus | undefined> => {
    const measure = (name: string) => pointsBytesOf(name, modules, limit.signal);
    return status && { ...status, pointsBytes: await measured.getOrInsertComputed(status.name, measure) };
  };
  try {
    return await Promise.all(
      copies.map(async (copy) => {
        const path = (await isMountHidden(copy, files)) ? undefined : hostPathOf(copy);
        const usage = path === undefined ? undefined : await files?.measure(path, limit.signal);
        const idleMs = usage?.lastWrite && Math.max(0, Math.floor(clock.now() - millis(usage.lastWrite)));
        const pools = { pool: await withPoints(copy.pool), formerPool: await withPoints(copy.formerPool) };
        return { ...copy, ...pools, usage: usage && { ...usage, idleMs } };
      }),
    );
  } finally {
    timer.cancel();
    limit.abort();
  }
}

/** Btrfs counts a snapshot's own blocks only with quotas, which slow it down. So this subtracts the present files. */
async function pointsBytesOf(pool: string, { files, poolMover }: Modules, signal: AbortSignal) {
  const content = poolMover?.pools.contentOf(pool);
  const live = content && (await files?.measure(content.live, signal));
  return content && live && !live.isPartial ? Math.max(0, content.bytes - (live.diskBytes ?? live.bytes)) : undefined;
}

/** An engine with a mount namespace of its own mounts a volume's device where this daemon sees an empty directory. */
async function isMountHidden(copy: VolumeCopy, files: HostFiles | undefined): Promise<boolean> {
  if (copy.options["device"] === undefined || hostPathOf(copy) !== copy.mountpoint) return false;
  return (await files?.submounts?.(copy.mountpoint.replace(/\/[^/]*$/, "")))?.length === 0;
}

/** Undefined: the files are not on this host, or are visible only while a container mounts them. */
function hostPathOf({ name, driver, options, mountpoint, containers }: VolumeCopy): string | undefined {
  if (isBindDirectory(name)) return name;
  if (!isLocalVolume(driver, options)) return undefined;
  if (options["device"] === undefined)
    return parseCopyName(name)?.kind === "staging" ? stagingTreePath(mountpoint) : mountpoint;
  return boundDirectoryOf(options) ?? (containers.some(({ isRunning }) => isRunning) ? mountpoint : undefined);
}
