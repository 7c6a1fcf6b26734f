// Restores the project paths that no volume backup includes. It fills only paths without files, so it needs no
// confirmation.

import { listSome, newId, type Random, SwarmError } from "../../../base/index.ts";
import { encodeSnapshot, encodeVolumeNode, type LostVolume, type RestorePlan } from "../../../docker/index.ts";
import { type Node, type Task, TaskState } from "../../../gen/skep/v1/objects.ts";
import { NodeAvailability } from "../../../gen/skep/v1/specs.ts";
import { type Repository, TransferStep } from "../../../gen/skep/v1/transfer.ts";
import {
  type ArchiveResult,
  type BackupSnapshot,
  checkoutTransferOf,
  isResponsive,
  isWithin,
  type NodeVolumes,
  nodeName,
  placementConstraints,
  type SnapshotChoice,
  type SnapshotRestoreRequest,
  satisfiesAll,
  stateOf,
} from "../../../model/index.ts";
import {
  type BackupPlan,
  backupPlansOf,
  type CheckoutPath,
  dataUserForSpec,
  homedDirectories,
  homedVolumesOf,
  recordRestoredSnapshot,
  specOf,
  type View,
  type Writer,
} from "../../../store/index.ts";
import type { Archives, ProgressReporter, TransferJobs } from "../../volumes/transfer/index.ts";
import { change } from "../records.ts";
import { isDown } from "./loss.ts";
import { liveHome } from "./node.ts";

export interface CheckoutModules {
  readonly store: View;
  readonly writer: Writer;
  readonly random: Random;
  readonly jobs: TransferJobs;
  readonly archives: Pick<Archives, "recorded">;
  readonly volumes: Pick<NodeVolumes, "list">;
}

interface Target {
  readonly snapshotsOf: (id: string, signal: AbortSignal) => Promise<readonly BackupSnapshot[]>;
  readonly choose: (id: string, snapshots: readonly BackupSnapshot[], choice: SnapshotChoice) => BackupSnapshot;
  readonly repositoryOf: (id: string) => Repository;
}

const namesShownMax = 5;

export class CheckoutRecovery {
  readonly #modules: CheckoutModules;
  readonly #target: Target;
  /** The warnings of `restoreBefore`, which the client's own request for those files gets. */
  readonly #unreported = new Map<string, readonly string[]>();

  constructor(modules: CheckoutModules, target: Target) {
    this.#modules = modules;
    this.#target = target;
  }

  /** Plans the restore of each lost *checkout*: the files of a project that its services mount from a node's disk. */
  async lost(signal: AbortSignal): Promise<readonly LostVolume[]> {
    const lost: LostVolume[] = [];
    for (const { id } of await this.#lostPlans())
      lost.push(
        await this.plan({ volume: id }, signal).then(
          (Plan) => ({ Name: id, Plan }),
          (error: unknown) => {
            if (!(error instanceof SwarmError) || signal.aborted) throw error;
            return { Name: id, Message: error.message };
          },
        ),
      );
    return lost;
  }

  async plan(request: SnapshotRestoreRequest, signal: AbortSignal): Promise<RestorePlan> {
    const { volume, choice = {} } = request;
    const listed = await this.#target.snapshotsOf(volume, signal);
    const Snapshot = encodeSnapshot(this.#target.choose(volume, listed, choice));
    if (request.wantsDump) return { Snapshot, Warnings: [] };
    const { id } = this.#nodeFor(this.#planOf(request), request.nodeId);
    return { Snapshot, Node: encodeVolumeNode(id, this.#modules.store.table("node")), Warnings: [] };
  }

  /** Restores the lost files of the services that use these volumes, so that no task starts on its data without them. */
  async restoreBefore(volumes: readonly string[], nodeId: string, reporter: ProgressReporter): Promise<void> {
    for (const plan of await this.#lostPlans()) {
      if (!this.#homesOf(plan).some(({ id }) => volumes.includes(id))) continue;
      // The data comes first. The files stay lost, and their own restore reports the error.
      const result = await this.restore({ volume: plan.id, nodeId, isOnlyIfLost: true }, reporter).catch(
        () => undefined,
      );
      this.#unreported.set(plan.id, result?.warnings ?? []);
    }
  }

  async restore(request: SnapshotRestoreRequest, { signal, progress }: ProgressReporter): Promise<ArchiveResult> {
    const { store, writer, jobs, random } = this.#modules;
    const plan = this.#planOf(request);
    const { id, record, checkout } = plan;
    const warnings = this.#unreported.get(id) ?? [];
    this.#unreported.delete(id);
    if (request.isOnlyIfLost && !(await this.#isLost(plan)))
      return { nodeId: record.last?.paths?.nodeId ?? "", warnings };
    const node = this.#nodeFor(plan, request.nodeId);
    const listed = await this.#target.snapshotsOf(id, signal);
    const snapshot = this.#target.choose(id, listed, request.choice ?? {});
    const mounted = (checkout?.paths ?? []).map(({ path }) => path);
    // The directories with a *home*, a node to which Skep ties their data. They have backups of their own.
    const apart = homedDirectories(store);
    // The snapshot may have a directory from before it got a home, whose own backup is newer.
    const excluded = request.isOnlyIfLost ? apart.filter((path) => store.table("backup").get(path)?.last) : [];
    // The record lists the paths of the latest snapshot only. An older one may have any path that is mounted.
    const isLatest = snapshot.id === record.last?.id;
    const known = new Set([...(record.last?.paths?.saved ?? []), ...(isLatest ? [] : mounted)]);
    const names = [...known].filter((path) => !excluded.some((each) => isWithin(path, each)));
    const missing = await this.#missingOn(node, mounted);
    const running = [...store.table("task").by("node", node.id)].filter((task) => stateOf(task) === TaskState.RUNNING);
    progress("downloading", 0, snapshot.bytes);
    const restoring = jobs.run(
      node.id,
      {
        step: TransferStep.RESTORE_PATHS,
        volume: checkoutTransferOf(checkout?.stack ?? ""),
        moveId: newId(random),
        paths: { names, apart, required: [], excluded },
        repository: this.#target.repositoryOf(id),
        snapshotId: snapshot.id,
        labels: snapshot.labels,
      },
      signal,
    );
    const { donePaths, leftPaths } = await this.#modules.archives.recorded("restore", [id], node.id, restoring);
    await writer.update((tx) => {
      // Clears a failure about vanished paths once all are back, and notes the node that has the files.
      change(tx, id, ({ last, failure }) => ({
        failure:
          failure?.vanishedPaths.length && failure.vanishedPaths.every((path) => donePaths.includes(path))
            ? undefined
            : failure,
        last: last?.paths ? { ...last, paths: { ...last.paths, nodeId: node.id } } : last,
      }));
      // If the restore has left some paths alone, the latest snapshot is still their backup.
      const isWhole =
        donePaths.length > 0 && (record.last?.paths?.saved ?? []).every((path) => donePaths.includes(path));
      if (isWhole) recordRestoredSnapshot(tx, id, snapshot, listed);
    });
    const kept = Object.keys(leftPaths);
    // No task was paused for this backup, so a path that tasks write may be inconsistent.
    const torn = (checkout?.paths ?? []).flatMap(({ path, writers }) =>
      writers.length > 0 && donePaths.includes(path) ? path : [],
    );
    const keptText = `${nodeName(node)} already has files in ${listSome(kept, namesShownMax)}, which stay as they are. 'skep backup restore --stdout ${id} | tar -xi -C DIR' extracts the backup`;
    const tornText = `${listSome(torn, namesShownMax)} had no home node, so the backup was made while tasks could write there`;
    const stillMissing = await this.#missingOn(node, missing);
    const lacking = request.isOnlyIfLost ? [] : stillMissing;
    const lackingText = `this snapshot has no files for ${listSome(lacking, namesShownMax)}: 'skep backup snapshots ${id}' lists the others`;
    const returned = (checkout?.paths ?? []).filter(
      ({ path }) => missing.includes(path) && !stillMissing.includes(path),
    );
    return {
      nodeId: node.id,
      warnings: [
        ...(kept.length > 0 ? [keptText] : []),
        ...(torn.length > 0 ? [tornText] : []),
        ...(lacking.length > 0 ? [lackingText] : []),
        ...staleMountWarnings(running, returned),
      ],
    };
  }

  async #missingOn({ id }: Node, names: readonly string[]): Promise<readonly string[]> {
    const [answer] = names.length > 0 ? await this.#modules.volumes.list({ names, nodeIds: [id], isBrief: true }) : [];
    return names.filter((path) => answer?.copies?.every(({ name }) => name !== path));
  }

  #planOf({ volume, as, overwrites }: SnapshotRestoreRequest): BackupPlan {
    const plan = backupPlansOf(this.#modules.store).find(({ id }) => id === volume);
    if (plan && as === undefined && !overwrites) return plan;
    const text = `${volume} can only fill the empty paths of its project: --stdout writes it as a tar archive`;
    throw new SwarmError("FailedPrecondition", text);
  }

  async #lostPlans(): Promise<readonly BackupPlan[]> {
    const plans = backupPlansOf(this.#modules.store).filter(({ checkout }) => checkout);
    const areLost = await Promise.all(plans.map((plan) => this.#isLost(plan)));
    return plans.filter((_, at) => areLost[at]);
  }

  /** Whether the node of the last backup is down or gone, or lacks a saved path. Only a data path may be empty. */
  async #isLost({ record, checkout }: BackupPlan): Promise<boolean> {
    const { store, volumes } = this.#modules;
    const { nodeId = "", saved = [] } = record.last?.paths ?? {};
    const needed = (checkout?.paths ?? []).filter(({ path }) => saved.includes(path));
    if (needed.length === 0) return false;
    const node = store.table("node").get(nodeId);
    if (node === undefined || isDown(node)) return true;
    const [answer] = await volumes.list({ names: needed.map(({ path }) => path), nodeIds: [nodeId], isBrief: true });
    const copies = answer?.copies;
    return needed.some(({ path, role }) => {
      const copy = copies?.find(({ name }) => name === path);
      return copies !== undefined && (copy === undefined || (role !== "data" && copy.isEmpty));
    });
  }

  /** The volumes that the checkout's services mount, and the data directories inside its paths. */
  #homesOf({ checkout }: BackupPlan) {
    const { store } = this.#modules;
    const paths = checkout?.paths ?? [];
    const mounted = paths
      .flatMap(({ services }) => services)
      .flatMap((each) =>
        homedVolumesOf(store, dataUserForSpec(store, { serviceId: each.id, slot: 1 }, specOf(store, each))),
      );
    const nested = [...store.table("volume").all()].filter(({ id }) => paths.some(({ path }) => isWithin(id, path)));
    return [...mounted, ...nested];
  }

  /** The node with the services' data, or else with their tasks, or else one that their constraints allow. */
  #nodeFor(plan: BackupPlan, given: string | undefined): Node {
    const { store } = this.#modules;
    const nodes = store.table("node");
    const constraints = (plan.checkout?.paths ?? [])
      .flatMap(({ services }) => services)
      .flatMap((each) => placementConstraints(specOf(store, each)));
    const allowed = [...nodes.all()].filter(
      (node) =>
        node.description?.engine &&
        node.spec?.availability === NodeAvailability.ACTIVE &&
        satisfiesAll(node, constraints),
    );
    const candidates =
      given === undefined
        ? [
            ...this.#homesOf(plan).map((row) => liveHome(store, row)),
            nodes.get(plan.checkout?.nodeId ?? ""),
            ...allowed,
          ]
        : [nodes.get(given)];
    const node = candidates.find((each) => each && !isDown(each) && isResponsive(each));
    if (node) return node;
    throw new SwarmError("FailedPrecondition", `no node can take ${plan.id}: choose one with --node`);
  }
}

/** A container keeps a deleted directory or file mounted, and never sees the one that takes its path. */
function staleMountWarnings(running: readonly Task[], returned: readonly CheckoutPath[]): readonly string[] {
  const services = [...new Set(returned.flatMap(({ services }) => services))];
  return services
    .filter(({ id }) => running.some(({ serviceId }) => serviceId === id))
    .map(({ name }) => `${name} sees the restored files only after 'skep service update --force ${name}'`);
}
