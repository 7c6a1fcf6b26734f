// Creates the missing source directories of bind mounts, and their parents. It remembers which of them no task owns
// yet, so that a later task gets the owner and the mode that it would have got by starting first.
//
// A task *claims* a directory if it needs to own it. For example, `nginx` reads `./www`, and `php` writes it as
// user 33:
//
// 1. `nginx` starts first. The directory is created, and recorded as `unclaimed`.
// 2. `php` starts and claims it, so user 33 becomes its owner.
// 3. Another writer takes it over only if its task was created before that of `php`, which is its *seniority*.

import { lstat, opendir } from "node:fs/promises";
import { dirname, join } from "node:path";
import { sentRootName } from "../../../model/index.ts";
import { Semaphore } from "../../tasks/semaphore.ts";
import { type Claimant, isSenior, type Owner } from "../ownership.ts";
import { ignoring } from "./entries.ts";
import { birthOf, PathRecords } from "./records.ts";
import { sharedCalls } from "./shared-calls.ts";
import { onThread } from "./thread.ts";
import { Tree, temporaryPrefix } from "./tree.ts";

/** The mode that the engine gives a missing directory. */
export const createdMode = 0o755;
const hostRoot: Owner = { uid: 0, gid: 0 };

interface CreatedRecord {
  /** The directory's birth time, which tells it from a later one at the same path. */
  readonly birth: string;
  readonly owner: Claimant;
  /** `parent`: no task has mounted it. `unclaimed`: none of its tasks needs to own it. */
  readonly use: "parent" | "unclaimed" | "claimed";
  /**
   * The service that writes the directory as root, and so has not claimed it. If that service later runs as another
   * user, it does not claim the directory either, because the files in it belong to root.
   */
  readonly writer?: string | undefined;
}

export class CreatedDirectories {
  readonly #records: PathRecords<CreatedRecord>;
  readonly #turns = new Semaphore(() => 1);
  readonly #createParent = sharedCalls((path) => this.#inTurn(() => this.#create(path, hostRoot, "parent")));

  constructor(recordsDirectory: string) {
    this.#records = new PathRecords(recordsDirectory);
  }

  createParents(path: string): Promise<void> {
    return this.#createParent(dirname(path));
  }

  create(path: string, owner: Claimant, claims: boolean, writer?: string): Promise<void> {
    return this.#inTurn(() => this.#createOrClaim(path, owner, claims, writer));
  }

  /** Two mounts may need the same parent. */
  #inTurn<T>(work: () => Promise<T>): Promise<T> {
    return this.#turns.run(0, work, new AbortController().signal);
  }

  async #createOrClaim(path: string, owner: Claimant, claims: boolean, writer?: string): Promise<void> {
    const use = claims ? "claimed" : "unclaimed";
    const record = await this.unclaimedRecordOf(path, claims ? owner.seniority : undefined);
    // The directory is missing, or it is the user's or claimed already. `#create` leaves an existing one alone.
    if (record === undefined) return this.#create(path, owner, use, writer);
    if (!claims) {
      if (writer && !record.writer) await this.#records.write(path, { ...record, use, writer });
      return;
    }
    if (writer && writer === record.writer) return;
    await using tree = new Tree(path, owner, () => createdMode);
    await tree.takeFrom(record.owner, sentRootName);
    await tree.flush();
    await this.#records.write(path, { ...record, owner, use });
  }

  /** Waits for a directory that is being created, because its record comes last. */
  async isUnclaimed(path: string, seniority?: string): Promise<boolean> {
    await this.#inTurn(() => Promise.resolve());
    return (await this.unclaimedRecordOf(path, seniority)) !== undefined;
  }

  /**
   * Undefined: Skep did not create it, or it is claimed. With `seniority`, the claim of a younger task does not count.
   */
  async unclaimedRecordOf(path: string, seniority?: string): Promise<CreatedRecord | undefined> {
    const record = await this.#read(path);
    const isTaken = record?.use === "claimed" && !isSenior({ seniority }, record.owner);
    return isTaken ? undefined : record;
  }

  /**
   * Whether the directory exists only to hold other mounts. `isSynced` tells whether a path is a bind mount that a
   * deploy fills with project files.
   */
  async isOnlyParent(path: string, isSynced: (path: string) => Promise<boolean>): Promise<boolean> {
    return (await this.#read(path))?.use === "parent" && this.holdsOnlyMounts(path, isSynced);
  }

  /**
   * Like `isOnlyParent`, but also true if a task that only reads the directory has mounted it, before the tasks of the
   * mounts inside it started.
   */
  async isReadParent(path: string, isSynced: (path: string) => Promise<boolean>): Promise<boolean> {
    const record = await this.#read(path);
    const isRead = record?.use === "unclaimed" && !record.writer && !(await onThread("isMissingOrEmpty", path));
    if (!isRead && record?.use !== "parent") return false;
    return this.holdsOnlyMounts(path, isSynced);
  }

  async holdsOnlyMounts(path: string, isSynced: (path: string) => Promise<boolean>): Promise<boolean> {
    for await (const { name } of await opendir(path)) {
      if (name.startsWith(temporaryPrefix)) continue;
      const child = join(path, name);
      const use = (await this.#read(child))?.use;
      const isMount = use === "claimed" || use === "unclaimed" || (await isSynced(child));
      if (!isMount && !(await this.isOnlyParent(child, isSynced))) return false;
    }
    return true;
  }

  prune(): Promise<void> {
    return this.#records.prune();
  }

  async #create(path: string, owner: Claimant, use: CreatedRecord["use"], writer?: string): Promise<void> {
    if (await lstat(path).catch(ignoring("ENOENT"))) return;
    await this.#create(dirname(path), hostRoot, "parent");
    await using tree = new Tree(path, owner, () => createdMode);
    await tree.makeDirectory(sentRootName);
    await tree.flush();
    await this.#records.write(path, { birth: await birthOf(path), owner, use, writer });
  }

  async #read(path: string): Promise<CreatedRecord | undefined> {
    const record = await this.#records.read(path);
    return record && record.birth === (await birthOf(path)) ? record : undefined;
  }
}
