// Decides which version of a project's files a writable bind mount should have. Each live task *claims* the version
// that it was deployed with, and the latest deploy or rollback wins.
//
// 1. The old task claims version 1 of ./conf. A deploy starts a task that claims version 2, so the directory is
//    updated.
// 2. The new task crashes, and its claim ends. Version 1 is desired again, and its files return.

import { isWithin } from "../../model/index.ts";

export interface ClaimedVersion {
  /** The ID of the image with the files. */
  readonly version: string;
  /** Higher for a later deploy. */
  readonly order: number;
}

export interface Claim {
  /** By path. A later deploy may change them. */
  versions(): ReadonlyMap<string, ClaimedVersion>;
  /** Syncs the task's paths again. Never rejects. */
  refresh(): Promise<void>;
}

export class Claims {
  readonly #claims = new Set<Claim>();
  readonly #syncs = new Set<{ readonly path: string; readonly done: Promise<unknown> }>();

  /** For paths whose deploys the leader does not know: the order of a task that starts now, even if the clock has gone back. */
  nextOrder(nowMs: number): number {
    const claimed = [...this.#claims].flatMap((claim) => [...claim.versions().values()]);
    return claimed.reduce((most, { order }) => Math.max(most, order + 1), nowMs);
  }

  add(claim: Claim): void {
    this.#claims.add(claim);
  }

  /** Resolves when the remaining tasks have tried to sync the paths. */
  async withdraw(claim: Claim): Promise<void> {
    this.#claims.delete(claim);
    const winners = new Set([...claim.versions().keys()].flatMap((path) => this.#on(path).slice(0, 1)));
    await Promise.all([...winners].map((winner) => winner.refresh()));
  }

  /** The versions that live tasks have at this path, starting with the desired one. */
  versionsAt(path: string): readonly string[] {
    return [...new Set(this.#on(path).flatMap((claim) => claim.versions().get(path)?.version ?? []))];
  }

  /** Runs `work` after all earlier work on this path, its parents and its children. */
  exclusively<T>(path: string, work: () => Promise<T>): Promise<T> {
    const earlier = [...this.#syncs].filter((each) => isWithin(each.path, path) || isWithin(path, each.path));
    const sync = { path, done: Promise.allSettled(earlier.map(({ done }) => done)).then(work) };
    this.#syncs.add(sync);
    return sync.done.finally(() => this.#syncs.delete(sync));
  }

  #on(path: string): readonly Claim[] {
    const orderOf = (claim: Claim): number => claim.versions().get(path)?.order ?? 0;
    return [...this.#claims].filter((claim) => claim.versions().has(path)).sort((a, b) => orderOf(b) - orderOf(a));
  }
}
