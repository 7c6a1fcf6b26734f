// Gives the hosts of a cluster in memory what a real engine has: images with VOLUME, anonymous volumes, and their files.

import { keptPathLabel, wallTime } from "../../../src/base/index.ts";
import type { AnonymousMounts, Engine, EngineMount } from "../../../src/engine/index.ts";
import { cleanPath, isWithin } from "../../../src/model/index.ts";
import type { SimCluster } from "../../simulator/cluster/index.ts";

/** The VOLUME paths of each image, with the files that it has there. */
export type Images = Readonly<Record<string, Readonly<Record<string, readonly string[]>>>>;

/** The time of each file's last write, by its name. */
type Directory = Map<string, number>;

export interface PlantedBugs {
  readonly mergesNothing?: boolean;
  /** The files of an image look as if a task had written them. */
  readonly imageFilesLookNew?: boolean;
  /** An empty named volume looks as if it had a file. */
  readonly emptyVolumesLookFull?: boolean;
}

export async function addImageVolumes(cluster: SimCluster, images: Images, bugs: PlantedBugs = {}) {
  const disks = new Set<Map<string, Directory>>();
  const hosts = cluster.hosts.map((host) => addToHost(host, disks, images, bugs));
  await cluster.advance(5_000);
  /** The directory that each running container of the service has at this path. */
  const directoriesAt = (service: string, path: string): readonly Directory[] =>
    hosts.flatMap((host) => host.directoriesAt(service, path));
  return Object.assign(directoriesAt, {
    /** The file systems of the service's containers, oldest first on each host. */
    containersOf: (service: string, phase = "running") => hosts.flatMap((host) => host.containersOf(service, phase)),
  });
}

function addToHost(
  host: SimCluster["hosts"][number],
  disks: Set<Map<string, Directory>>,
  images: Images,
  bugs: PlantedBugs,
) {
  const { engine } = host;
  const directories = new Map<string, Directory>();
  disks.add(directories);
  const anonymous = new Map<string, AnonymousMounts>();
  const createdTimes = new Map<string, number>();
  const directoryOf = (name: string): Directory => directories.getOrInsertComputed(name, () => new Map());
  const directoryAt = (path: string): Directory => {
    const [, volume = path, inner] = /([^/]+)\/_data(?:\/(.+))?$/.exec(path) ?? [];
    return inner ? new Map([...directoryOf(volume)].filter(([file]) => isWithin(file, inner))) : directoryOf(volume);
  };
  const start = engine.start.bind(engine);
  const volumesOf = (image: string) => images[image.replace(/@.*/, "")] ?? {};
  const create = engine.create.bind(engine);
  const inspect = engine.inspect.bind(engine);
  const remove = engine.remove.bind(engine);
  const removeVolume = engine.removeVolume.bind(engine);
  let count = 0;

  Object.assign(engine, {
    imageVolumes: async (image) => Object.keys(volumesOf(image)),
    async create(name, config, signal) {
      const given = config.HostConfig.Mounts ?? [];
      const declared = Object.keys(volumesOf(config.Image)).filter(
        (path) => !given.some(({ Target }) => cleanPath(Target) === path),
      );
      const asked = [...given, ...declared.map((Target): EngineMount => ({ Type: "volume", Target }))];
      const newName = (): string => `${++count}${host.name.slice(-1)}`.padEnd(64, "f");
      const Mounts = asked.map((mount) =>
        mount.Type === "volume" && !mount.Source ? { ...mount, Source: newName() } : mount,
      );
      const id = await create(name, { ...config, HostConfig: { ...config.HostConfig, Mounts } }, signal);
      const createdMs = engine.clock.now();
      createdTimes.set(id, createdMs);
      const mounts = Mounts.flatMap((mount) => {
        const { Type, Source = "", VolumeOptions } = mount;
        const path = cleanPath(mount.Target);
        if (Type !== "volume") return [];
        if (directoryOf(Source).size === 0 && !VolumeOptions?.["NoCopy"])
          for (const file of volumesOf(config.Image)[path] ?? [])
            directoryOf(Source).set(file, bugs.imageFilesLookNew ? createdMs : 0);
        const isKept = Object.hasOwn(VolumeOptions?.["Labels"] ?? {}, keptPathLabel);
        const isDeclared = Object.hasOwn(volumesOf(config.Image), path);
        return !mount.ReadOnly && (isKept || !asked.includes(mount))
          ? { name: Source, path, directory: `/${Source}/_data`, isNested: false, isKept, isDeclared }
          : [];
      });
      if (mounts.length > 0) anonymous.set(id, { mounts, createdMs, startedMs: createdMs });
      return id;
    },
    // With TOUCH=/path in its environment, a container writes that file when it starts.
    async start(id, ...rest) {
      await start(id, ...rest);
      const { Env = [], HostConfig } = engine.containers.find((each) => each.id === id)?.config ?? {};
      for (const line of Env) if (line.startsWith("TOUCH=")) fileSystemOf(HostConfig?.Mounts).write(line.slice(6));
    },
    async inspect(idOrName, signal) {
      const container = await inspect(idOrName, signal);
      const mounts = anonymous.get(container?.id ?? "");
      return (
        container && {
          ...container,
          createdMs: createdTimes.get(container.id) ?? 0,
          ...(mounts && { anonymous: mounts }),
        }
      );
    },
    async remove(idOrName, signal) {
      const mounts = anonymous.get((await inspect(idOrName, signal))?.id ?? "")?.mounts ?? [];
      await remove(idOrName, signal);
      for (const { name, isKept } of mounts) if (!isKept) await engine.removeVolume(name, signal).catch(() => {});
    },
    async removeVolume(name, signal) {
      await removeVolume(name, signal);
      directories.delete(name);
    },
  } satisfies Partial<Engine>);

  const move = (from: Directory, to: Directory): void => {
    for (const [file, ms] of from) to.set(file, ms);
    from.clear();
  };
  host.volumeFiles = {
    ...host.volumeFiles,
    setAside: async (volume, aside) => move(directoryOf(volume.name), directoryOf(aside.name)),
    // The cluster has two hosts, so a move comes from the other host. A restore brings what the volume has.
    async install({ target: { name } }, { order }) {
      if (!order.isRestore) directories.set(name, new Map([...disks].find((disk) => disk !== directories)?.get(name)));
    },
    async merge(volume, target) {
      const from = directoryOf(volume.name);
      const to = directoryOf(target.name);
      if ([...from.keys()].some((file) => to.has(file))) return false;
      if (!bugs.mergesNothing) move(from, to);
      return true;
    },
  };
  host.files = {
    look: async (path) => ({ isEmpty: directoryAt(path).size === 0, isShared: false }),
    async measure(path) {
      if (bugs.emptyVolumesLookFull && path.includes("blog_site"))
        return { bytes: 1, files: 1, lastWrite: wallTime(0), lastChange: wallTime(0), isPartial: false };
      const { size } = directoryAt(path);
      const last = size > 0 ? wallTime(Math.max(...directoryAt(path).values())) : undefined;
      return { bytes: size, files: size, lastWrite: last, lastChange: last, isPartial: false };
    },
  };
  host.killDaemon();
  host.startDaemon();

  /** Resolves paths as the kernel does: the deepest mount wins. */
  function fileSystemOf(given: readonly EngineMount[] = []) {
    const mounts = given
      .map((mount) => ({ ...mount, Target: cleanPath(mount.Target) }))
      .sort((a, b) => b.Target.length - a.Target.length);
    const mountOf = (path: string) => mounts.find(({ Target }) => isWithin(path, Target));
    const contents = () =>
      mounts.flatMap((mount) =>
        [...directoryOf(mount.Source ?? "")]
          .map(([file, writtenMs]) => ({ path: `${mount.Target}/${file}`, volume: mount.Source ?? "", writtenMs }))
          .filter(({ path }) => mountOf(path) === mount),
      );
    return {
      contents,
      files: () =>
        contents()
          .map(({ path }) => path)
          .sort(),
      /** Returns the volume that took the file, or undefined if the path is in no writable volume. */
      write(path: string): string | undefined {
        const mount = mountOf(path);
        if (mount?.Type !== "volume" || mount.ReadOnly) return undefined;
        directoryOf(mount.Source ?? "").set(path.slice(mount.Target.length + 1), engine.clock.now());
        return mount.Source;
      },
    };
  }

  const mountsOf = (service: string, kind: string) =>
    engine.containers
      .filter(({ config, phase }) => phase.kind === kind && config.Labels["com.docker.swarm.service.name"] === service)
      .map(({ config }) => config.HostConfig.Mounts);
  return {
    containersOf: (service: string, phase: string) => mountsOf(service, phase).map(fileSystemOf),
    directoriesAt: (service: string, path: string): readonly Directory[] =>
      mountsOf(service, "running")
        .flatMap((mounts) => mounts?.find(({ Target }) => Target === path)?.Source ?? [])
        .map(directoryOf),
  };
}
