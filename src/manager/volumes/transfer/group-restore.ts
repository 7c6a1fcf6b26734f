// Restores several volumes together, so that no task starts on a part of the data. For lost volumes, one transaction
// changes all their homes. The writers of volumes that are restored *in place* are *held*: their services are stopped
// in the store.

import { asError, childController, isKind, mapAtMost, messageOf, SwarmError } from "../../../base/index.ts";
import { type ArchiveResult, copyTransitions, isBindDirectory, isCopyLost, isWithin } from "../../../model/index.ts";
import type { Transaction, Writer } from "../../../store/index.ts";
import { type HeldWriter, holdWriters, releaseWriters } from "../../control/index.ts";
import type { ProgressReporter } from "./events.ts";
import { type Installed, Restore, type RestoreModules, type RestoreOrder } from "./restore.ts";

/** Concurrent downloads in the restore of a group. */
const downloadsMax = 4;

export interface GroupRestoreModules extends RestoreModules {
  /** Only control stops and starts services. */
  readonly controlWriter: Writer;
}

interface Member {
  readonly order: RestoreOrder;
  readonly restore: Restore;
  /** The number of the group's directories that contain it. */
  readonly depth: number;
  /** The node is the volume's home, and has its data. */
  readonly isInPlace: boolean;
  doneBytes: number;
  install?: () => Promise<Installed>;
  installed?: Installed;
}

export class GroupRestore {
  readonly #members: readonly Member[];
  readonly #modules: GroupRestoreModules;
  #held: HeldWriter[] = [];
  #beforeInstall: (() => Promise<void>) | undefined;

  constructor(orders: readonly RestoreOrder[], modules: GroupRestoreModules) {
    this.#modules = modules;
    const isInPlace = ({ volume, nodeId }: RestoreOrder): boolean => {
      const row = modules.store.table("volume").get(volume);
      return row?.home === nodeId && !isCopyLost(row);
    };
    this.#members = orders.map((order) => ({
      order,
      restore: new Restore(order, modules),
      depth: orders.filter((outer) => outer !== order && isWithin(order.volume, outer.volume)).length,
      isInPlace: isInPlace(order),
      doneBytes: 0,
    }));
  }

  /**
   * For a caller whose `beforeInstall` keeps all tasks stopped. Each member is then recorded as soon as it is installed.
   * The caller cleans up, so it can repeat the rest.
   */
  attempt(reporter: ProgressReporter, beforeInstall: () => Promise<void>): Promise<void> {
    this.#beforeInstall = beforeInstall;
    return this.#restore(roundsOf(this.#members), reporter);
  }

  async run(reporter: ProgressReporter): Promise<ArchiveResult> {
    const { copier, jobs, log, signal: leadership } = this.#modules;
    try {
      await this.#restore(roundsOf(this.#members), reporter);
    } catch (error) {
      // Without the leadership nothing can be recorded, and the writers stay held.
      await this.#recordFailure(error).catch(() => undefined);
      throw error;
    } finally {
      const orders = this.#members.map(({ order }) => ({ ...order, from: order.nodeId, to: order.nodeId }));
      await Promise.all(orders.map((order) => copier.discard(order, leadership)));
    }
    const [first, ...companions] = this.#members.map(({ order: { volume, nodeId }, installed }) => {
      const { aside, warnings = [] } = installed ?? {};
      log.info("volume restored", { volume, node: jobs.nameOf(nodeId), ...(aside && { previous: aside }) });
      return { nodeId, ...(aside && { aside }), warnings };
    });
    return { nodeId: "", warnings: [], ...first, companions };
  }

  explain(error: unknown): unknown {
    const cause = this.#members.map(({ restore }) => restore.explain(error)).find((each) => each !== error) ?? error;
    if (this.#held.length === 0) return cause;
    const starts = [...new Set(this.#held.map(({ stack }) => `'skep stack start ${stack}'`))].join(" and ");
    const text = `${messageOf(cause)}. The services stay stopped, because a part of their data may have been replaced. Run the restore again, and then ${starts}`;
    const { kind, code } = cause instanceof SwarmError ? cause : new SwarmError("Unknown", "");
    return new SwarmError(kind, text, { cause, ...(code && { code }) });
  }

  /** Records the volumes that were replaced in place. If there is none for sure, their writers start again. */
  async #recordFailure(error: unknown): Promise<void> {
    const { writer } = this.#modules;
    const replaced = this.#members.flatMap(({ isInPlace, installed }) => (isInPlace && installed) || []);
    if (replaced.length > 0)
      return writer.update((tx) => {
        for (const { record } of replaced) record(tx);
      });
    if (!isKind(error, "Unavailable")) await this.#release();
  }

  async #hold(round: readonly Member[]): Promise<void> {
    const { controlWriter, clock } = this.#modules;
    const volumes = round.flatMap(({ order, isInPlace }) => (isInPlace ? order.volume : []));
    if (volumes.length > 0)
      this.#held.push(...(await controlWriter.update((tx) => holdWriters(tx, volumes, clock.now()))));
  }

  async #release(): Promise<void> {
    const { controlWriter, clock } = this.#modules;
    if (this.#held.length > 0) await controlWriter.update((tx) => releaseWriters(tx, this.#held, clock.now()));
    this.#held = [];
  }

  /**
   * Downloads and installs one round, and recurses while its tasks are still stopped. After the last round, one
   * transaction records all homes, unless `attempt` has recorded them one by one.
   */
  async #restore([round, ...later]: readonly (readonly Member[])[], reporter: ProgressReporter): Promise<void> {
    const { writer } = this.#modules;
    if (round === undefined && this.#beforeInstall) return;
    if (round === undefined) {
      await writer.update((tx) => {
        for (const { installed } of this.#members) installed?.record(tx);
      });
      return this.#release();
    }
    await this.#download(round, reporter);
    // `confirm` throws if the files at a path must not be replaced. An inner directory is not asked, because its files
    // have just come with the outer one.
    await Promise.all(round.flatMap(({ order, depth }) => (depth === 0 && order.source.confirm?.()) || []));
    await this.#beforeInstall?.();
    await writer.update((tx) => this.#expectCopies(tx));
    const install = async (): Promise<void> => {
      if (!this.#beforeInstall) await this.#hold(round);
      for (const member of round) {
        if (member.install) member.installed = await member.install();
        if (member.installed && this.#beforeInstall) await writer.update(member.installed.record);
      }
      await this.#restore(later, reporter);
    };
    // Nests one `whileStopped` for each member, so that the tasks of all of them are stopped while `install` runs.
    await round.reduce(
      (work, { restore }) =>
        () =>
          restore.whileStopped(work, reporter),
      install,
    )();
  }

  /** The first failure cancels the other downloads. All have ended when this settles. */
  async #download(round: readonly Member[], reporter: ProgressReporter): Promise<void> {
    const totalBytes = this.#members.reduce((sum, { order }) => sum + (order.source.snapshot?.bytes ?? 0), 0);
    const downloads = childController(reporter.signal);
    await mapAtMost(round, downloadsMax, async (member) => {
      const progress: ProgressReporter["progress"] = (_step, doneBytes = member.doneBytes) => {
        member.doneBytes = doneBytes;
        reporter.progress(
          "downloading",
          this.#members.reduce((sum, each) => sum + each.doneBytes, 0),
          totalBytes,
        );
      };
      try {
        downloads.signal.throwIfAborted();
        member.install = await member.restore.stage({ ...reporter, progress, signal: downloads.signal });
      } catch (error) {
        downloads.abort(asError(error));
      }
    });
    downloads.signal.throwIfAborted();
  }

  /**
   * Records in advance that the node has a copy of each volume, and that this copy has no writes worth keeping. So an
   * interrupted restore can be repeated. A node that is already the volume's *home*, where its data lives, is skipped.
   */
  #expectCopies(tx: Transaction): void {
    for (const { volume, nodeId } of this.#members.map(({ order }) => order)) {
      const row = tx.table("volume").get(volume);
      if (row === undefined || row.home === nodeId) continue;
      const nodes = tx.table("node");
      const found = copyTransitions.copyFound(row, nodes, [nodeId], { state: "superseded" });
      tx.put("volume", copyTransitions.copyExamined(found, nodes, { of: "lastWrite", nodeId, at: undefined }));
    }
  }
}

/**
 * Most groups need one round. An inner directory is staged inside the outer one, and the container that loads a dump
 * mounts its service's directories, so both must wait until those are in place.
 */
function roundsOf(members: readonly Member[]): readonly (readonly Member[])[] {
  const hasDirectory = members.some(({ order }) => isBindDirectory(order.volume));
  const rounds = Map.groupBy(
    members,
    ({ order, depth }) => 2 * depth + Number(hasDirectory && order.source.snapshot?.kind === "dump"),
  );
  return [...rounds].sort(([a], [b]) => a - b).map(([, round]) => round);
}
