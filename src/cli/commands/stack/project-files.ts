// Sends the files of the project that the nodes lack, and gives the mounts their images. A plan sends nothing.

import { readdirSync, statSync } from "node:fs";
import { append, messageOf, storedRepository } from "../../../base/index.js";
import type { Stack } from "../../../compose/index.js";
import type { Mount, PathPresence, Service, StoredImage } from "../../../docker/index.js";
import { folderPlaceholders } from "../../../model/index.js";
import type { CommandContext } from "../../command.js";
import { CliError, hasCode } from "../../errors.js";
import type { Archive } from "../../project-files/index.js";
import { warn } from "../volumes/words.js";
import { binds, judgeReadOnlyPath, mountsOf, notSentText, type ProjectPath, readOnlyPaths } from "./project-paths.js";
import { withContainer } from "./specs.js";

export interface FilesOptions {
  readonly isPlan: boolean;
  readonly isQuiet: boolean;
}

export class ProjectFiles {
  /** In a plan: the paths whose content the managers lack, by the name of each service that mounts them. */
  readonly unsent = new Map<string, string[]>();
  readonly #members: readonly Service[];
  readonly #options: FilesOptions;
  readonly #context: CommandContext;

  /** `members`: the stack's services in the swarm. */
  constructor(members: readonly Service[], options: FilesOptions, context: CommandContext) {
    this.#members = members;
    this.#options = options;
    this.#context = context;
  }

  /** Turns read-only bind mounts into mounts of sent files. */
  async withCopies<S extends Stack>(stack: S): Promise<S> {
    const paths = readOnlyPaths(stack, this.#members).filter(({ path, present }) => present ?? hasFiles(path));
    const found = await this.#locate(paths.filter(({ present }) => !present));
    let result = stack;
    for (const each of paths) {
      const choice = await this.#copyOf(each, found.get(each) ?? []);
      if (choice === undefined) continue;
      const Source = choice === "present" ? each.present : await this.#send(stack.name, each, choice);
      result = withMounts(result, each.path, ({ Target = "" }) =>
        Source ? { Type: "image", Source, Target, ReadOnly: true } : undefined,
      );
    }
    return result;
  }

  /** Undefined: the mounts get the node's own path. */
  async #copyOf(each: ProjectPath, found: readonly PathPresence[]): Promise<Archive | "present" | undefined> {
    const { path, shown, present, services } = each;
    const verdict = present ? "send" : judgeReadOnlyPath(each, found);
    if (verdict !== "send") return verdict === "leave" ? undefined : this.#warn(each, verdict.warning);
    if (kindOf(path) === undefined) {
      this.#warn(each, `${shown} does not exist here, so the mount keeps the files that were sent last`);
      return "present";
    }
    const { allEntries, pack, TooLarge } = await import("../../project-files/index.js");
    try {
      return await pack(path, allEntries(path));
    } catch (error) {
      const remedy = error instanceof TooLarge ? ". Put the files into the image, or into a volume" : "";
      const reason = `${messageOf(error)}${remedy}`;
      if (found.some(({ Having, Unknown }) => Having + Unknown > 0))
        return this.#warn(each, notSentText(shown, reason));
      throw new CliError(`${services.at(-1)?.origin}: cannot send ${shown}: ${reason}.\nNothing was changed.`);
    }
  }

  async #locate(paths: readonly ProjectPath[]): Promise<ReadonlyMap<ProjectPath, readonly PathPresence[]>> {
    const asked = paths.flatMap((each) => {
      const lists = each.services.map(({ spec }) => spec.TaskTemplate.Placement?.Constraints ?? []);
      return [...new Map(lists.map((list) => [list.join("\n"), list])).values()].map((list) => ({ each, list }));
    });
    const Paths = asked.map(({ each, list }) => ({ Name: each.path, Constraints: list }));
    const ask = () =>
      this.#context.client
        .post<PathPresence[]>("/skep/v1/folders/locate", { body: { Paths } })
        .catch((error: unknown) => {
          // @compat 0.5
          if (!hasCode(error, "unknown-route")) throw error;
          const Obstacle = "sending files needs a newer Skep on every manager";
          return Paths.map(({ Name }) => ({ Name, Having: 0, Lacking: 1, Unknown: 0, Obstacle }));
        });
    const answers = asked.length === 0 ? [] : await ask();
    return new Map(paths.map((each) => [each, answers.filter((_, at) => asked[at]?.each === each)]));
  }

  /** Resolves with the image. A plan gets the present image in place of a new one. */
  async #send(stack: string, each: ProjectPath, archive: Archive): Promise<string | undefined> {
    const { name, shown, present, services } = each;
    const query = { name: `${storedRepository(stack, name)}:${archive.tag}` };
    const [stored] = await this.#context.client.get<StoredImage[]>("/skep/v1/images", { query });
    const isStored = stored?.Ready && stored.Stack === stack && stored.Copies.some(({ Complete }) => Complete);
    if (isStored && (this.#options.isPlan || stored.ID === present)) return stored.ID;
    if (this.#options.isPlan) {
      for (const service of services) append(this.unsent, service.name, shown);
      return present;
    }
    const { Push } = await import("../../images/index.js");
    const images = [{ name, tag: archive.tag, title: `Files ${shown}`, platforms: [archive] }];
    const [pushed] = await new Push({ stack, images, isQuiet: this.#options.isQuiet }, this.#context).run();
    return pushed?.ID;
  }

  #warn({ services }: ProjectPath, text: string): undefined {
    warn([`${services.at(-1)?.origin}: ${text}`], this.#context.world);
    return undefined;
  }
}

/** Replaces each bind mount of the path. Undefined leaves it out. */
function withMounts<S extends Stack>(stack: S, path: string, change: (mount: Mount) => Mount | undefined): S {
  const services = stack.services.map((service) => {
    const mounts = mountsOf(service.spec);
    if (!mounts.some(binds(path))) return service;
    const Mounts = mounts.flatMap((mount) => (binds(path)(mount) ? (change(mount) ?? []) : mount));
    return { ...service, spec: withContainer(service.spec, { Mounts }) };
  });
  return { ...stack, services };
}

/** A folder that this user may not read counts too, so that the user hears of it. */
function hasFiles(path: string): boolean {
  try {
    const kind = kindOf(path);
    return kind === "folder" ? readdirSync(path).some((name) => !folderPlaceholders.has(name)) : kind === "file";
  } catch {
    return true;
  }
}

function kindOf(path: string): "file" | "folder" | undefined {
  try {
    const stats = statSync(path);
    return stats.isDirectory() ? "folder" : stats.isFile() ? "file" : undefined;
  } catch {
    return undefined;
  }
}
