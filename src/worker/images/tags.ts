// Gives the images of Compose projects the tags of their files, as a pull by Docker Compose would. A node pulls by
// digest, which sets no tag, so `docker save` would not find the image, and `docker image prune` would delete it.
// The leader asks for it with the default `image-tags`.
//
// 1. Skep sets a tag only if the engine lacks it, or if Skep has set it before. It never moves a user's tag.
// 2. A user's tag makes a new project run that image without asking the registry. Skep's tag must not, so the ledger
//    records it, on disk, before the engine has it.
// 3. Once a task has run the tag without a digest, the tag counts as the user's. Moving it would change that service.
// 4. The same holds once the user has pulled the tag. If the image was up to date, only the engine's event shows that.

import { type Clock, familiarImage, isStoredImage, type Log, messageOf, parseImage, sleep } from "../../base/index.ts";
import type { ImageStore } from "../../engine/index.ts";
import type { TaskAssignment } from "../../gen/skep/v1/dispatcher.ts";
import { MountType } from "../../gen/skep/v1/specs.ts";
import { defaultsLabel, imageKey, stackIn } from "../../model/index.ts";
import type { ImageLedger, LedgerFiles } from "./ledger.ts";
import { SeenTags } from "./seen-tags.ts";

const resubscribeMs = 1_000;

type TaggedTask = Pick<TaskAssignment, "spec" | "serviceName" | "serviceLabels" | "deployerStacks" | "tagsImage">;

interface TagModules {
  readonly images: Pick<ImageStore, "idOf" | "tag" | "pulls">;
  readonly files: LedgerFiles;
  readonly clock: Clock;
  readonly log: Log;
}

export class ImageTags {
  readonly seen: SeenTags;
  readonly #ledger: ImageLedger;
  readonly #loaded: Promise<void>;
  readonly #modules: TagModules;
  /** One change at a time, because each reads the tag before it moves it. */
  #queue: Promise<void> = Promise.resolve();

  constructor(ledger: ImageLedger, loaded: Promise<void>, modules: TagModules) {
    this.seen = new SeenTags(modules.files);
    this.#ledger = ledger;
    this.#loaded = loaded;
    this.#modules = modules;
  }

  /** Whether the engine knows this name only because Skep has set the tag. */
  async isOwn(image: string, signal: AbortSignal): Promise<boolean> {
    await this.#loaded;
    const ids = this.#ledger.idsTagged(imageKey(image));
    return ids.length > 0 && ids.includes((await this.#modules.images.idOf(image, signal)) ?? "");
  }

  /** Call it once the task's container exists. Never rejects, because the task needs no tag. */
  async noteContainer(task: TaggedTask, signal: AbortSignal, isNew = true): Promise<void> {
    await this.#loaded;
    this.#ledger.noteStack(task.spec?.container?.image ?? "", stackIn(task.serviceLabels) ?? "");
    await this.#tag(task, signal);
    await this.noteSeen(task, signal, isNew);
  }

  /** Notes what the task's tags name, unless that is known. A new container has what its plain tags name now. */
  noteSeen({ spec, serviceName, serviceLabels }: TaggedTask, signal: AbortSignal, isNew = false): Promise<void> {
    if (serviceLabels[defaultsLabel] !== "compose") return Promise.resolve();
    const { images, log } = this.#modules;
    const { image: own = "", mounts = [] } = spec?.container ?? {};
    const mounted = mounts.flatMap(({ type, source }) => (type === MountType.IMAGE ? source : []));
    const note = async () => {
      for (const image of [own, ...mounted].filter((each) => !isStoredImage(each))) {
        const [tag = "", digest] = image.split("@");
        if ((isNew && digest === undefined) || (await this.seen.idFor(serviceName, image)) === undefined)
          await this.seen.note(serviceName, image, (await images.idOf(tag, signal)) ?? "");
      }
    };
    this.#queue = this.#queue
      .then(note)
      .catch((error: unknown) => log.debug("tags of a task not noted", { error: messageOf(error) }));
    return this.#queue;
  }

  #tag(task: TaggedTask, signal: AbortSignal): Promise<void> {
    const image = task.spec?.container?.image ?? "";
    const tag = tagFor(task);
    if (tag === undefined) return this.handOver(image);
    this.#queue = this.#queue
      .then(() => this.#set(tag, image, signal))
      .catch((error: unknown) => {
        // @log The task runs anyway. `docker images` shows its image without a tag.
        if (!signal.aborted) this.#modules.log.warn("image not tagged", { image: tag, error });
      });
    return this.#queue;
  }

  /** Hands over each tag that is pulled, until the signal aborts. */
  async followPulls(signal: AbortSignal): Promise<void> {
    const { images, clock, log } = this.#modules;
    while (images.pulls) {
      try {
        for await (const name of images.pulls(signal)) await this.handOver(name);
      } catch (error) {
        log.debug("events of images ended", { error: messageOf(error) });
      }
      await sleep(clock, resubscribeMs, signal);
    }
  }

  /** Makes the tag the user's, if the name is one that Skep has set. */
  async handOver(image: string): Promise<void> {
    await this.#loaded;
    if (this.#ledger.handOver(imageKey(image))) await this.#ledger.save();
  }

  async #set(tag: string, image: string, signal: AbortSignal): Promise<void> {
    const { images } = this.#modules;
    await this.#loaded;
    const [id, tagged] = await Promise.all([images.idOf(image, signal), images.idOf(tag, signal)]);
    if (id === undefined || id === tagged) return;
    // The tag is the user's, so it stays (rule 1). Otherwise the ledger is saved before the tag is set (rule 2).
    if (tagged !== undefined && !this.#ledger.idsTagged(tag).includes(tagged)) return;
    if (!this.#ledger.noteTag(id, tag) || !(await this.#ledger.save())) return;
    await images.tag(id, tag, signal);
    this.#ledger.forgetTag(tag, id);
    await this.#ledger.save();
  }
}

/**
 * The file's name of an image that a deploy has pinned. As under Compose, a digest in the file sets no tag. Neither does
 * a deployer that is limited to some stacks, because all users of the engine share its tags.
 */
function tagFor({ spec, serviceLabels, deployerStacks, tagsImage }: TaggedTask): string | undefined {
  if (!tagsImage) return undefined;
  const name = spec?.container?.image ?? "";
  const image = parseImage(name);
  if (serviceLabels[defaultsLabel] !== "compose" || deployerStacks || isStoredImage(name)) return undefined;
  if (image?.digest === undefined || image.tag === undefined) return undefined;
  const tag = familiarImage({ ...image, digest: undefined });
  return imageKey(serviceLabels["com.docker.stack.image"] ?? "") === tag ? tag : undefined;
}
