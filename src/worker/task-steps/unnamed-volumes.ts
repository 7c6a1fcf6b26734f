// The node's part in keeping the volumes that a spec does not name. It names them before the container exists, moves in
// the files that the leader has promised, and reports the first write.
//
// Docker gives each container new anonymous volumes, so an update would start a database empty. Skep *retains* such a
// volume for the service's next task, once a task has written to it:
//
// 1. `prepare` mounts a volume with a predictable name at each such path. It leaves out a path at which the image has
//    files, unless the service's labels ask to retain those too, because an old volume would hide a new image's files.
//    Such a volume is taken over once it is written.
// 2. `follow` searches the container's volumes until each has a write, and once more when the container has ended.
// 3. The task's status reports the write. The leader then gives the volume a home, and adds it to later assignments.
// 4. If the files are still in other volumes on this node, the assignment lists those as *takeovers*. `beforeStart`
//    moves their files in, and reports the volumes that it had to leave.
//
// `prepare` rejects the task rather than hide files: if the image now has files at a retained path, or declares a new
// VOLUME over retained files. The label `skep.data=prefer` accepts both.

import { millis, SwarmError, sleep } from "../../base/index.ts";
import type { Container, CreateContainer, EngineMount } from "../../engine/index.ts";
import { TaskState, UnnamedVolume } from "../../gen/skep/v1/objects.ts";
import type { Mount } from "../../gen/skep/v1/specs.ts";
import {
  acceptsEmptyVolumes,
  anonymousCopyLabels,
  cleanPath,
  dataLabel,
  deepEqual,
  defaultsLabel,
  isDisposable,
  isKeptMount,
  isWithin,
  keptMount,
  renewedLabel,
  retainsImageFiles,
  stackIn,
  unnamedPathsOf,
} from "../../model/index.ts";
import { containerMounts } from "../container/mounts.ts";
import type { LocalTask } from "../tasks/local-task.ts";
import { Semaphore } from "../tasks/semaphore.ts";
import { reportedMounts } from "../tasks/status.ts";
import { hasEnded } from "../tasks/step.ts";
import { pathsWithImageFiles } from "../volumes/anonymous/image-files.ts";
import type { AnonymousKeeper } from "../volumes/anonymous/keeper.ts";
import { type MakeTaskStep, type StepModules, type TaskStep } from "./task-step.ts";

/**
 * Minimum interval between scans for a task's first write to an anonymous volume.
 * The pause is also 100 times as long as the last search took, so a large volume costs little.
 */
const pauseMinMs = 1_000;
/** The report of a task's end waits this long for the search in one volume. */
const lastSearchMs = 2_000;

export const unnamedVolumesStep: MakeTaskStep = (task, modules) => {
  const { anonymous, engine } = modules;
  if (!anonymous || !engine.imageVolumes) return undefined;
  const step = new UnnamedVolumes(task, { ...modules, anonymous });
  if (!task.assignment.spec?.isOneOff) return step;
  // A run retains nothing of its own, so its client warns about what it wrote outside the service's volumes.
  return {
    async prepare(config) {
      await step.renewReleased(config.Image);
      return step.withRoomForTakeovers(await step.withServiceVolumes(config));
    },
    beforeStart: () => step.beforeStart(),
    follow: (signal) => step.searchAtEnd(signal),
  };
};

type Modules = StepModules & { readonly anonymous: AnonymousKeeper };

class UnnamedVolumes implements TaskStep {
  readonly #task: LocalTask;
  readonly #modules: Modules;
  /** Two checks of the image would give their containers one name. */
  readonly #checks = new Semaphore(() => 1);
  /** The *released* volumes, whose service `compose down` or `rm` removed, that still hide the image's files. */
  readonly #unrenewed = new Set<string>();
  /** The written paths at which this process has looked for the image's files. */
  readonly #examined = new Set<string>();
  /** The container as it was last inspected. */
  #container: Container | undefined;
  /** The container whose end was searched. */
  #searched: Container | undefined;

  constructor(task: LocalTask, modules: Modules) {
    this.#task = task;
    this.#modules = modules;
  }

  async prepare(config: CreateContainer): Promise<CreateContainer> {
    const { assignment, calls } = this.#task;
    const { serviceLabels, keepsUnnamed, data } = assignment;
    const given = assignment.spec?.container?.mounts ?? [];
    const declared = keepsUnnamed ? await this.#modules.engine.imageVolumes?.(config.Image, calls) : undefined;
    // `kept`: the paths that are retained already. `fresh`: other paths with an anonymous volume. `filled`: those of
    // both at which the image has files that the retained volume lacks.
    const kept = given.filter(isKeptMount).map(({ target }) => target);
    const fresh = declared ? unnamedPathsOf(given, declared) : [];
    const unknown = given.filter((mount) => isKeptMount(mount) && !data?.takeovers[mount.source]?.hasImageFiles);
    const filled = retainsImageFiles(serviceLabels)
      ? []
      : await this.#withImageFiles(config.Image, [...unknown.map(({ target }) => target), ...fresh], calls);
    const clash = kept.find((path) => filled.includes(path));
    if (clash && serviceLabels[dataLabel] !== "prefer") throw clashError(clash);
    await this.renewReleased(config.Image);
    if (serviceLabels[renewedLabel]) await this.#renewUnrecorded(fresh);
    if (serviceLabels[dataLabel] !== "prefer")
      for (const path of fresh) await this.#requireNothingHidden(config.Image, path);
    // The config may be older than the assignment, which knows of a first write by now. So each is mounted again.
    const paths = [...kept, ...fresh].filter((path) => !filled.includes(path));
    const isReplaced = ({ Target }: EngineMount): boolean => [...kept, ...paths].includes(cleanPath(Target));
    const named = containerMounts(paths.map((path) => this.#ownMountAt(path))).Mounts;
    const Mounts = [...(config.HostConfig.Mounts ?? []).filter((each) => !isReplaced(each)), ...named];
    // A path with the image's files keeps an anonymous volume. The label makes its set-aside copy stay until the
    // service's next task has taken the files over.
    const isAwaited = passesOn(assignment) && filled.length > 0;
    if (Mounts.length + kept.length === 0 && !isAwaited) return config;
    const Labels = { ...config.Labels, ...(isAwaited && { [anonymousCopyLabels.isAwaited]: "true" }) };
    return this.withRoomForTakeovers({ ...config, Labels, HostConfig: { ...config.HostConfig, Mounts } });
  }

  /**
   * Keeps the engine from copying the image's files into a volume that is about to take over another volume's files.
   */
  async withRoomForTakeovers(config: CreateContainer): Promise<CreateContainer> {
    const { assignment, calls } = this.#task;
    const Mounts: EngineMount[] = [];
    for (const mount of config.HostConfig.Mounts ?? []) {
      const sources = assignment.data?.takeovers[mount.Source ?? ""]?.from ?? [];
      const holders = await Promise.all(sources.map((name) => this.#modules.anonymous.holderOf(name, calls)));
      Mounts.push(
        holders.some(Boolean) ? { ...mount, VolumeOptions: { ...mount.VolumeOptions, NoCopy: true } } : mount,
      );
    }
    return Mounts.length === 0 ? config : { ...config, HostConfig: { ...config.HostConfig, Mounts } };
  }

  #ownMountAt(path: string): Mount {
    const { serviceName, serviceLabels, serviceId } = this.#task.assignment;
    return keptMount(serviceName, stackIn(serviceLabels), path, serviceId);
  }

  /** Gives a run the volumes that the first task of its service would get. */
  async withServiceVolumes(config: CreateContainer): Promise<CreateContainer> {
    const { assignment, calls } = this.#task;
    const { keepsUnnamedFor, serviceLabels, spec } = assignment;
    if (!keepsUnnamedFor) return config;
    const given = spec?.container?.mounts ?? [];
    const fresh = unnamedPathsOf(given, (await this.#modules.engine.imageVolumes?.(config.Image, calls)) ?? []);
    const filled = await this.#withImageFiles(config.Image, fresh, calls);
    const paths = fresh.filter((path) => !filled.includes(path));
    if (paths.length === 0) return config;
    const Mounts = [
      ...(config.HostConfig.Mounts ?? []).filter(({ Target }) => !paths.includes(cleanPath(Target))),
      ...containerMounts(paths.map((path) => keptMount(keepsUnnamedFor, stackIn(serviceLabels), path))).Mounts,
    ];
    return { ...config, HostConfig: { ...config.HostConfig, Mounts } };
  }

  /** Refuses a new VOLUME of the image that would cover written files of a retained volume. The deploy checks mounts. */
  async #requireNothingHidden(image: string, path: string): Promise<void> {
    const { engine, anonymous } = this.#modules;
    const { assignment, calls } = this.#task;
    const [outer] = (assignment.spec?.container?.mounts ?? [])
      .filter(({ target }) => isWithin(path, target))
      .sort((a, b) => b.target.length - a.target.length);
    if (outer === undefined || !isKeptMount(outer)) return;
    // An earlier task has had this volume, so the service works without the covered files.
    const { source } = this.#ownMountAt(path);
    if ((await engine.describeVolumes(calls, source)).length > 0) return;
    const content = await anonymous.contentAt(outer.source, path.slice(outer.target.length), calls);
    if (content === "none" || (content === "old" && (await this.#withImageFiles(image, [path], calls)).length > 0))
      return;
    throw new SwarmError(
      "FailedPrecondition",
      `the image declares a VOLUME at ${path}, which would hide the files that the service has there. To keep them, copy them into a named volume, and mount it at that path. To start without them, set the label ${dataLabel}=prefer`,
    );
  }

  /**
   * Empties the volumes that `compose down` or `rm` has released, so that the engine fills them with the image's files
   * again. A volume that hides no such files keeps its data, unless a user has asked for a new one.
   */
  async renewReleased(image: string): Promise<void> {
    const { assignment, calls } = this.#task;
    for (const mount of assignment.spec?.container?.mounts ?? []) {
      const { path = "", releasedAt, isRenewed } = assignment.data?.takeovers[mount.source] ?? {};
      if (!releasedAt || cleanPath(mount.target) !== path || this.#reported(path)?.left) continue;
      if (!isRenewed && (await this.#withImageFiles(image, [path], calls)).length === 0) continue;
      if (await this.#modules.anonymous.renew(mount.source, millis(releasedAt), calls))
        this.#unrenewed.delete(mount.source);
      else this.#unrenewed.add(mount.source);
    }
  }

  /** The leader cannot release a volume whose service was removed before its first write had been reported. */
  async #renewUnrecorded(paths: readonly string[]): Promise<void> {
    const { anonymous, engine, clock } = this.#modules;
    const { calls } = this.#task;
    for (const path of paths) {
      const { source } = this.#ownMountAt(path);
      const [volume] = await engine.describeVolumes(calls, source);
      // With a container, the files are those of the present service.
      if (volume?.containers.length === 0) await anonymous.renew(source, clock.now(), calls);
    }
  }

  async beforeStart(): Promise<void> {
    const { engine, anonymous } = this.#modules;
    const { assignment, calls, name: own } = this.#task;
    for (const [name, { path, from }] of Object.entries(assignment.data?.takeovers ?? {})) {
      const [target] = await engine.describeVolumes(calls, name);
      // The container that has the files gets the same order when it starts again after a reboot.
      if (!target?.containers.some((each) => each.name === own) || this.#reported(path)?.left) continue;
      const names: string[] = this.#unrenewed.has(name) ? [name] : [];
      for (const source of from) if (!(await anonymous.takeOver(source, target, calls))) names.push(source);
      this.#report({ path, name, left: { names } });
    }
  }

  /** A Compose container may be started again, so it keeps its files until its slot has another container. */
  afterStart(signal: AbortSignal): void {
    const { assignment, status } = this.#task;
    if (!isCompose(this.#task)) return;
    const own = [status.container?.containerId, assignment.adoptedContainerId];
    for (const other of this.#modules.neighbours.ofService(assignment.serviceId))
      if (other.assignment.slot === assignment.slot && !own.includes(other.status.container?.containerId))
        this.#setAside(other, signal);
  }

  /** The task history keeps a stopped container, but the deploy has promised its files in `volume ls` now. */
  #setAside({ status: { state, container }, name, assignment }: LocalTask, signal: AbortSignal): void {
    if (state !== TaskState.SHUTDOWN || !container?.unnamed?.volumes.some(({ isWritten }) => isWritten)) return;
    this.#modules.anonymous
      .setAside(container.containerId, signal, { stays: true, isAwaited: passesOn(assignment) })
      .catch((error: unknown) =>
        this.#modules.log.debug("setting a volume aside is left to the container's removal", { task: name, error }),
      );
  }

  /** Searches an ended container once, before its end is reported. Undefined: there is nothing to wait for. */
  searchAtEnd(signal: AbortSignal): Promise<void> | undefined {
    const { container, status } = this.#task;
    const { observed } = container;
    // An observation with a `kind` is no container.
    if (status.state > TaskState.RUNNING || "kind" in observed || !observed.anonymous) return undefined;
    if (!hasEnded(observed) || this.#searched === observed) return undefined;
    this.#container = observed;
    this.#searched = observed;
    return this.#search(signal, lastSearchMs);
  }

  follow(signal: AbortSignal): Promise<void> | undefined {
    const { container, status, isRemoved } = this.#task;
    const { observed } = container;
    if (this.#container && status.state === TaskState.SHUTDOWN && !isRemoved && !isCompose(this.#task)) {
      this.#container = undefined;
      this.#setAside(this.#task, signal);
    }
    if (isRemoved || status.state > TaskState.RUNNING || "kind" in observed || !observed.anonymous) return undefined;
    if (observed.state.kind === "created") return undefined;
    const isNew = this.#container === undefined;
    this.#container = observed;
    for (const { path, name, isDeclared } of this.#unwritten) this.#report({ path, name, isDeclared });
    if (isNew) this.#warnOfUntracked(observed.anonymous);
    if (isNew) this.#watch().catch((error: unknown) => (this.#task.waits.aborted ? undefined : Promise.reject(error)));
    // Some programs first write when they stop. The next task must get that too.
    return this.searchAtEnd(signal);
  }

  #warnOfUntracked(anonymous: NonNullable<Container["anonymous"]>): void {
    const count = anonymous.mounts.length - reportedMounts(anonymous).length;
    // @log The task has more than 32, or their paths are too long. They get no home and no backup, so name them.
    if (count > 0) this.#modules.log.warn("anonymous volumes are not tracked", { task: this.#task.name, count });
  }

  /** Searches until every volume has a write or the task has ended. The leader can ask for a search in between. */
  async #watch(): Promise<void> {
    const { clock, anonymous } = this.#modules;
    const task = this.#task;
    const searchNow = async (names: readonly string[]): Promise<readonly string[]> => {
      if (this.#unwritten.some(({ name }) => names.includes(name))) await this.#search(task.waits, lastSearchMs);
      return task.status.container?.unnamed?.volumes.flatMap(({ name, isWritten }) => (isWritten ? name : [])) ?? [];
    };
    using _ = anonymous.addSearch(searchNow);
    while (this.#unwritten.length > 0 && task.status.state <= TaskState.RUNNING) {
      const startMs = clock.monotonic();
      await this.#search(task.waits);
      await sleep(clock, Math.max(pauseMinMs, 100 * (clock.monotonic() - startMs)), task.waits);
    }
  }

  /** Rejects only with the signal's reason. */
  async #search(signal: AbortSignal, withinMs?: number): Promise<void> {
    const { anonymous: times, image = "" } = this.#container ?? {};
    try {
      for (const mount of this.#unwritten) {
        if (!times || !(await this.#modules.anonymous.isWritten(mount, times, signal, withinMs))) continue;
        const { path, name, isKept, isDeclared } = mount;
        // `prepare` has the answer for the volumes that it named.
        const asks = !isKept && !this.#task.assignment.spec?.isOneOff;
        const filled = asks ? await this.#withImageFiles(image, [path], signal) : [];
        this.#report({ path, name, isDeclared, isWritten: true, hasImageFiles: filled.length > 0 });
        this.#examined.add(path);
      }
    } catch (error) {
      signal.throwIfAborted();
      this.#modules.log.debug("searching a volume for writes failed", { task: this.#task.name, error });
    }
  }

  /** The anonymous volumes that must still be searched for a first write. */
  get #unwritten() {
    const mounts = reportedMounts(this.#container?.anonymous);
    // Outside a stack, a status that format 10 stored does not say whether the image has files.
    const isInStack = stackIn(this.#task.assignment.serviceLabels) !== undefined;
    const isSettled = (path: string, isKept = false) =>
      this.#reported(path)?.isWritten && (isKept || isInStack || this.#examined.has(path));
    return mounts.filter(({ path, isKept }) => !isDisposable(path) && !isSettled(path, isKept));
  }

  #withImageFiles(image: string, paths: readonly string[], signal: AbortSignal): Promise<readonly string[]> {
    const check = () => pathsWithImageFiles({ image, paths, taskId: this.#task.id }, this.#modules, signal);
    return this.#checks.run(0, check, signal);
  }

  #reported(path: string): UnnamedVolume | undefined {
    return this.#task.status.container?.unnamed?.volumes.find((each) => each.path === path);
  }

  #report(facts: Pick<UnnamedVolume, "path"> & Partial<UnnamedVolume>): void {
    const { status } = this.#task;
    const before = this.#reported(facts.path);
    const volume = UnnamedVolume.fromPartial({ ...before, ...facts });
    if (!status.container || deepEqual(before, volume)) return;
    const volumes = [...(status.container.unnamed?.volumes.filter((each) => each !== before) ?? []), volume];
    const next = { ...status, container: { ...status.container, unnamed: { volumes } } };
    this.#task.report({ state: next.state, message: next.message }, next);
  }
}

/** Whether the service's next task takes over what this one writes to a volume that the node has not named. */
function passesOn({ keepsUnnamed, serviceLabels }: LocalTask["assignment"]): boolean {
  return keepsUnnamed === true && !acceptsEmptyVolumes(serviceLabels);
}

function isCompose({ assignment }: LocalTask): boolean {
  return assignment.serviceLabels[defaultsLabel] === "compose";
}

function clashError(path: string): SwarmError {
  return new SwarmError(
    "FailedPrecondition",
    `the image has files at ${path}, where the service has written its own. To keep the service's files, mount a named volume there. To get the image's files, set the label ${dataLabel}=prefer`,
  );
}
