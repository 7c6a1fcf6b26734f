// Collects the files that a deploy uploads for one bind-mounted path of the project, and packs them as an image. It
// changes nothing in the swarm.

import { join, relative, resolve } from "node:path";
import { escapeControls, listSome, messageOf, shellQuote, storedRepository } from "../../../../base/index.ts";
import type { StoredImage } from "../../../../docker/index.ts";
import { isDesktopMetadata, pathsOverlap } from "../../../../model/index.ts";
import type { CommandContext } from "../../../command.ts";
import { CliError } from "../../../errors.ts";
import {
  type Archive,
  downloadContents,
  fitsArchive,
  Git,
  IncompleteCheckout,
  isSameEntries,
  type Outdated,
  Packer,
  Selection,
  sortMissing,
  TooLarge,
  type UntrackedPath,
} from "../../../project-files/index.ts";
import { requireRequestIfBound } from "./large-paths.ts";
import { isNodeDirectory, listOnNodes, localKindOf, locatePaths } from "./path-presence.ts";
import { hiddenNamesOf, mountsInside, type ProjectPath, presentImageOf } from "./project-paths.ts";
import type { MountPlan, PathState } from "./resolve.ts";

export interface PathContents {
  /** The stored image with these files, if no upload is needed. */
  readonly image?: string | undefined;
  readonly upload?: Archive;
  /** Why the files cannot be sent, if the nodes may have their own. */
  readonly failure?: string;
  /** Names such as `./data/rows`. */
  readonly leftBehind?: readonly string[];
  /** The names are relative to the path. */
  readonly outdated?: readonly Outdated[];
  /** The files of another CI job, which the deploy keeps. */
  readonly contested?: readonly string[];
  readonly notes?: readonly string[];
  readonly warnings?: readonly string[];
}

const namesShownMax = 10;
const absentNote = "not in this checkout, so the mount keeps the files of the last deploy";

export class ContentsReader {
  readonly #untrackedPaths: readonly UntrackedPath[];
  readonly #isQuiet: boolean;
  readonly #context: CommandContext;
  readonly #git: Git;

  constructor(untrackedPaths: readonly UntrackedPath[], isQuiet: boolean, context: CommandContext) {
    this.#isQuiet = isQuiet;
    this.#untrackedPaths = untrackedPaths;
    this.#context = context;
    this.#git = new Git(context.io);
  }

  async read(state: PathState, plan: MountPlan): Promise<PathContents> {
    try {
      const contents = await this.#read(state, plan, this.#untrackedPaths);
      return contents.outdated?.length ? await this.#withChanges(contents, state, plan) : contents;
    } catch (error) {
      if (error instanceof CliError) throw error;
      const reason = `${messageOf(error)}${error instanceof TooLarge ? ". Put the files into the image, or into a volume" : ""}`;
      // A path that cannot be sent is no error if the tasks can mount the nodes' own directory instead.
      if (mayStayOnNodes(state, plan.kind) && !(error instanceof IncompleteCheckout)) return { failure: reason };
      throw refusal(state.path, reason);
    }
  }

  /**
   * Sends again the untracked files that this checkout has sent, and changed since. That is safe only while no task has
   * written the directory: the newer files of a laptop's database would otherwise be mixed into the live one.
   */
  async #withChanges(contents: PathContents, state: PathState, plan: MountPlan): Promise<PathContents> {
    const { path } = state;
    const found = (await locatePaths([path], this.#context.client))(path);
    // The deploy runs on the node, in the very directory that the tasks mount, so they see the changes already.
    if (isNodeDirectory(path.path, found)) return { ...contents, outdated: [] };
    const own = (contents.outdated ?? []).flatMap(({ name, isOwn }) =>
      isOwn ? { path: join(path.path, name), except: [] } : [],
    );
    // `Having` counts the nodes with files of their own at the path, and `Unknown` those that did not respond.
    if (own.length === 0 || found.some(({ Having, Unknown }) => Having + Unknown > 0)) return contents;
    return this.#read(state, plan, [...this.#untrackedPaths, ...own]);
  }

  /** `kind` is `copy` for a read-only copy of the files, and `synced` for a writable directory that gets them. */
  async #read(state: PathState, { kind }: MountPlan, sent: readonly UntrackedPath[]): Promise<PathContents> {
    const { path, stack } = state;
    const selection = await this.#select(state, kind === "copy", sent);
    if (!fitsArchive(selection.entries) && mayStayOnNodes(state, kind)) requireRequestIfBound(state);
    const packer = new Packer({ ...path, stack, isQuiet: this.#isQuiet }, this.#context);
    await packer.scan(selection.entries);
    // The image with the files that the last deploy sent. Without one, this is the path's first upload.
    const present = presentImageOf(path) ?? (kind === "synced" ? await this.#withheldVersion(state) : undefined);
    // The path is missing in this checkout, so the mount keeps its image.
    if (present && localKindOf(path.path) === undefined) {
      selection.checkPlaceholders(undefined, undefined, path.shown);
      return { image: present, notes: [absentNote] };
    }
    // The files of this checkout alone, before any that an earlier deploy sent are merged in.
    const own = await selection.mergedWith(undefined);
    const leftBehind = shownNames(path, own.leftBehind);
    const placeholders = present ? [] : selection.checkPlaceholders([], undefined, path.shown);
    // A writable directory with nothing to send needs no image.
    if (kind !== "copy" && !present && selection.entries.size === 0) return { leftBehind };
    if (!present) {
      if (kind === "copy") requireNoFrozenFiles(state, selection);
      const upload = await packer.pack(own);
      const losses = kind === "copy" ? await this.#compareWithNodes(state, selection) : [];
      return { upload, leftBehind, warnings: [...placeholders, ...losses, ...openModesWarning(path, own.opened)] };
    }
    if (await this.#isStoredAs(present, packer.tagOf(own), state)) return { image: present, leftBehind };
    const downloaded = await downloadContents({ name: present, stack }, this.#context);
    // `senders` records which checkout sent each untracked file. A writable mount without that record has only tracked
    // files.
    const previous =
      downloaded && path.present?.Type !== "image"
        ? { ...downloaded, senders: downloaded.senders ?? new Map() }
        : downloaded;
    // The old files cannot be downloaded, and this checkout has no new ones, so the mount keeps its image.
    if (!previous && !selection.git && selection.entries.size === 0) return { image: present, leftBehind };
    // Docker Compose leaves an empty directory in place of a missing file.
    if (state.local === "nothing" && previous?.entries.get("")?.type === "file")
      return { image: present, notes: [absentNote] };
    const had = previous && [...previous.entries].flatMap(([name, { type }]) => (type === "directory" ? [] : name));
    const warnings = selection.checkPlaceholders(had, previous, path.shown);
    const merged = await selection.mergedWith(previous, path.present?.Type === "image");
    const note = (text: string, names: readonly string[]) =>
      names.length > 0 ? [`${text}: ${listSome(names, namesShownMax)}`] : [];
    return {
      ...(isSameEntries(merged.entries, previous?.entries)
        ? { image: present }
        : { upload: await packer.pack(merged, downloaded) }),
      leftBehind: shownNames(path, merged.leftBehind),
      outdated: merged.outdated,
      contested: shownNames(path, merged.contested),
      notes: [
        ...note("keeping untracked files from an earlier deploy", merged.kept),
        ...note("removing files that this checkout no longer has", merged.dropped),
        ...note(
          "sending write permissions only with the next change of a file",
          merged.postponed?.map((name) => name || ".") ?? [],
        ),
        ...note(
          "making private keys unreadable for others only with the next change of a file",
          merged.openKeys?.map((name) => name || ".") ?? [],
        ),
      ],
      warnings: [...warnings, ...openModesWarning(path, merged.opened)],
    };
  }

  async #select(
    { path, found, local, isAuto, isOnNode, isRequested, dataInside }: PathState,
    isReadOnly: boolean,
    sent: readonly UntrackedPath[],
  ): Promise<Selection> {
    const git = await this.#git.inspect(path.path);
    // A preview may be deployed from the very directory that holds production's uploads.
    const isLive =
      isReadOnly && (isOnNode || local === "file") && found.some(({ Written, Having }) => Written && Having > 0);
    if (isLive && !isRequested && (local === "file" ? !git?.tracked.has("") : git === undefined))
      throw refusal(
        path,
        `another stack writes there, and Git does not track it. Deploy from another directory, or add --send-untracked ${shellQuote(path.shown)} to copy that data`,
      );
    // A single file, or a read-only directory without live data, is sent whether or not Git tracks its files.
    const sendsAll = local === "file" || (isReadOnly && !isLive);
    const inner = isReadOnly ? mountsInside(path) : [];
    return new Selection(
      {
        path: path.path,
        isReadOnly,
        isRequested,
        isCi: isAuto || Boolean(this.#context.io.env["CI"]),
        cachePath: cacheDirectoryOf(this.#context.io),
        untrackedPaths: sendsAll ? [{ path: path.path, except: [] }, ...sent] : sent,
        namedPaths: sent,
        hidden: hiddenNamesOf(path),
        dataInside: isReadOnly ? [] : dataInside.map((each) => relative(path.path, each)),
        mountPoints: new Map(
          inner.map(([name, { Type, Source = "" }]) => [name, (Type === "bind" && localKindOf(Source)) || "directory"]),
        ),
      },
      git,
    );
  }

  /** The version from before `down`, if it may have files in live data that this deploy must neither send nor delete. */
  async #withheldVersion({ stack, path }: PathState): Promise<string | undefined> {
    if (!this.#untrackedPaths.some(({ except }) => except.some((each) => pathsOverlap(each, path.path))))
      return undefined;
    const repository = storedRepository(stack, path.name);
    const stored = await this.#context.client.get<StoredImage[]>("/skep/v1/images", { query: { stack } });
    return stored
      .filter(({ ID, Ready }) => Ready && ID.startsWith(`${repository}@`))
      .sort((a, b) => Date.parse(b.CreatedAt) - Date.parse(a.CreatedAt))[0]?.ID;
  }

  async #isStoredAs(id: string, tag: string, { stack, path }: PathState): Promise<boolean> {
    const query = { name: `${storedRepository(stack, path.name)}:${tag}` };
    const [stored] = await this.#context.client.get<StoredImage[]>("/skep/v1/images", { query });
    return stored?.ID === id && stored.Ready && stored.Copies.some(({ Complete }) => Complete);
  }

  /** A copy replaces a checkout on the nodes, which may have untracked files such as keys. Resolves with warnings. */
  async #compareWithNodes({ path, local, isPreview }: PathState, selection: Selection): Promise<readonly string[]> {
    const { boundCheckout, shown } = path;
    if (localKindOf(path.path) === undefined)
      return [`${shown} is not in this checkout, so tasks get an empty directory`];
    if (boundCheckout === undefined || isPreview || local === "file") return [];
    const listed = await listOnNodes(boundCheckout, path, this.#context.client);
    selection.checkPlaceholders(listed, undefined, shown);
    if (listed === undefined)
      return [
        `${shown} replaces ${boundCheckout}, which its node did not list. The tasks no longer see any untracked files there`,
      ];
    const lacking = listed.filter((name) => !selection.entries.has(name) && !isDesktopMetadata(name));
    const { kept, dropped } = selection.git
      ? await sortMissing(lacking, undefined, selection)
      : { kept: [], dropped: lacking };
    const flag = `--send-untracked ${shellQuote(shown)}`;
    if (kept.length > 0)
      throw refusal(
        path,
        `the tasks would lose untracked files that only ${boundCheckout} has: ${listSome(kept, namesShownMax)}. To keep them, deploy once from that checkout with ${flag}. To drop them, add that flag here`,
      );
    return dropped.length === 0
      ? []
      : [`${shown} replaces ${boundCheckout}, so the tasks no longer see ${listSome(dropped, namesShownMax)}`];
  }
}

/**
 * An untracked file in a checkout on the server may be one that the server renews, such as a certificate. Tasks see that
 * in the directory itself, but not in a copy.
 */
function requireNoFrozenFiles(state: PathState, { git, entries }: Selection): void {
  const { path, found, local } = state;
  const isOnServer = state.isOnNode || (local === "file" && found.some(({ Having }) => Having > 0));
  // Only an automatic deploy (`isAuto`), or one that replaces a plain bind mount (`isBound`), is refused, and only if
  // the user has not asked to send these files.
  if (!git || !isOnServer || state.isRequested || state.isPreview || !(state.isAuto || path.isBound)) return;
  const names = [...entries].flatMap(([name, { type }]) => (type === "directory" || git.tracked.has(name) ? [] : name));
  if (names.length === 0) return;
  const shown = names.map((name) => (name ? `${path.shown}/${name}` : path.shown));
  throw refusal(
    path,
    `with a copy, the tasks would no longer see changes to the server's untracked files: ${listSome(shown, namesShownMax)}. ` +
      "If the server renews them, keep them outside the project, and mount them by their absolute path. " +
      `Otherwise add --send-untracked ${shellQuote(path.shown)}`,
  );
}

/** Whether the tasks can mount the nodes' own path, if the files cannot be sent. */
function mayStayOnNodes({ path, found, isPreview }: PathState, kind: MountPlan["kind"]): boolean {
  return kind === "copy" && !path.present && !isPreview && found.some(({ Having, Unknown }) => Having + Unknown > 0);
}

function openModesWarning({ shown }: ProjectPath, names: readonly string[]): readonly string[] {
  if (names.length === 0) return [];
  const list = listSome(
    names.map((name) => (name ? `${shown}/${name}` : shown)),
    namesShownMax,
  );
  return [
    `every user on the node can write ${list}, as in this checkout. To prevent that, run 'chmod go-w' on them, or mount ${shown} with :ro`,
  ];
}

function cacheDirectoryOf({ env: { XDG_CACHE_HOME: caches, HOME: home } }: CommandContext["io"]): string | undefined {
  return caches ? resolve(caches, "skep") : home ? resolve(home, ".cache/skep") : undefined;
}

function refusal({ services, shown }: ProjectPath, reason: string): CliError {
  return new CliError(
    `${services.at(-1)?.origin}: ${escapeControls(`cannot send ${shown}: ${reason}`)}.\nNothing was changed.`,
  );
}

const shownNames = ({ shown }: ProjectPath, names: readonly string[]) => names.map((name) => `${shown}/${name}`);
