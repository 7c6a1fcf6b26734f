// Tells the leader what takes the space of this node's disks. The leader measures the named volumes itself, and whatever
// cannot be measured here is left out, so it shows as unexplained.
//
// A *user* of a disk is one thing that takes its space, such as the logs of `shop_web`, the images or the build cache.

import { type Clock, childController } from "../base/index.ts";
import type { ContainerSummary, Engine } from "../engine/index.ts";
import { type DiskContent, DiskUser, type DiskUsersAnswer, type DiskUsersRequest } from "../gen/skep/v1/dispatcher.ts";
import { type DiskUserKind, diskUsersMs } from "../model/index.ts";
import { hasTaskName, taskFromLabels } from "./container/names.ts";
import type { HostDisks } from "./disks.ts";
import { anonymousVolumeName, type HostFiles } from "./volumes/copies.ts";

/** Of each disk, by bytes and by files. */
const listedMax = 5;

interface Modules {
  readonly engine: Engine;
  readonly clock: Clock;
  readonly disks?: HostDisks | undefined;
  readonly files?: HostFiles | undefined;
}

/** A user, with a directory on its disk. */
type Placed = DiskUser & { readonly place: string };
type Owner = Pick<ContainerSummary, "name" | "labels">;

/** Never rejects. */
export async function listDiskUsers(
  request: DiskUsersRequest,
  modules: Modules,
  signal: AbortSignal,
): Promise<DiskUsersAnswer> {
  const limit = childController(signal);
  const timer = modules.clock.after(diskUsersMs, () => limit.abort());
  const { disks } = modules;
  const found = disks && (await contentsOf(request, { ...modules, disks }, limit.signal).catch(() => []));
  timer.cancel();
  limit.abort();
  return { number: request.number, disks: found ?? [] };
}

async function contentsOf(
  request: DiskUsersRequest,
  modules: Modules & { readonly disks: HostDisks },
  signal: AbortSignal,
): Promise<readonly DiskContent[]> {
  const { disks, engine, files } = modules;
  const info = disks.seesEngine ? await engine.info(signal).catch(() => undefined) : undefined;
  const { dataRoot = "", imageStoreSocket } = info ?? {};
  const containerdRoot = imageStoreSocket && (await disks.containerdDirectory?.(imageStoreSocket));
  const imageRoot = containerdRoot || dataRoot;
  // Measures one directory by walking its files.
  const walk: Walk = async (kind, place, names) => {
    const {
      bytes = 0,
      diskBytes = bytes,
      files: count = 0,
      isPartial = false,
    } = (await files?.measure(place, signal)) ?? {};
    return { ...DiskUser.fromPartial({ kind, ...names, bytes: diskBytes, files: count, isPartial }), place };
  };
  const [own, others] = await Promise.all([
    walk("skep", disks.dataDir, { name: disks.dataDir }),
    dataRoot
      ? engineUsers(engine, { dataRoot, imageRoot, hasContainerdStore: imageStoreSocket !== undefined, walk }, signal)
      : [],
  ]);
  const users = [own, ...others];
  const devices = await disks.devicesOf?.([
    dataRoot,
    ...request.disks,
    ...request.paths,
    ...users.map(({ place }) => place),
  ]);
  const contents: DiskContent[] = [];
  for (const path of request.disks) {
    const facts = await disks.measure(path);
    if (facts === undefined) continue;
    const isHere = (each: string): boolean => devices?.get(each) === devices?.get(path);
    contents.push({
      path,
      usedBytes: Math.max(0, facts.totalBytes - facts.freeBytes - (facts.reservedBytes ?? 0)),
      usedInodes: Math.max(0, facts.totalInodes - facts.freeInodes),
      ...largestOf(users.filter(({ place }) => isHere(place))),
      // The indexes of the requested paths that are on this disk.
      paths: request.paths.flatMap((each, at) => (isHere(each) ? at : [])),
      hasVolumes: isHere(dataRoot),
    });
  }
  return contents;
}

type Walk = (
  kind: DiskUserKind,
  place: string,
  names: Partial<Pick<DiskUser, "name" | "container">>,
) => Promise<Placed>;

interface EngineFiles {
  readonly dataRoot: string;
  readonly imageRoot: string;
  readonly hasContainerdStore: boolean;
  readonly walk: Walk;
}

async function engineUsers(
  engine: Engine,
  { dataRoot, imageRoot, hasContainerdStore, walk }: EngineFiles,
  signal: AbortSignal,
): Promise<readonly Placed[]> {
  const sized = (kind: DiskUserKind, bytes = 0, names = {}): Placed => ({
    ...DiskUser.fromPartial({ kind, bytes: Math.max(0, bytes), ...names }),
    place: imageRoot,
  });
  const [containers, volumes] = await Promise.all([
    engine.list({}, signal).catch(() => []),
    engine.describeVolumes(signal).catch(() => []),
  ]);
  const anonymous = volumes.filter(({ name, options }) => anonymousVolumeName.test(name) && !options["device"]);
  const [layers, { images = 0, imagesMin = 0, buildCache = 0 } = {}, ...walked] = await Promise.all([
    engine.layerSizes?.(signal).catch(() => undefined),
    engine.imageSizes?.(signal).catch(() => undefined),
    ...containers.map((each) => walk("logs", `${dataRoot}/containers/${each.id}`, namesOf(each))),
    ...anonymous.map(({ mountpoint, containers: [user] }) => walk("anonymous", mountpoint, user ? namesOf(user) : {})),
  ]);
  // With the containerd store, the engine's figure for images may include the containers' layers and the build cache.
  // So those are subtracted, but never below `imagesMin`, the least that the images take.
  const others = layers?.values().reduce((sum, bytes) => sum + bytes, buildCache) ?? images;
  return [
    ...containers.map((each) => sized("layers", layers?.get(each.id), namesOf(each))),
    sized("images", hasContainerdStore ? Math.max(imagesMin, images - others) : images),
    sized("build cache", buildCache),
    ...walked,
  ];
}

function namesOf(owner: Owner): Pick<DiskUser, "name" | "container"> {
  const serviceName = hasTaskName(owner) ? taskFromLabels(owner.labels).serviceName : undefined;
  return { name: serviceName || owner.name, container: owner.name };
}

/** Adds up the containers of each service. */
function largestOf(all: readonly DiskUser[]): Pick<DiskContent, "users" | "restBytes" | "restFiles"> {
  const sum = (some: readonly DiskUser[], key: "bytes" | "files") => some.reduce((total, each) => total + each[key], 0);
  const by = (key: "bytes" | "files") => (a: DiskUser, b: DiskUser) => b[key] - a[key];
  const summed = [...Map.groupBy(all.toSorted(by("bytes")), ({ kind, name }) => `${kind} ${name}`).values()].map(
    (parts) =>
      DiskUser.fromPartial({
        ...parts[0],
        bytes: sum(parts, "bytes"),
        files: sum(parts, "files"),
        isPartial: parts.some(({ isPartial }) => isPartial),
      }),
  );
  const listed = new Set((["bytes", "files"] as const).flatMap((key) => summed.toSorted(by(key)).slice(0, listedMax)));
  const rest = summed.filter((each) => !listed.has(each));
  return { users: [...listed], restBytes: sum(rest, "bytes"), restFiles: sum(rest, "files") };
}
