// The desired state of synced directories. Each live task claims its paths for its own version of the project, and the
// task that started last wins. When a task of a failed deploy ends, the previous version is therefore desired again.

import { isWithin } from "../../model/index.js";

export interface Claim {
  /** Higher for a task that first started later. */
  readonly order: number;
  /** The ID of the image with the files, by path. */
  readonly versions: ReadonlyMap<string, string>;
  /** Syncs the task's paths again. Never rejects. */
  refresh(): Promise<void>;
}

export class Claims {
  readonly #claims = new Set<Claim>();
  readonly #syncs = new Set<{ readonly path: string; readonly done: Promise<unknown> }>();

  /** The order of a task that starts now, even if the clock has gone back. */
  nextOrder(nowMs: number): number {
    return Math.max(nowMs, ...[...this.#claims].map(({ order }) => order + 1));
  }

  add(claim: Claim): void {
    this.#claims.add(claim);
  }

  /** Resolves when the remaining tasks have tried to sync the paths. */
  async withdraw(claim: Claim): Promise<void> {
    this.#claims.delete(claim);
    const winners = new Set([...claim.versions.keys()].flatMap((path) => this.#on(path).slice(0, 1)));
    await Promise.all([...winners].map((winner) => winner.refresh()));
  }

  /** The versions that live tasks have at this path, starting with the desired one. */
  versionsAt(path: string): readonly string[] {
    return [...new Set(this.#on(path).flatMap(({ versions }) => versions.get(path) ?? []))];
  }

  /** Runs `work` after all earlier work on this path, its parents and its children. */
  exclusively<T>(path: string, work: () => Promise<T>): Promise<T> {
    const earlier = [...this.#syncs].filter((each) => isWithin(each.path, path) || isWithin(path, each.path));
    const sync = { path, done: Promise.allSettled(earlier.map(({ done }) => done)).then(work) };
    this.#syncs.add(sync);
    return sync.done.finally(() => this.#syncs.delete(sync));
  }

  #on(path: string): readonly Claim[] {
    return [...this.#claims].filter(({ versions }) => versions.has(path)).sort((a, b) => b.order - a.order);
  }
}
