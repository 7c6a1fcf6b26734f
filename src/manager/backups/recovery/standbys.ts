// The part of `backup restore --all` that restores lost data from a standby, unless the backups are newer.

import { mapAtMost, messageOf, SwarmError } from "../../../base/index.ts";
import { encodeVolumeNode, type LostVolume, type RestorePlan } from "../../../docker/index.ts";
import { NodeAvailability } from "../../../gen/skep/v1/specs.ts";
import type { Volume } from "../../../gen/skep/v1/volume.ts";
import {
  type ArchiveResult,
  isCopyLost,
  isResponsive,
  nodeName,
  type SnapshotRestoreRequest,
  snapshotTime,
} from "../../../model/index.ts";
import { backupPlansOf, nodeNameById, standbyOf, type View } from "../../../store/index.ts";
import { isCovered, type Promoter } from "../../volumes/promotion/index.ts";
import { listStandbys } from "../../volumes/standby/index.ts";
import { type Archives, type ProgressReporter, requireReplaceable } from "../../volumes/transfer/index.ts";
import type { SnapshotCatalog } from "./catalog.ts";
import type { CheckoutModules, CheckoutRecovery } from "./checkouts.ts";
import { laterJobWarnings } from "./later-jobs.ts";
import { isDown, type Loss, lossSince } from "./loss.ts";
import { listingsMax } from "./lost-groups.ts";
import { blockerForTasks } from "./node.ts";
import { silentHomeName } from "./planner.ts";
import { findLosses, type SearchModules } from "./search.ts";
import { type Candidate, type Offer, standbyCandidates } from "./standby-choice.ts";
import { heldVolume, replicatedVolume, silentStandbyVolume, undecidedVolume } from "./steps.ts";

/** The nodes that are asked for their standbys at a time. */
const askedMax = 64;

type Losses = readonly (readonly [Volume, Loss])[];

export interface StandbyRecoveryModules extends CheckoutModules, SearchModules {
  readonly archives: Pick<Archives, "locks" | "recorded">;
  readonly promoter: Promoter;
  readonly catalog: SnapshotCatalog;
  readonly checkouts: CheckoutRecovery;
}

export class StandbyRecovery {
  readonly #modules: StandbyRecoveryModules;

  constructor(modules: StandbyRecoveryModules) {
    this.#modules = modules;
  }

  /**
   * Describes the lost data that a *standby*, a replicated copy on another node, has or may have. A *candidate* is the
   * newest snapshot of one standby, and its *members* are the volumes in it. The backups restore the rest.
   */
  async describe(losses: Losses, signal: AbortSignal): Promise<readonly LostVolume[]> {
    const { store } = this.#modules;
    const { candidates, silent } = await this.#ask(losses, signal);
    // A volume whose standby's node did not answer must wait for it, and so must any snapshot that includes it.
    const waiting = losses.flatMap(([row]) => {
      const nodeId = standbyOf(store, row)?.nodeId ?? "";
      return silent.has(nodeId) ? silentStandbyVolume(row, nodeNameById(store, nodeId)) : [];
    });
    const described: LostVolume[] = [...waiting];
    for (const candidate of candidates)
      if (!waiting.some(({ Name }) => isCovered(Name, candidate.members)))
        described.push(...(await this.#describe(candidate, losses, signal)));
    return described;
  }

  /** Asks the nodes again, and promotes the snapshot only if the same plan results. */
  async restore(request: SnapshotRestoreRequest, reporter: ProgressReporter): Promise<ArchiveResult> {
    const { store, archives, promoter, checkouts } = this.#modules;
    const { volume, choice, companions = [], isHomeOff } = request;
    const losses = await findLosses(this.#modules);
    const { candidates } = await this.#ask(losses, reporter.signal);
    const names = [volume, ...companions.map((each) => each.volume)];
    const candidate = candidates.find((each) => idOf(each) === choice?.id && isCovered(volume, each.members));
    const isAsPlanned = candidate && namesOf(candidate, losses).toSorted().join() === names.toSorted().join();
    if (!isAsPlanned || doubtsOf(candidate, losses).length > 0)
      throw new SwarmError("FailedPrecondition", "its home or its standby has changed since the restore was planned");
    const { to: nodeId } = candidate;
    const confirm = (view: View): void => {
      for (const name of names) requireReplaceable(view, { volume: name, nodeId, isHomeOff });
    };
    confirm(store);
    await checkouts.restoreBefore(names, nodeId, reporter);
    const { asides } = await archives.locks.during(names, () =>
      archives.recorded("restore", names, nodeId, promoter.failOver(candidate, confirm, reporter.signal)),
    );
    const resultOf = (name: string) => ({ nodeId, warnings: [], ...(asides[name] && { aside: asides[name] }) });
    return { ...resultOf(volume), companions: names.slice(1).map(resultOf) };
  }

  /** `silent`: the nodes that are not down, but did not list their standbys. */
  async #ask(losses: Losses, signal: AbortSignal) {
    const { store, jobs } = this.#modules;
    const nodes = [...store.table("node").all()].filter((node) => !isDown(node));
    const silent = new Set(nodes.map(({ id }) => id));
    const offers: Offer[] = [];
    await mapAtMost(nodes.filter(isResponsive), askedMax, async (node) => {
      const report = await listStandbys(jobs, node.id, signal).catch(() => undefined);
      if (report) silent.delete(node.id);
      for (const state of report?.states ?? []) offers.push({ node, state });
    });
    signal.throwIfAborted();
    return { candidates: standbyCandidates(store, new Set(losses.map(([{ id }]) => id)), offers), silent };
  }

  /** Empty: the backups, or another replica, have newer data. */
  async #describe(candidate: Candidate, losses: Losses, signal: AbortSignal): Promise<readonly LostVolume[]> {
    const { store } = this.#modules;
    const names = namesOf(candidate, losses);
    const lostIds = new Set(losses.map(([{ id }]) => id));
    const plans = backupPlansOf(store);
    if (losses.some(([row]) => names.includes(row.id) && replicatedVolume(row, plans, lostIds))) return [];
    const backups = await this.#compare(candidate, signal);
    if (backups.areNewer) return [];
    const doubts = doubtsOf(candidate, losses);
    // A snapshot is restored as a whole, so one volume in doubt holds back all the others.
    const [doubt] = doubts;
    if (doubt) return names.map((name) => doubts.find(({ Name }) => Name === name) ?? heldVolume(name, doubt.Name));
    const shared = [...backups.warnings, ...warningsOf(store, candidate)];
    // The warnings about the whole snapshot are shown once, with its last volume.
    return names.map((Name, at) => {
      const Plan = planOf(store, candidate, Name, at === names.length - 1 ? shared : []);
      return { Name, Group: names[0] ?? Name, Plan };
    });
  }

  /** A standby has all members from one instant, so the backups win only if each of them is newer. */
  async #compare({ members, snapshot }: Candidate, signal: AbortSignal) {
    const { store, catalog } = this.#modules;
    if (store.cluster?.backups === undefined) return { areNewer: false, warnings: [] };
    try {
      const listed = await mapAtMost(members, listingsMax, (id) => catalog.snapshotsOf(id, signal));
      const areNewer = listed.every((all) => all.some((each) => !each.isUnconfirmed && each.timeMs > snapshot.timeMs));
      return { areNewer, warnings: [] };
    } catch (error) {
      signal.throwIfAborted();
      return { areNewer: false, warnings: [`the backups may be newer, but cannot be read: ${messageOf(error)}`] };
    }
  }
}

function idOf({ snapshot }: Candidate): string {
  return snapshot.uuid.replaceAll("-", "");
}

/** The members, and the lost directories inside them. */
function namesOf({ members, from, to }: Candidate, losses: Losses): readonly string[] {
  const covered = losses.flatMap(([{ id, home }]) => ([from, to].includes(home) && isCovered(id, members) ? id : []));
  return [...new Set([...covered, ...members])];
}

/** The volumes whose data may still turn up, or of which a node has a newer copy than the snapshot. */
function doubtsOf({ members, snapshot }: Candidate, losses: Losses): readonly LostVolume[] {
  return losses.flatMap(([row, found]) => {
    const loss = lossSince(found, snapshot.timeMs);
    return isCovered(row.id, members) && loss.kind !== "lost" ? undecidedVolume(row, loss) : [];
  });
}

function planOf(view: View, candidate: Candidate, name: string, shared: readonly string[]): RestorePlan {
  const { node, snapshot, state } = candidate;
  const row = view.table("volume").get(name);
  // Tasks run on a drained home until another node can take them.
  const unfit = node.spec?.availability === NodeAvailability.DRAIN ? undefined : blockerForTasks(view, name, node);
  return {
    Snapshot: {
      ID: idOf(candidate),
      Time: new Date(snapshot.timeMs).toISOString(),
      Kind: "standby",
      Generation: 0,
      Size: state.usedBytes,
      Hostname: nodeName(node),
      Unconfirmed: false,
    },
    Node: encodeVolumeNode(node.id, view.table("node")),
    ...(row && !isCopyLost(row) && { SilentHome: silentHomeName(view, row) }),
    Warnings: [
      ...laterJobWarnings(view, name, snapshot.timeMs),
      ...(unfit ? [`the tasks of ${name} cannot run on ${nodeName(node)}: ${unfit}`] : []),
      ...shared,
    ],
  };
}

function warningsOf(view: View, { node, state, snapshot }: Candidate): readonly string[] {
  const warnings: string[] = [];
  const stored = view.table("standby").get(state.id);
  if (stored?.nodeId && ![stored.home, stored.nodeId, ...stored.former].includes(node.id))
    warnings.push(`${nodeName(node)} reports the newest copy, but the swarm has no record of making it the standby`);
  // A standby keeps the last snapshot from before a sudden loss of data, which the user may prefer.
  const held = state.snapshots.findLast((each) => each.heldUntilMs !== undefined && each !== snapshot);
  if (held) {
    const path = `${state.pool}/mnt/standby/snapshots/${held.epoch}-${held.sequence}`;
    const when = snapshotTime(held.timeMs);
    warnings.push(`the data shrank suddenly after ${when}: the pool on ${nodeName(node)} has that state in ${path}`);
  }
  return warnings;
}
