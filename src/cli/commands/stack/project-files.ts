// Sends the files of the project that the nodes lack, and gives the mounts their images. A plan sends nothing.

import { append, escapeControls, listSome, messageOf, storedRepository } from "../../../base/index.js";
import type { Stack } from "../../../compose/index.js";
import type { Service, StoredImage } from "../../../docker/index.js";
import { folderPlaceholders, isWithin } from "../../../model/index.js";
import type { CommandContext } from "../../command.js";
import { CliError } from "../../errors.js";
import type { Archive } from "../../project-files/index.js";
import { warn } from "../volumes/words.js";
import { hasLocalFiles, localKindOf, locatePaths } from "./path-presence.js";
import {
  isLaid,
  judgeCopy,
  judgeLaying,
  notSentText,
  type ProjectPath,
  projectPaths,
  readOnlyRemedy,
  withBinds,
} from "./project-paths.js";

export interface FilesOptions {
  /** The stack as its file has it. */
  readonly read: Stack;
  /** The stack's services in the swarm. */
  readonly members: readonly Service[];
  readonly isPlan: boolean;
  readonly isQuiet: boolean;
}

export class ProjectFiles {
  /** In a plan: the paths whose content the managers lack, by the name of each service that mounts them. */
  readonly unsent = new Map<string, string[]>();
  /** The folders of the nodes that get sent files. */
  readonly laid = new Set<string | undefined>();
  readonly #options: FilesOptions;
  readonly #context: CommandContext;

  constructor(options: FilesOptions, context: CommandContext) {
    this.#options = options;
    this.#context = context;
  }

  /** Turns read-only bind mounts into mounts of sent files. Call it before the change of the data is judged. */
  async withCopies<S extends Stack>(given: S): Promise<S> {
    let stack = await this.#withEarlierFolders(given);
    const paths = this.#pathsIn(stack).filter(({ isWritten }) => !isWritten);
    const asked = paths.filter(({ present }) => present?.Type !== "image");
    const found = await locatePaths(asked, this.#context.client);
    for (const each of paths) {
      const verdict = judgeCopy(each, found(each));
      if (typeof verdict === "object") this.#warn(each, verdict.warning);
      if (verdict !== "send") continue;
      const mayStay = found(each).some(({ Having, Unknown }) => Having + Unknown > 0);
      const archive = localKindOf(each.path) ? await this.#pack(each, undefined, mayStay) : this.#keep(each);
      if (archive === undefined) continue;
      const Source = await this.#send(each, archive);
      stack = withBinds(stack, ({ Source: path, Target = "" }) => {
        if (path !== each.source) return undefined;
        return Source ? [{ Type: "image", Source, Target, ReadOnly: true }] : [];
      });
    }
    return stack;
  }

  /** Gives the other bind mounts the files that Git tracks. Call it when each mount has its final folder. */
  async withLaidFiles<S extends Stack>(given: S): Promise<S> {
    let stack = given;
    const paths = this.#pathsIn(stack).filter((each) => each.isWritten || isLaid(each));
    const asked = paths.filter((each) => !isLaid(each));
    const found = await locatePaths(asked, this.#context.client);
    for (const each of paths) {
      const verdict = judgeLaying(each, found(each), stack.name);
      if (verdict === "leave") continue;
      const archive = await this.#packTracked(each, verdict === "send" ? undefined : verdict.warning);
      const Files = archive && (await this.#send(each, archive));
      if (archive) this.laid.add(each.source);
      if (archive && !each.present)
        this.#warn(each, `tasks may write ${each.shown}, so it cannot move to another node. ${readOnlyRemedy}`);
      if (Files)
        stack = withBinds(stack, (mount) => (mount.Source === each.source ? [{ ...mount, Files }] : undefined));
    }
    return stack;
  }

  #pathsIn(stack: Stack): readonly ProjectPath[] {
    const { read, members } = this.#options;
    return projectPaths(read, stack, members).filter(({ path, present }) => present ?? hasLocalFiles(path));
  }

  /** Sent files go on into the folder of the first checkout, unless somebody has put files at the new path. */
  async #withEarlierFolders<S extends Stack>(stack: S): Promise<S> {
    const moved = this.#pathsIn(stack).filter((each) => each.present?.Files && !isLaid(each));
    const found = await locatePaths(moved, this.#context.client);
    const kept = moved
      .filter((each) => found(each).every(({ Having }) => Having === 0))
      .sort((a, b) => b.path.length - a.path.length);
    return withBinds(stack, (mount) => {
      const { Source = "" } = mount;
      const above = kept.find(({ path }) => isWithin(Source, path));
      return above && [{ ...mount, Source: above.present?.Source + Source.slice(above.path.length) }];
    });
  }

  /** Undefined: nothing is sent. `obstacle` matters only if the project has files at that path. */
  async #packTracked(each: ProjectPath, obstacle: string | undefined): Promise<Archive | "present" | undefined> {
    const { path, shown } = each;
    if (localKindOf(path) === undefined) return isLaid(each) ? this.#keep(each) : undefined;
    const { trackedFiles } = await import("../../project-files/index.js");
    const tracked = await trackedFiles(path, this.#context.world);
    const hasTracked = tracked?.names.some((name) => !folderPlaceholders.has(name));
    if (obstacle) return hasTracked === false ? undefined : this.#warn(each, obstacle);
    if (tracked === undefined) {
      const reason = `only files that Git tracks reach a writable mount. Deploy from a Git checkout. ${readOnlyRemedy}`;
      this.#warn(
        each,
        isLaid(each) ? `${shown} keeps the files that were sent last: ${reason}` : notSentText(shown, reason),
      );
      return isLaid(each) ? "present" : undefined;
    }
    const isFile = localKindOf(path) === "file";
    const left = isFile && !hasTracked ? [shown] : tracked.untracked.map((name) => `${shown}/${name}`);
    if (left.length > 0)
      this.#warn(
        each,
        `Git does not track ${listSome(left, 3)}, and a writable mount gets only tracked files. Use 'git add'. ${readOnlyRemedy}`,
      );
    if (hasTracked || (isLaid(each) && !isFile)) return this.#pack(each, tracked.names, false);
    if (left.length === 0) this.#note(`Files ${shown}: not sent, because Git ignores them`);
    return isLaid(each) ? "present" : undefined;
  }

  /** `names`: undefined for all files. `mayStay`: a node may have the path, so a failure is only a warning. */
  async #pack(each: ProjectPath, names: readonly string[] | undefined, mayStay: boolean): Promise<Archive | undefined> {
    const { path, shown, services } = each;
    const { allEntries, namedEntries, pack, TooLarge } = await import("../../project-files/index.js");
    try {
      return await pack(path, names ? namedEntries(path, names) : allEntries(path));
    } catch (error) {
      const remedy = error instanceof TooLarge ? ". Put the files into the image, or into a volume" : "";
      const reason = `${messageOf(error)}${remedy}`;
      if (mayStay) return this.#warn(each, notSentText(shown, reason));
      throw new CliError(`${services.at(-1)?.origin}: cannot send ${shown}: ${reason}.\nNothing was changed.`);
    }
  }

  #keep(each: ProjectPath): "present" {
    this.#warn(each, `${each.shown} does not exist here, so the mount keeps the files that were sent last`);
    return "present";
  }

  /** Resolves with the image. A plan gets the present image in place of a new one. */
  async #send(each: ProjectPath, archive: Archive | "present"): Promise<string | undefined> {
    const [{ name, shown, services }, { read, isPlan, isQuiet }] = [each, this.#options];
    const present = each.present?.Files ?? each.present?.Source;
    if (archive === "present") return present;
    const query = { name: `${storedRepository(read.name, name)}:${archive.tag}` };
    const [stored] = await this.#context.client.get<StoredImage[]>("/skep/v1/images", { query });
    const isStored = stored?.Ready && stored.Stack === read.name && stored.Copies.some(({ Complete }) => Complete);
    if (isStored && (isPlan || stored.ID === present)) return stored.ID;
    if (isPlan) {
      for (const service of services) append(this.unsent, service.name, shown);
      return present;
    }
    const { Push } = await import("../../images/index.js");
    const images = [{ name, tag: archive.tag, title: `Files ${escapeControls(shown)}`, platforms: [archive] }];
    const [pushed] = await new Push({ stack: read.name, images, isQuiet }, this.#context).run();
    return pushed?.ID;
  }

  #note(text: string): void {
    if (!this.#options.isQuiet) this.#context.world.stderr.write(`${escapeControls(text)}\n`);
  }

  #warn({ services }: ProjectPath, text: string): undefined {
    warn([`${services.at(-1)?.origin}: ${escapeControls(text)}`], this.#context.world);
    return undefined;
  }
}
