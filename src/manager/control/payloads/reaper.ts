// Deletes old and removed versions of secrets and configs that nothing uses. The previous version stays for a rollback.

import type { Payload } from "../../../gen/skep/v1/objects.ts";
import { type PayloadKind, payloadKinds, payloadName, stackOf } from "../../../model/index.ts";
import { LeaderLoop, type RowChange, type View } from "../../../store/index.ts";
import { releasedPayloadIds } from "../projects/payloads.ts";
import { servicesKeeping, unusedAmong } from "./users.ts";
import { versionsOf } from "./versions.ts";

const versionsKept = 2;
/** Time between two checks of old versions that are still in use. Watching every task would cost more. */
const recheckMs = 5_000;
const deletedMax = 500;

export class VersionReaper extends LeaderLoop {
  readonly tables = payloadKinds;
  /** Names that may have more versions than are kept. */
  readonly #names = { secret: new Set<string>(), config: new Set<string>() };
  /** The ids of removed versions. */
  readonly #removed = { secret: new Set<string>(), config: new Set<string>() };

  override *rebuild(): Iterable<unknown> {
    for (const kind of payloadKinds)
      for (const row of this.modules.store.table(kind).all()) yield this.#note(kind, row);
  }

  override onChanges(changes: readonly RowChange[]): void {
    for (const { table, row } of changes) if (row && (table === "secret" || table === "config")) this.#note(table, row);
  }

  async work(): Promise<number | void> {
    // A recheck is scheduled already, so a new version waits for it.
    if (this.isTimerSet) return;
    for (const kind of payloadKinds) await this.#reap(kind);
    if (payloadKinds.some((kind) => this.#names[kind].size + this.#removed[kind].size > 0)) return recheckMs;
  }

  #note(kind: PayloadKind, row: Payload): void {
    if (row.removedAt) this.#removed[kind].add(row.id);
    else if (row.number > versionsKept) this.#names[kind].add(payloadName(row));
    else return;
    this.wakeup.notify();
  }

  async #reap(kind: PayloadKind): Promise<void> {
    const { store, writer } = this.modules;
    if (this.#unused(store, kind).length > 0) {
      await writer.update((tx) => {
        for (const { id } of this.#unused(tx, kind).slice(0, deletedMax)) tx.delete(kind, id);
      });
    }
    for (const id of this.#removed[kind]) if (!store.table(kind).get(id)?.removedAt) this.#removed[kind].delete(id);
    const names = this.#names[kind];
    for (const name of names) if (versionsOf(store, kind, name).length <= versionsKept) names.delete(name);
  }

  #unused(view: View, kind: PayloadKind): readonly Payload[] {
    const old = [...this.#names[kind]].flatMap((name) => versionsOf(view, kind, name).slice(versionsKept));
    const removed = [...this.#removed[kind]]
      .flatMap((id) => view.table(kind).get(id) ?? [])
      .filter(({ removedAt }) => removedAt);
    const released = new Map<string, ReadonlySet<string>>();
    // A version that `compose down` removed stays while a recorded deploy (a release) of its stack names it.
    const isInRelease = ({ id, spec, isKeptForReleases }: Payload): boolean => {
      const stack = stackOf(spec) ?? "";
      return (
        !!isKeptForReleases && released.getOrInsertComputed(stack, () => releasedPayloadIds(view, kind, stack)).has(id)
      );
    };
    return [
      ...removed.filter((row) => !isInRelease(row) && servicesKeeping(view, kind, row).length === 0),
      ...unusedAmong(view, kind, old, { keepsRollback: true }),
    ];
  }
}
