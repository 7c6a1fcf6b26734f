// A restic in memory, for tests and the simulator. It has the rules of the real one about passwords and failures.

import { SwarmError } from "../base/index.ts";
import type { Repository, UploadedSnapshot } from "../gen/skep/v1/transfer.ts";
import {
  type BackupSnapshot,
  bySnapshotOrder,
  type CreatedRepository,
  type DraftPass,
  isVolumeRepository,
  type ListCall,
  type PointCall,
  type Restic,
  type ResticCall,
  type SaveCall,
  type SavedDraft,
  type SavedFile,
  type SavedName,
  type SnapshotFacts,
} from "../model/index.ts";
import { placeOf, ResticFailure } from "./failures.ts";

/** Turns the directories of one host into bytes, and back. */
export interface MemoryDirectories {
  read(path: string): Uint8Array;
  write(path: string, content: Uint8Array): void;
}

interface Content {
  readonly content: Uint8Array;
  readonly attachment?: string | undefined;
}

interface Stored {
  readonly passwords: Set<string>;
  readonly snapshots: Map<string, Content & { readonly snapshot: BackupSnapshot }>;
}

interface Storage {
  /** By `URL/NAME`. */
  readonly repositories: Map<string, Stored>;
  /** Runs before each call, and may wait or throw. */
  before: (method: keyof Restic, repository: Repository, signal: AbortSignal) => void | Promise<void>;
  snapshotCount: number;
}

/** A saved directory appears as one file of this name, which has the directory's bytes. */
const fileName = "content";
const noDirectories: MemoryDirectories = { read: () => new Uint8Array(), write: () => {} };

export class MemoryRestic implements Restic {
  readonly storage: Storage;
  readonly #directories: MemoryDirectories;
  /** The last draft of each repository. */
  readonly #drafts = new Map<Stored, Content>();

  /** Hosts that get the same `storage` reach the same targets. */
  constructor(
    directories = noDirectories,
    storage: Storage = { repositories: new Map(), before: () => {}, snapshotCount: 0 },
  ) {
    this.#directories = directories;
    this.storage = storage;
  }

  async requireUsable(): Promise<void> {}

  async interruptedRepositories(): Promise<readonly string[]> {
    return [];
  }

  async removeDeadLocks(): Promise<void> {}

  nodePassword(recoveryKey: string, name: string): string {
    const sum = Buffer.from(recoveryKey).reduce((hash, byte) => (hash * 31 + byte) >>> 0, 0);
    return `${name}-${sum}`;
  }

  async create(repository: Repository, signal: AbortSignal): Promise<CreatedRepository> {
    const { repositories } = this.storage;
    const { name, password } = repository;
    await this.storage.before("create", repository, signal);
    const isNew = !repositories.has(placeOf(repository));
    if (isNew) repositories.set(placeOf(repository), { passwords: new Set([password]), snapshots: new Map() });
    const { passwords } = this.#find(repository);
    if (!isVolumeRepository(name)) return { isNew, nodeKeyId: "" };
    passwords.add(this.nodePassword(password, name));
    return { isNew, nodeKeyId: "0".repeat(64) };
  }

  async snapshots(repository: Repository, signal: AbortSignal): Promise<readonly BackupSnapshot[]> {
    const { snapshots } = await this.#open("snapshots", repository, signal);
    return [...snapshots.values()].map(({ snapshot }) => snapshot).toSorted(bySnapshotOrder);
  }

  async saveDirectory(
    repository: Repository,
    path: string,
    facts: SnapshotFacts,
    call: SaveCall,
  ): Promise<UploadedSnapshot> {
    return this.#save(
      await this.#open("saveDirectory", repository, call.signal),
      { content: this.#directories.read(path), attachment: call.attachment },
      facts,
      call,
    );
  }

  savePoint(repository: Repository, path: string, facts: SnapshotFacts, call: PointCall): Promise<UploadedSnapshot> {
    return this.saveDirectory(repository, path, facts, call);
  }

  async saveDraft(
    repository: Repository,
    path: string,
    { attachment }: DraftPass,
    call: ResticCall,
  ): Promise<SavedDraft> {
    const content = this.#directories.read(path);
    this.#drafts.set(await this.#open("saveDraft", repository, call.signal), { content, attachment });
    return { id: "draft", bytes: content.length, addedBytes: content.length, isComplete: true };
  }

  async publishDraft(repository: Repository, _id: string, facts: SnapshotFacts, signal: AbortSignal): Promise<string> {
    const stored = await this.#open("publishDraft", repository, signal);
    const content = this.#drafts.get(stored);
    if (content === undefined) throw new ResticFailure("noSnapshot", repository);
    return this.#save(stored, content, facts, { signal }).id;
  }

  withCache<T>(_repository: Repository, work: () => Promise<T>): Promise<T> {
    return work();
  }

  async saveStream(
    repository: Repository,
    source: AsyncIterable<Uint8Array>,
    facts: SnapshotFacts,
    call: ResticCall,
  ): Promise<UploadedSnapshot> {
    const stored = await this.#open("saveStream", repository, call.signal);
    const chunks: Uint8Array[] = [];
    for await (const chunk of source) chunks.push(chunk);
    const content = Buffer.concat(chunks);
    if (content.length === 0) throw new SwarmError("FailedPrecondition", "the dump is empty");
    return this.#save(stored, { content }, facts, call);
  }

  async restoreDirectory(
    repository: Repository,
    snapshotId: string,
    path: string,
    call: ResticCall,
  ): Promise<string | undefined> {
    const stored = await this.#open("restoreDirectory", repository, call.signal);
    const content = contentOf(stored, repository, snapshotId);
    this.#directories.write(path, content);
    call.onProgress?.({ doneBytes: content.length, totalBytes: content.length });
    return stored.snapshots.get(snapshotId)?.attachment;
  }

  async *readStream(repository: Repository, snapshotId: string, signal: AbortSignal): AsyncIterable<Uint8Array> {
    yield contentOf(await this.#open("readStream", repository, signal), repository, snapshotId);
  }

  async listNames(
    repository: Repository,
    id: string,
    _path: string,
    signal: AbortSignal,
  ): Promise<readonly SavedName[]> {
    contentOf(await this.#open("listNames", repository, signal), repository, id);
    return [{ name: fileName, type: "file", target: "" }];
  }

  async *listFiles(repository: Repository, snapshotId: string, path: string, call: ListCall): AsyncIterable<SavedFile> {
    const { length } = contentOf(await this.#open("listFiles", repository, call.signal), repository, snapshotId);
    const common = { uid: 0, gid: 0, modifiedMs: 0 };
    if (path === "") yield { ...common, path, type: "directory", bytes: 0, mode: 0o755 };
    if (path === "" || path === fileName) yield { ...common, path: fileName, type: "file", bytes: length, mode: 0o644 };
  }

  async *readFile(repository: Repository, id: string, path: string, signal: AbortSignal): AsyncIterable<Uint8Array> {
    const content = contentOf(await this.#open("readFile", repository, signal), repository, id);
    if (path !== fileName) throw new SwarmError("NotFound", `only the file ${fileName} can be read from memory`);
    yield content;
  }

  async forget(repository: Repository, snapshotIds: readonly string[], signal: AbortSignal): Promise<void> {
    const { snapshots } = await this.#open("forget", repository, signal);
    for (const id of snapshotIds) snapshots.delete(id);
  }

  async prune(repository: Repository, signal: AbortSignal): Promise<void> {
    await this.#open("prune", repository, signal);
  }

  async storedBytes(repository: Repository, signal: AbortSignal): Promise<number> {
    const { snapshots } = await this.#open("storedBytes", repository, signal);
    return [...snapshots.values()].reduce((sum, { content }) => sum + content.length, 0);
  }

  async check(repository: Repository, _subset: unknown, signal: AbortSignal): Promise<void> {
    await this.#open("check", repository, signal);
  }

  #save(stored: Stored, saved: Content, facts: SnapshotFacts, call: ResticCall): UploadedSnapshot {
    call.signal.throwIfAborted();
    const id = (++this.storage.snapshotCount).toString(16).padStart(8, "0").repeat(8);
    const bytes = saved.content.length;
    stored.snapshots.set(id, { snapshot: { ...facts, id, bytes }, ...saved });
    call.onProgress?.({ doneBytes: bytes, totalBytes: bytes });
    return { id, bytes, addedBytes: bytes };
  }

  async #open(method: keyof Restic, repository: Repository, signal: AbortSignal): Promise<Stored> {
    await this.storage.before(method, repository, signal);
    signal.throwIfAborted();
    return this.#find(repository);
  }

  #find(repository: Repository): Stored {
    const stored = this.storage.repositories.get(placeOf(repository));
    if (stored === undefined) throw new ResticFailure("noRepository", repository);
    if (!stored.passwords.has(repository.password)) throw new ResticFailure("wrongPassword", repository);
    return stored;
  }
}

function contentOf({ snapshots }: Stored, repository: Repository, snapshotId: string): Uint8Array {
  const found = snapshots.get(snapshotId);
  if (found === undefined) throw new ResticFailure("noSnapshot", repository);
  return found.content;
}
