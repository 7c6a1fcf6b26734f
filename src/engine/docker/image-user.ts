// Resolves the user that a container would run as, from the image's USER, /etc/passwd and /etc/group.

import { posix } from "node:path";
import { engineNameOf, SwarmError } from "../../base/index.ts";
import type { UserIds, UserQuery } from "../engine.ts";
import { object, text } from "./json.ts";

export interface ImageUserCalls {
  /** Undefined: the engine lacks the image. */
  inspectImage(image: string, signal: AbortSignal): Promise<unknown>;
  create(name: string, body: object, signal: AbortSignal): Promise<string>;
  remove(idOrName: string, signal: AbortSignal): Promise<void>;
  /** A tar archive of the path. Undefined: it does not exist. */
  archive(id: string, path: string, signal: AbortSignal): Promise<Buffer | undefined>;
}

const cachedMax = 256;
const symlinksMax = 8;
const blockBytes = 512;

export class ImageUsers {
  readonly #calls: ImageUserCalls;
  /** By image ID and user. */
  readonly #cache = new Map<string, UserIds | undefined>();

  constructor(calls: ImageUserCalls) {
    this.#calls = calls;
  }

  async resolve(query: UserQuery, signal: AbortSignal): Promise<UserIds | undefined> {
    const image = object(await this.#calls.inspectImage(query.image, signal));
    // A task that already has a container can do without its image, whose tag may have been removed since.
    if (!image["Id"] && !query.hasContainer) throw new SwarmError("NotFound", `No such image: ${query.image}`);
    const user = query.user || text(object(image["Config"])["User"]);
    // Root ("" or "0") and numeric IDs such as "1000:1000" need no files. Without the image there are none to read.
    if (!image["Id"] || /^(0?|\d+:\d+)$/.test(user)) return userIdsOf(user, "", "");
    const key = `${text(image["Id"])} ${user}`;
    if (this.#cache.has(key)) return this.#cache.get(key);
    const ids = await this.#lookUp({ ...query, user }, signal);
    if (this.#cache.size >= cachedMax) this.#cache.clear();
    this.#cache.set(key, ids);
    return ids;
  }

  /** The engine serves an image's files only through a container. This one is never started. */
  async #lookUp({ image, user, name }: UserQuery, signal: AbortSignal): Promise<UserIds | undefined> {
    const body = { Image: engineNameOf(image), Entrypoint: ["true"], HostConfig: { NetworkMode: "none" } };
    // A daemon that was killed here has left the container.
    await this.#calls.remove(name, signal);
    // An aborted create could finish after the removal.
    const { signal: never } = new AbortController();
    const id = await this.#calls.create(name, body, never);
    try {
      const passwd = await this.#read(id, "/etc/passwd", signal);
      return userIdsOf(user, passwd, user.includes(":") ? await this.#read(id, "/etc/group", signal) : "");
    } finally {
      await this.#calls.remove(id, never);
    }
  }

  async #read(id: string, path: string, signal: AbortSignal, depth = 0): Promise<string> {
    const { content = "", target } = firstEntryOf((await this.#calls.archive(id, path, signal)) ?? Buffer.alloc(0));
    if (target === undefined || depth >= symlinksMax) return content;
    return this.#read(id, posix.resolve(posix.dirname(path), target), signal, depth + 1);
  }
}

/** Applies Docker's rules to `USER[:GROUP]`. Undefined: a name is unknown, so the engine will refuse the start. */
export function userIdsOf(spec: string, passwd: string, groups: string): UserIds | undefined {
  const [name, group] = spec.split(":");
  const user = name || "0";
  const find = (file: string, key: string) =>
    file
      .split("\n")
      .map((line) => line.trim().split(":"))
      .find((fields) => fields[isId(key) ? 2 : 0] === key);
  const [, , uid = user, primaryGid = "0"] = find(passwd, user) ?? [];
  const gid = group ? (find(groups, group)?.[2] ?? group) : primaryGid;
  return isId(uid) && isId(gid) ? { uid: Number(uid), gid: Number(gid) } : undefined;
}

const isId = (word: string): boolean => /^\d+$/.test(word) && Number(word) < 2 ** 31;

/** Returns the first file's content, or the first symbolic link's target, from a tar archive. */
function firstEntryOf(archive: Buffer): { readonly content?: string; readonly target?: string } {
  for (let at = 0; at + blockBytes <= archive.length;) {
    const field = (from: number, length: number) =>
      archive.toString("utf8", at + from, at + from + length).split("\0", 1)[0] ?? "";
    // A tar header has the size at byte 124, the type at 156 and a link's target at 157. Type "2" is a symbolic link,
    // and type "x" an extended header, which is skipped.
    const size = Math.max(0, Number.parseInt(field(124, 12), 8) || 0);
    if (field(156, 1) === "2") return { target: field(157, 100) };
    if (field(156, 1) !== "x") return { content: field(blockBytes, size) };
    at += blockBytes * (1 + Math.ceil(size / blockBytes));
  }
  return {};
}
