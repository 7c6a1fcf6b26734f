// Sets the written anonymous volumes of a task's container aside before the engine deletes them with the container.
// The files are renamed into a named volume, whose labels are all the state. The copy expires after some days.

import {
  type Counter,
  keptPathLabel,
  type Metrics,
  messageOf,
  millis,
  SwarmError,
  sleep,
} from "../../../base/index.ts";
import type { AnonymousMount, AnonymousMounts, Container, EngineVolume } from "../../../engine/index.ts";
import type { CopyUsage } from "../../../gen/skep/v1/copies.ts";
import {
  anonymousKeptDays,
  copyName,
  isAnonymousCopy,
  anonymousCopyLabels as label,
  nameFromPath,
  parseCopyName,
  stackIn,
} from "../../../model/index.ts";
import { taskFromLabels } from "../../container/names.ts";
import type { EngineModules } from "../../engine-modules.ts";
import { Semaphore } from "../../tasks/semaphore.ts";
import { type HostFiles, toCopyUser } from "../copies.ts";
import { removeOnPurpose, type VolumeMarks } from "../marks.ts";
import type { VolumeFiles } from "../transfer/files.ts";
import { upperLayerOf } from "./layers.ts";
import { type AnonymousCopy, surplusCopies } from "./surplus.ts";

const keptMs = anonymousKeptDays * 24 * 3_600_000;
/** The first sweep also waits this long, so that a host that has just started can set its clock. */
const sweepMs = 10 * 60_000;
/** Timeout for measuring an anonymous volume before removal; a larger one is assumed to be modified. */
const measureMs = 20_000;
/** Enough to find a first file, unless the host is busy. */
const glanceMs = 500;
/** The times of files come from a coarse clock. */
const tickMs = 20;
/** A volume's name is the name of a directory, and a backup appends to it. */
const groupLengthMax = 120;
/** Writes of a `service run` to an anonymous volume that are set aside even if the disk is nearly full. */
const runBytesMax = 1024 * 1024 * 1024;
/** Larger writes may be scratch files, for which the next runs need the space again. */
const spareRuns = 4;

export interface AnonymousKeeperModules extends EngineModules {
  readonly metrics: Metrics;
  readonly files: HostFiles;
  readonly volumeFiles: Pick<VolumeFiles, "setAside" | "setAsideWithLinks" | "removeLinks" | "merge" | "room">;
  readonly marks?: VolumeMarks | undefined;
}

/** Has a task search those of the volumes that are its own, and report a first write. Resolves with its written volumes. */
type WriteSearch = (names: readonly string[]) => Promise<readonly string[]>;

export class AnonymousKeeper {
  readonly #searches = new Set<WriteSearch>();
  readonly #modules: AnonymousKeeperModules;
  readonly #copies: Counter;
  readonly #turns = new Semaphore(() => 1);
  /** When each copy expires, by the monotonic clock. So a wall clock that jumps deletes nothing early. */
  readonly #expiries = new Map<string, number>();

  constructor(modules: AnonymousKeeperModules) {
    this.#modules = modules;
    // @metric {event} `set_aside`, or removed because it `expired` or was `surplus`.
    this.#copies = modules.metrics.counter("skep_anonymous_copies_total", "Copies of anonymous volumes.", ["event"]);
  }

  async run(signal: AbortSignal): Promise<void> {
    for (;;) {
      await sleep(this.#modules.clock, sweepMs, signal);
      await this.#turns.run(0, () => this.#sweep(signal), signal);
    }
  }

  /**
   * Call it before a container's removal at the latest. If it rejects, as on a full disk, the container must stay for
   * another try. A container that `stays` keeps hard links to its files, so that `docker cp` still finds them.
   */
  async setAside(
    containerId: string,
    signal: AbortSignal,
    { isRun = false, stays = false, isAwaited = false } = {},
  ): Promise<void> {
    const container = await this.#modules.engine.inspect(containerId, signal);
    const anonymous = container?.anonymous;
    if (container === undefined || anonymous === undefined || container.state.kind === "created") return;
    // A volume that Skep retains for the next task (`isKept`) has a name, and outlives the container anyway.
    for (const mount of anonymous.mounts.filter(({ isKept }) => !isKept)) {
      const [mounted] = await this.#modules.engine.describeVolumes(signal, mount.name);
      // If the task has mounted an overlay, its writes are in the volume of the upper layer.
      const upper = mounted && upperLayerOf(mounted, taskFromLabels(container.labels).taskId);
      const [volume] = upper ? await this.#modules.engine.describeVolumes(signal, upper) : [mounted];
      const usage = volume && isPlainAndUnshared(volume) ? await this.#measure(volume.mountpoint, signal) : undefined;
      // `isPartial`: the measurement timed out, so the volume is assumed to have been written.
      if (volume === undefined || usage === undefined || !(usage.isPartial || wasWritten(usage, anonymous))) continue;
      if (isRun && !(await this.#canSpare(volume, usage))) continue;
      await this.#turns.run(
        0,
        () => this.#keep({ container, anonymous, mount, volume, usage, isRun, isAwaited }, stays, signal),
        signal,
      );
    }
  }

  /** Whether a task has written to the volume, as far as a search of `withinMs` can tell. */
  async isWritten(
    mount: AnonymousMount,
    times: AnonymousMounts,
    signal: AbortSignal,
    withinMs = measureMs,
  ): Promise<boolean> {
    if (mount.isKept) return this.hasFiles(mount.directory, signal, withinMs);
    const usage = await this.#measure(mount.directory, signal, withinMs);
    return usage !== undefined && wasWritten(usage, times);
  }

  addSearch(search: WriteSearch): Disposable {
    this.#searches.add(search);
    return { [Symbol.dispose]: () => this.#searches.delete(search) };
  }

  readonly searchWrites: WriteSearch = async (names) =>
    (await Promise.all([...this.#searches].map((search) => search(names).catch(() => [])))).flat();

  /** Empty directories and a `.gitkeep` do not count. True if searches of up to `withinMs` cannot tell. */
  async hasFiles(directory: string, signal: AbortSignal, withinMs = measureMs): Promise<boolean> {
    const facts = await this.#modules.files.look(directory);
    if (facts === undefined || facts.isEmpty || facts.hasOnlyPlaceholders) return false;
    // One file is enough, so the searches start short. One that ends early without a file shows nothing.
    for (let ms = glanceMs; ms <= withinMs; ms *= 2) {
      const { files = 0, isPartial } = (await this.#measure(directory, signal, ms)) ?? {};
      if (files > 0 || !isPartial) return files > 0;
    }
    return true;
  }

  /** The volume that has the files of this volume: itself, or its set-aside copy. Undefined: the node has no files. */
  async holderOf(name: string, signal: AbortSignal): Promise<EngineVolume | undefined> {
    const { engine } = this.#modules;
    const [own] = await engine.describeVolumes(signal, name);
    const isFilled = own && (await this.hasFiles(own.mountpoint, signal));
    // The copies are listed only now, because the files may just have been set aside.
    for (const each of await engine.volumes({ [label.source]: name }, signal)) {
      const [copy] = await engine.describeVolumes(signal, each);
      if (copy && isAnonymousCopy(each, copy.labels) && (await this.hasFiles(copy.mountpoint, signal))) return copy;
    }
    return isFilled ? own : undefined;
  }

  /** Moves the files of a volume into `target`. False: they stay, because `target` has files of the same names. */
  takeOver(name: string, target: EngineVolume, signal: AbortSignal): Promise<boolean> {
    const move = async (): Promise<boolean> => {
      const source = await this.holderOf(name, signal);
      if (source === undefined) return true;
      const user = source.containers.map(toCopyUser).find(({ isRunning }) => isRunning);
      if (user)
        throw new SwarmError(
          "FailedPrecondition",
          `${user.name} is still writing the files that must move to ${target.name}`,
        );
      // Without the copy, the links in the original would pass for files that are still to be saved.
      const [original] = source.name === name ? [] : await this.#modules.engine.describeVolumes(signal, name);
      if (original && (await this.hasFiles(original.mountpoint, signal)))
        await this.#modules.volumeFiles.removeLinks?.(original, signal);
      return isPlain(target) && (await this.#modules.volumeFiles.merge?.(source, target)) === true;
    };
    return this.#turns.run(0, move, signal);
  }

  /**
   * Empties a retained volume into a set-aside copy that never expires. A second call finishes an interrupted one.
   * False: the files stay.
   */
  async renew(name: string, releasedMs: number, signal: AbortSignal): Promise<boolean> {
    const { engine, clock, log } = this.#modules;
    const volume = await this.holderOf(name, signal);
    if (!volume) return true;
    if (volume.containers.map(toCopyUser).some(({ isRunning }) => isRunning)) return false;
    if (await this.#isWrittenSince(volume, releasedMs, signal)) return false;
    // A container that never started may have refilled the volume with names that the first copy has.
    for (const ms of [releasedMs, clock.now()]) {
      const aside = copyName(name, "aside", compactTime(ms));
      await engine.createVolume(aside, {}, signal);
      const [copy] = await engine.describeVolumes(signal, aside);
      if (!copy || !(await this.takeOver(name, copy, signal))) continue;
      log.info("anonymous volume set aside", { name: aside });
      return true;
    }
    return false;
  }

  /** What the volume has at `subpath`, which starts with a slash. `old` files are older than the volume, as an image's are. */
  async contentAt(name: string, subpath: string, signal: AbortSignal): Promise<"none" | "old" | "new"> {
    const { engine, files } = this.#modules;
    const [volume] = await engine.describeVolumes(signal, name);
    if (volume === undefined) return "none";
    const path = ((await files.look(volume.mountpoint))?.realPath ?? volume.mountpoint) + subpath;
    // A task controls the symlinks in its volume, and must not learn about the host's files through them.
    if ((await files.look(path))?.realPath || !(await this.hasFiles(path, signal))) return "none";
    const usage = await this.#measure(path, signal);
    return !usage?.isPartial && millis(usage?.lastWrite) < Date.parse(volume.createdAt) ? "old" : "new";
  }

  /**
   * Whether a container that was created since the release has written to the volume. A `pre_start` step with its own
   * image runs before the renewal, and its files must stay.
   */
  async #isWrittenSince(volume: EngineVolume, releasedMs: number, signal: AbortSignal): Promise<boolean> {
    const ended = volume.containers.filter(({ state }) => state === "exited");
    const containers = await Promise.all(ended.map(({ id }) => this.#modules.engine.inspect(id, signal)));
    const times = containers.flatMap((each) => each?.createdMs ?? []).filter((ms) => ms >= releasedMs);
    if (times.length === 0) return false;
    const usage = await this.#measure(volume.mountpoint, signal);
    return usage !== undefined && (usage.isPartial || millis(usage.lastChange) >= Math.min(...times));
  }

  /** Whether the disk has enough space to keep what a one-off run has written. */
  async #canSpare(volume: EngineVolume, { bytes }: CopyUsage): Promise<boolean> {
    if (bytes <= runBytesMax) return true;
    const free = await this.#modules.volumeFiles.room(volume);
    return free === undefined || free.bytes >= spareRuns * bytes;
  }

  async #measure(directory: string, signal: AbortSignal, withinMs = measureMs): Promise<CopyUsage | undefined> {
    const limit = new AbortController();
    const timer = this.#modules.clock.after(withinMs, () => limit.abort());
    const usage = await this.#modules.files.measure(directory, limit.signal).finally(() => timer.cancel());
    signal.throwIfAborted();
    return usage;
  }

  async #keep(written: Written, stays: boolean, signal: AbortSignal): Promise<void> {
    const { engine, volumeFiles, clock, log } = this.#modules;
    const { container, mount, volume } = written;
    // The next task may have taken the files over since they were measured.
    if ((await this.#modules.files.look(volume.mountpoint))?.isEmpty) return;
    // An earlier try may have made the copy, and ended before it renamed the files.
    const [earlier] = await engine.volumes({ [label.source]: volume.name }, signal);
    const name = earlier ?? (await this.#create(written, signal));
    const [copy] = await engine.describeVolumes(signal, name);
    if (copy === undefined) throw new Error(`volume ${name} was removed`);
    // Once the copy has the files, the volume has only links to them.
    if (earlier && (await this.#modules.files.look(copy.mountpoint))?.isEmpty === false) return;
    if (stays && volumeFiles.setAsideWithLinks) await volumeFiles.setAsideWithLinks(volume, copy);
    else await volumeFiles.setAside(volume, copy);
    this.#expiries.set(name, clock.monotonic() + keptMs);
    this.#copies.add(1, { event: "set_aside" });
    log.info("anonymous volume set aside", { container: container.name, path: mount.path, name });
    await this.#sweep(signal);
  }

  async #create(
    { container, anonymous, mount, volume, usage, isRun, isAwaited }: Written,
    signal: AbortSignal,
  ): Promise<string> {
    const { engine, clock } = this.#modules;
    const { serviceName: ownName, slot } = taskFromLabels(container.labels);
    // Without their jobs' IDs, all runs of a service share one limit on copies.
    const serviceName = isRun ? ownName.replace(/-\w+$/, "") : ownName;
    // Below a named mount, each replica has data of its own.
    const owner = mount.isNested && slot > 1 ? `${serviceName}.${slot}` : serviceName;
    const group = `${owner}-anonymous-${nameFromPath(mount.path)}`.slice(0, groupLengthMax);
    const time = compactTime(clock.now());
    const name = copyName(group, "aside", `${time}${volume.name.slice(0, 6)}`);
    const lastWriteMs = Math.max(millis(usage.lastChange), anonymous.createdMs);
    const stack = stackIn(container.labels);
    const labels = {
      ...(stack && { [label.stack]: stack }),
      ...((isAwaited || container.labels[label.isAwaited]) && { [label.isAwaited]: "true" }),
      [label.name]: name,
      [label.source]: volume.name,
      [label.service]: serviceName,
      [label.path]: mount.path,
      [label.atMs]: String(Math.floor(clock.now())),
      [label.bytes]: String(usage.bytes),
      [label.lastWriteMs]: String(lastWriteMs),
      [label.usedMs]: String(lastWriteMs - anonymous.createdMs),
    };
    await engine.createVolume(name, labels, signal);
    return name;
  }

  /** Never rejects: the next sweep tries again. */
  async #sweep(signal: AbortSignal): Promise<void> {
    const { engine, log } = this.#modules;
    try {
      await this.#removeEmpty(signal);
      const volumes = await this.#unusedCopies(signal);
      const expired = volumes.filter((volume) => this.#hasExpired(volume));
      const surplus = surplusCopies(volumes.filter((volume) => !expired.includes(volume)).map(copyOf));
      for (const [event, copies] of Object.entries({ expired, surplus })) {
        for (const { name } of copies) {
          await engine.removeVolume(name, signal);
          this.#copies.add(1, { event });
          log.info("copy of an anonymous volume removed", { name, reason: event });
        }
      }
    } catch (error) {
      // @log Skep retries. If this recurs, fix the cause that the line gives.
      if (!signal.aborted) log.warn("removing old copies of anonymous volumes failed", { error: messageOf(error) });
    }
  }

  /** Removes the volumes that Skep has named in vain, or whose files another volume has taken over. */
  async #removeEmpty(signal: AbortSignal): Promise<void> {
    const { engine, marks } = this.#modules;
    for (const name of await engine.volumes({ [keptPathLabel]: "" }, signal)) {
      const [volume] = await engine.describeVolumes(signal, name);
      if (
        !volume ||
        volume.containers.length > 0 ||
        parseCopyName(name) ||
        (await this.hasFiles(volume.mountpoint, signal))
      )
        continue;
      const remove = () => engine.removeVolume(name, signal).then(() => ({ isRemoved: true }));
      await removeOnPurpose(name, remove, { engine, marks }, signal);
    }
  }

  /**
   * Lists unused copies. One that a service has mounted has a *mark*, Skep's identifier of a task's data, and is a
   * volume of its own from then on.
   */
  async #unusedCopies(signal: AbortSignal): Promise<readonly EngineVolume[]> {
    const { engine, marks } = this.#modules;
    const names = new Set(await engine.volumes({ [label.name]: "" }, signal));
    for (const name of this.#expiries.keys()) if (!names.has(name)) this.#expiries.delete(name);
    const unused: EngineVolume[] = [];
    for (const volume of names.size === 0 ? [] : await engine.describeVolumes(signal)) {
      if (!isAnonymousCopy(volume.name, volume.labels) || volume.containers.length > 0) continue;
      // The service's next task has yet to take these files over.
      if (volume.labels[label.isAwaited] && (await this.hasFiles(volume.mountpoint, signal))) continue;
      if (!(await marks?.read(volume))) unused.push(volume);
    }
    return unused;
  }

  #hasExpired({ name, labels }: EngineVolume): boolean {
    const { clock } = this.#modules;
    const leftMs = Math.min(keptMs, Number(labels[label.atMs]) + keptMs - clock.now());
    return clock.monotonic() >= this.#expiries.getOrInsertComputed(name, () => clock.monotonic() + leftMs);
  }
}

const compactTime = (ms: number): string => new Date(ms).toISOString().replace(/[-:]|\.\d+/g, "");

interface Written {
  readonly container: Container;
  readonly anonymous: AnonymousMounts;
  readonly mount: AnonymousMount;
  readonly volume: EngineVolume;
  readonly usage: CopyUsage;
  readonly isRun: boolean;
  readonly isAwaited: boolean;
}

/** Whether the volume is local and unshared. The engine does not delete a volume that another container uses. */
function isPlainAndUnshared(volume: EngineVolume): boolean {
  return isPlain(volume) && volume.containers.length <= 1;
}

function isPlain({ driver, options }: EngineVolume): boolean {
  return driver === "local" && Object.keys(options).length === 0;
}

/**
 * Whether a task wrote to the volume. The engine fills a new volume with the image's files, which keep their old times.
 * The time of the last change finds a program that also keeps old times. It is not enough, because some engines note
 * the start after the first writes.
 */
function wasWritten({ files, lastWrite, lastChange }: CopyUsage, times: AnonymousMounts): boolean {
  return files > 0 && (millis(lastWrite) >= times.createdMs - tickMs || millis(lastChange) >= times.startedMs);
}

function copyOf({ name, labels }: EngineVolume): AnonymousCopy {
  const number = (key: string): number => Number(labels[key]) || 0;
  return {
    name,
    group: `${parseCopyName(name)?.volume} ${labels[label.service]} ${labels[label.path]}`,
    bytes: number(label.bytes),
    lastWriteMs: number(label.lastWriteMs),
    usedMs: number(label.usedMs),
  };
}
