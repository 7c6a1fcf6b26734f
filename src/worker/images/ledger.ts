// Records which images Skep has pulled onto this host, and which tags it has set, so that garbage collection never
// removes a user's own image. If the file is lost or damaged, all images count as the user's.

import { type Disk, engineNameOf, familiarImage, isRecord, parseImage, tryParseJson } from "../../base/index.ts";
import type { StoredImage } from "../../engine/index.ts";
import { imageKey } from "../../model/index.ts";

const fileName = "pulled-images.json";
/** Pulled images that a node remembers. */
const entriesMax = 10_000;
const namesMax = 100;

export type LedgerFiles = Pick<Disk, "readFile" | "replaceFile">;

interface Entry {
  readonly id: string;
  /** The references by which Skep pulled the image. */
  readonly names: readonly string[];
  /** The tags that Skep has set, as `imageKey` writes them. */
  readonly tags?: readonly string[];
  /** The stacks whose tasks have used the image. "" stands for the services without a stack. */
  readonly stacks?: readonly string[];
  /** Wall time. It only orders the images. */
  usedMs: number;
}

export class ImageLedger {
  readonly #files: LedgerFiles;
  readonly #entries = new Map<string, Entry>();
  #isSaved = true;
  #saving = Promise.resolve(true);

  constructor(files: LedgerFiles) {
    this.#files = files;
  }

  async load(): Promise<void> {
    const data = await this.#files.readFile(fileName).catch(() => undefined);
    const list = data && tryParseJson(Buffer.from(data).toString());
    if (Array.isArray(list)) for (const entry of list.filter(isEntry)) this.#entries.set(entry.id, entry);
  }

  /** Resolves with whether the file is up to date. After a failure, as on a full disk, the next call writes again. */
  save(): Promise<boolean> {
    this.#saving = this.#saving.then(async () => {
      if (this.#isSaved) return true;
      this.#isSaved = true;
      try {
        await this.#files.replaceFile(fileName, Buffer.from(JSON.stringify([...this.#entries.values()])));
        return true;
      } catch {
        this.#isSaved = false;
        return false;
      }
    });
    return this.#saving;
  }

  /** `before`: the same image before the pull, if the engine had it. */
  notePull(id: string, name: string, before: StoredImage | undefined, nowMs: number): void {
    const known = this.#entries.get(id);
    // The pull added nothing of Skep's if the image was the user's, or already had this name.
    if (before && (!known || before.names.some((each) => imageKey(each) === imageKey(name)))) return;
    if (!known && this.#entries.size >= entriesMax) return;
    const names = [...new Set([...(known?.names ?? []), name])].slice(0, namesMax);
    this.#entries.set(id, { ...known, id, names, usedMs: nowMs });
    this.#isSaved = false;
  }

  noteStack(name: string, stack: string): void {
    const key = imageKey(name);
    for (const { stacks = [], ...entry } of this.#entries.values()) {
      const isNew = stacks.length < namesMax && !stacks.includes(stack);
      if (isNew && entry.names.map(imageKey).includes(key)) this.#replace({ ...entry, stacks: [...stacks, stack] });
    }
  }

  isOnlyOf(id: string, stack: string): boolean {
    const { stacks = [] } = this.#entries.get(id) ?? {};
    return stacks.length === 1 && stacks[0] === stack;
  }

  /** The images that Skep has given this tag. There are two only while the tag moves from one to the other. */
  idsTagged(tag: string): readonly string[] {
    return [...this.#entries.values()].flatMap(({ id, tags }) => (tags?.includes(tag) ? id : []));
  }

  /** False: Skep has not pulled the image, so it must not tag it. */
  noteTag(id: string, tag: string): boolean {
    const entry = this.#entries.get(id);
    const tags = [...new Set([...(entry?.tags ?? []), tag])];
    if (entry === undefined || tags.length > namesMax) return false;
    this.#replace({ ...entry, tags });
    return true;
  }

  /** The tag has moved to the image `except`. */
  forgetTag(tag: string, except: string): void {
    for (const entry of [...this.#entries.values()])
      if (entry.id !== except && entry.tags?.includes(tag))
        this.#replace({ ...entry, tags: entry.tags.filter((each) => each !== tag) });
  }

  /** Treats a tag that Skep has set like one that it has pulled. Returns whether there was such a tag. */
  handOver(tag: string): boolean {
    const tagged = [...this.#entries.values()].filter(({ tags }) => tags?.includes(tag));
    for (const { tags = [], names, ...entry } of tagged)
      this.#replace({ ...entry, names: [...names, tag].slice(0, namesMax), tags: tags.filter((each) => each !== tag) });
    return tagged.length > 0;
  }

  #replace(entry: Entry): void {
    this.#entries.set(entry.id, entry);
    this.#isSaved = false;
  }

  /** Notes which images are in use. The next pull or removal saves the times. */
  noteUse(isUsed: (key: string) => boolean, nowMs: number): void {
    for (const entry of this.#entries.values()) if (entry.names.map(imageKey).some(isUsed)) entry.usedMs = nowMs;
  }

  /** Lists the images, and forgets those that are gone: a user may bring them back. */
  async reconcile(list: () => Promise<readonly StoredImage[]>): Promise<readonly StoredImage[]> {
    const known = [...this.#entries.values()];
    const images = await list();
    const ids = new Set(images.map(({ id }) => id));
    for (const entry of known) if (!ids.has(entry.id) && this.#entries.get(entry.id) === entry) this.forget(entry.id);
    return images;
  }

  forget(id: string): void {
    if (this.#entries.delete(id)) this.#isSaved = false;
  }

  /** The images that Skep pulled and that nobody else has named, the longest unused first. */
  own(images: readonly StoredImage[]): readonly StoredImage[] {
    const usedMs = ({ id }: StoredImage): number => this.#entries.get(id)?.usedMs ?? 0;
    return images.filter((image) => isOwn(image, this.#entries.get(image.id))).sort((a, b) => usedMs(a) - usedMs(b));
  }
}

/** Whether Skep pulled or set all of its names. A pull by tag also gives the image a digest in the same repository. */
function isOwn({ names }: StoredImage, entry: Entry | undefined): boolean {
  if (entry === undefined) return false;
  const keys = [...entry.names.map(imageKey), ...(entry.tags ?? [])];
  const repositories = entry.names.map(repositoryOf);
  return names.every((name) =>
    name.includes("@") ? repositories.includes(repositoryOf(name)) : keys.includes(imageKey(name)),
  );
}

export function repositoryOf(name: string): string {
  const image = parseImage(engineNameOf(name));
  return image ? familiarImage({ ...image, tag: undefined, digest: undefined }) : name;
}

function isEntry(value: unknown): value is Entry {
  if (!isRecord(value) || typeof value["id"] !== "string" || typeof value["usedMs"] !== "number") return false;
  const isTexts = (list: unknown) => Array.isArray(list) && list.every((name) => typeof name === "string");
  return isTexts(value["names"]) && isTexts(value["tags"] ?? []) && isTexts(value["stacks"] ?? []);
}
