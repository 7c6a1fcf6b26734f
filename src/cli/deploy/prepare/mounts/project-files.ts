// Resolves the mounts of a stack, and sends the project files that they need. A plan sends nothing.

import { join, relative, resolve } from "node:path";
import { append, escapeControls, listSome, mapAtMost, storedRepository } from "../../../../base/index.ts";
import type { Stack } from "../../../../compose/index.ts";
import { type Mount, mountsOf } from "../../../../docker/index.ts";
import { isWithin, pathsOverlap } from "../../../../model/index.ts";
import type { CommandContext } from "../../../command.ts";
import { warn } from "../../../io.ts";
import type { UntrackedPath } from "../../../project-files/index.ts";
import type { ContentsReader, PathContents } from "./contents.ts";
import { changesDelivery, mountLine, type PlannedMount, plannedMount, withRole } from "./describe.ts";
import { withEarlierSources } from "./earlier-sources.ts";
import { filePathsOf, findLeftOver, isNodeDirectory, localContentOf, locatePaths } from "./path-presence.ts";
import { layoutOf, type Mounters, presentImageOf, projectPaths, withBinds } from "./project-paths.ts";
import { servicesInConflict, withReplaced } from "./replaced.ts";
import { type MountPlan, needsPresence, type PathState, resolveMount } from "./resolve.ts";
import { dataInside, mountedPathOf, type SentPath, withoutLiveData } from "./untracked-paths.ts";

interface FilesOptions extends Mounters, Pick<PathState, "isAuto" | "isPreview"> {
  /** The values of `--send-untracked`. */
  readonly untracked: readonly string[];
  /** The values of `--replace-changed`. */
  readonly replaced: readonly string[];
  /** The user's answers to earlier deploys. */
  readonly remembered: readonly SentPath[];
  readonly isPlan: boolean;
  readonly isQuiet: boolean;
}

export interface StaleFiles {
  /** With `--send-untracked` for this path, the deploy sends them. */
  readonly path: string;
  readonly shown: string;
  readonly services: readonly string[];
  /** The project files that have changed since. */
  readonly changed: readonly string[];
  /**
   * The files that another CI job has sent. If there are none and `changed` is empty, the entry is a directory that
   * `--send-untracked` covers through a parent, but that is left out because tasks keep data in it.
   */
  readonly contested?: readonly string[];
}

interface Resolved {
  readonly state: PathState;
  plan: MountPlan;
  contents?: PathContents;
}

const pathsAtOnce = 4;
/** @limit Stacks: files and directories listed in the warning about project files that were not sent */
const leftBehindShownMax = 200;

export class ProjectFiles {
  /** In a plan: the paths with new content, by the name of each service that mounts them. */
  readonly unsent = new Map<string, string[]>();
  /** The services whose node has kept its own version of a project file, as reported before the deploy. */
  inConflict: readonly string[] = [];
  readonly #options: FilesOptions;
  readonly #context: CommandContext;
  readonly #sentPaths: readonly SentPath[];
  #untrackedPaths: readonly UntrackedPath[] = [];
  /** By the path on this machine. */
  readonly #resolved = new Map<string, Resolved>();
  #reader: ContentsReader | undefined;

  constructor(options: FilesOptions, context: CommandContext) {
    this.#options = options;
    this.#context = context;
    const given = options.untracked.map((each) => mountedPathOf(each, options.read, "--send-untracked"));
    this.#sentPaths = [...given.map((path) => ({ path, named: path })), ...options.remembered];
  }

  /** Replaces bind mounts with read-only copies. Call it before the leader validates the change to the stack's data. */
  async withCopies<S extends Stack>(given: S): Promise<S> {
    const { read, members, isPreview } = this.#options;
    this.#untrackedPaths = isPreview
      ? this.#sentPaths.map(({ path }) => ({ path, except: [] }))
      : await withoutLiveData(this.#sentPaths, read, members, this.#context.client);
    const stack = isPreview
      ? given
      : await withEarlierSources(given, projectPaths(given, this.#options), this.#context.client);
    await this.#resolve(stack);
    return this.#send(stack, ({ kind }) => kind === "copy");
  }

  /** Gives bind mounts their project files. Call it when the leader has chosen each mount's final directory. */
  async withSyncedFiles<S extends Stack>(given: S): Promise<S> {
    await this.#resolve(given);
    // An empty path is read too, because it may be a submodule.
    const stack = await this.#send(
      given,
      ({ kind }, { local, found }) =>
        kind !== "bind" || (local === "nothing" && found.every(({ Having }) => Having === 0)),
    );
    this.#report();
    const required = this.#all.flatMap((each) => (this.#mustExist(each) ? each.plan.source : []));
    const paths = this.#all.map(({ state }) => state.path);
    const { replaced, members } = this.#options;
    const inConflict = await servicesInConflict(
      members.map(({ Spec }) => Spec),
      this.#context.client,
    );
    this.inConflict = inConflict;
    return withBinds(
      withReplaced(stack, { given: replaced, inConflict }, paths, this.#options),
      // Without `CreateMountpoint`, a node that lacks a required file rejects the task.
      ({ BindOptions, ...mount }) => {
        if (!required.includes(mount.Source ?? "")) return undefined;
        const { CreateMountpoint: _, ...options } = BindOptions ?? {};
        return [Object.keys(options).length === 0 ? mount : { ...mount, BindOptions: options }];
      },
    );
  }

  isSynced(source: string | undefined): boolean {
    return this.#all.some(({ plan }) => plan.kind === "synced" && plan.source === source);
  }

  /** By the name of each service. */
  get mounts(): ReadonlyMap<string, readonly PlannedMount[]> {
    const { read, others, members } = this.#options;
    const filePaths = new Set(filePathsOf(read.projectPaths));
    const layout = { ...layoutOf(read, [...read.services, ...others], read.writtenPaths), filePaths };
    const current = new Map(members.map(({ Spec }) => [Spec.Name, mountsOf(Spec)]));
    const describe = (service: string, mount: Mount): PlannedMount => {
      const { plan = resolveMount(mount), state } = this.#resolved.get(mount.Source ?? "") ?? {};
      const before = current.get(service)?.find(({ Target }) => Target === mount.Target);
      const repository = state && storedRepository(read.name, state.path.name);
      return withRole(plannedMount(mount.Target ?? "", plan, before, repository), mount, layout);
    };
    return new Map(read.services.map(({ name, spec }) => [name, mountsOf(spec).map((mount) => describe(name, mount))]));
  }

  /** The mounted paths with files that this checkout has, and that tasks may lack. */
  get leftBehind() {
    // The user has asked to send these with their parent, so a warning is enough.
    const withheld = this.#withheld;
    return this.#all.flatMap(({ plan, contents, state }) => {
      const { path, shown, services } = state.path;
      const isAsked = (name: string) => !withheld.some((each) => isWithin(resolve(path, relative(shown, name)), each));
      const names = plan.isLeftBehind ? [shown] : (contents?.leftBehind ?? []).filter(isAsked);
      const facts = { isUntracked: !plan.isLeftBehind, hasDataInside: state.dataInside.length > 0 };
      return names.length === 0 ? [] : { path, shown, names, ...facts, services: services.map(({ name }) => name) };
    });
  }

  /** The files that the user expects the tasks to get, and that the deploy does not send. */
  get stale(): readonly StaleFiles[] {
    // Only the paths of this command line count, which come before the remembered ones.
    const withheld = this.#untrackedPaths.slice(0, this.#options.untracked.length).flatMap(({ except }) => except);
    return this.#all.flatMap(({ plan, contents, state }) => {
      const { path, shown } = state.path;
      const services = state.path.services.map(({ name }) => name);
      // A plain bind mount gets none of a local directory's files, unless the deploy runs in that very directory.
      const isUnsent =
        plan.kind === "bind" ? state.local === "directory" && !state.isOnNode : contents?.leftBehind?.length;
      if (isUnsent && withheld.includes(path)) return { path, shown, services, changed: [] };
      if (contents?.contested?.length) return { path, shown, services, changed: [], contested: contents.contested };
      return (contents?.outdated ?? []).map(({ name, files }) => ({
        path: join(path, name),
        shown: name ? `${shown}/${name}` : shown,
        services,
        changed: files.map((each) => `${shown}/${each}`),
      }));
    });
  }

  /** The directories below the `--send-untracked` paths that are not sent, because tasks keep live data in them. */
  get #withheld(): readonly string[] {
    return this.#untrackedPaths.flatMap(({ except }) => except);
  }

  get #all(): readonly Resolved[] {
    return [...this.#resolved.values()];
  }

  /**
   * Whether a node that lacks this unsent file must reject the task, because its engine would create a directory. The
   * scheduler already keeps a writer with its file, and a mount that works today is not changed.
   */
  #mustExist({ plan, state: { local, path, found } }: Resolved): boolean {
    if (plan.kind !== "bind" || local !== "file") return false;
    const mounts = this.#options.members.flatMap(({ Spec }) => mountsOf(Spec));
    const isInUse = mounts.some(({ Source, BindOptions }) => Source === plan.source && BindOptions?.CreateMountpoint);
    // `Having` counts the nodes that have the file.
    if (path.isWritten) return found.every(({ Having }) => Having === 0);
    return plan.isLeftBehind === true || !isInUse;
  }

  /** Resolves the paths that are new, or that have been given another directory. */
  async #resolve(stack: Stack): Promise<void> {
    const { read, isAuto, isPreview } = this.#options;
    const paths = projectPaths(stack, this.#options).filter(
      ({ path, source }) => this.#resolved.get(path)?.state.path.source !== source,
    );
    const found = await locatePaths(
      paths.filter((path) => isPreview || needsPresence(path)),
      this.#context.client,
    );
    const leftOver = await findLeftOver(paths, found, this.#context.client);
    for (const path of paths) {
      const isRequested = this.#untrackedPaths.some(
        ({ path: sent, except }) => pathsOverlap(sent, path.path) && !except.some((each) => isWithin(path.path, each)),
      );
      const local = localContentOf(path.path);
      const state = {
        path,
        found: found(path),
        local,
        isOnNode: isNodeDirectory(path.path, found(path)),
        isLeftOver: leftOver.includes(path),
        stack: read.name,
        isAuto,
        isPreview,
        isRequested,
        dataInside: dataInside(path.path, read),
      };
      this.#resolved.set(path.path, { state, plan: resolveMount({ Type: "bind", Source: path.source }, state) });
    }
  }

  async #send<S extends Stack>(stack: S, isDue: (plan: MountPlan, state: PathState) => boolean): Promise<S> {
    const due = this.#all.filter(({ plan, state, contents }) => contents === undefined && isDue(plan, state));
    if (due.length === 0) return stack;
    this.#reader ??= new (await import("./contents.ts")).ContentsReader(
      this.#untrackedPaths,
      this.#options.isQuiet,
      this.#context,
    );
    const reader = this.#reader;
    await mapAtMost(due, pathsAtOnce, async (each) => {
      each.contents = await reader.read(each.state, each.plan);
      const { image, upload, failure } = each.contents;
      // A path with nothing to send falls back to a plain bind mount.
      if (image || upload || each.plan.kind === "bind") return;
      const reason = failure ?? "Git tracks no files there";
      each.plan = { kind: "bind", source: each.state.path.source, reason, isLeftBehind: failure !== undefined };
    });
    const sent = due.filter(({ plan }) => plan.kind !== "bind");
    const images = await this.#upload(sent);
    return withBinds(stack, (mount) => {
      const each = sent.find(({ state }) => state.path.source === mount.Source);
      const image = each && (images.get(each) ?? presentImageOf(each.state.path));
      // A synced bind mount names the image with its files in `Files`. A copy is replaced by a mount of that image.
      if (each?.plan.kind !== "copy") return image ? [{ ...mount, Files: image }] : undefined;
      return image ? [{ Type: "image", Source: image, Target: mount.Target ?? "", ReadOnly: true }] : [];
    });
  }

  /** Resolves with the IDs of the new images. */
  async #upload(paths: readonly Resolved[]): Promise<ReadonlyMap<Resolved, string | undefined>> {
    const { read, isPlan, isQuiet } = this.#options;
    const uploads = paths.flatMap((each) =>
      each.contents?.upload ? { each, ...each.state.path, archive: each.contents.upload } : [],
    );
    if (isPlan)
      for (const { services, shown } of uploads) for (const { name } of services) append(this.unsent, name, shown);
    if (isPlan || uploads.length === 0) return new Map();
    const { Push } = await import("../../../images/index.ts");
    const images = uploads.map(({ name, shown, archive }) => ({
      name,
      tag: archive.tag,
      title: `Files ${escapeControls(shown)}`,
      platforms: [archive],
    }));
    const pushed = await new Push({ stack: read.name, images, isQuiet }, this.#context).run();
    return new Map(uploads.map(({ each }, at) => [each, pushed[at]?.ID]));
  }

  #report(): void {
    const { isPlan, isQuiet } = this.#options;
    const { io } = this.#context;
    const notes = this.#all.flatMap(
      ({ state, contents }) => contents?.notes?.map((text) => `Files ${state.path.shown}: ${text}`) ?? [],
    );
    const changes = [...this.mounts].flatMap(([service, mounts]) =>
      mounts.flatMap((mount) =>
        changesDelivery(mount) && !isPlan ? `Service ${service}, ${mountLine(mount, false)}` : [],
      ),
    );
    if (!isQuiet) for (const line of [...notes, ...changes]) io.stderr.write(`${escapeControls(line)}\n`);
    const own = this.#all.flatMap(({ contents }) => contents?.warnings ?? []);
    const unsent = leftBehindWarning(this.#all, this.#withheld);
    warn([...own, ...pinnedWarning(this.#all), ...unsent].map(escapeControls), io);
  }
}

function pinnedWarning(all: readonly Resolved[]): readonly string[] {
  const paths = all.flatMap(({ plan, state: { path } }) =>
    plan.kind === "synced" && path.isWritten && !path.present ? path.shown : [],
  );
  if (paths.length === 0) return [];
  return [
    `tasks may write ${listSome(paths, 5)}, and a writable bind mount keeps its tasks on one node. Add :ro wherever no task writes`,
  ];
}

function leftBehindWarning(all: readonly Resolved[], withheld: readonly string[]): readonly string[] {
  const byReason = new Map<string, string[]>();
  const untracked =
    "a writable mount gets only files that Git tracks. Use 'git add', --send-untracked PATH, or :ro if no task writes there";
  for (const { plan, state, contents } of all) {
    if (plan.isLeftBehind) append(byReason, plan.reason, state.path.shown);
    else if (
      plan.kind === "bind" &&
      state.local === "directory" &&
      !state.isOnNode &&
      withheld.includes(state.path.path)
    )
      append(byReason, "tasks keep data there, so --send-untracked must name that very path", state.path.shown);
    for (const name of contents?.leftBehind ?? []) append(byReason, untracked, name);
  }
  const parts = [...byReason].map(
    ([reason, names]) => `${listSome([...new Set(names)], leftBehindShownMax)}: ${reason}`,
  );
  return parts.length === 0 ? [] : [`the deploy does not send ${parts.join(". Nor does it send ")}`];
}
