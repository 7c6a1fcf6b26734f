// The repositories of one target, as the leader uses them with the recovery key.

import { isKind, newId, SwarmError, singleChunk } from "../../base/index.ts";
import type { BackupSettings } from "../../gen/skep/v1/objects.ts";
import type { Repository } from "../../gen/skep/v1/transfer.ts";
import {
  type BackupSnapshot,
  claimsRepositoryName,
  imagesRepositoryName,
  managerRepository,
  type Restic,
  repositoryNameOf,
  type SnapshotFacts,
} from "../../model/index.ts";
import { nodeNameById } from "../../store/index.ts";
import type { BackupModules } from "./modules.ts";

/** Another swarm has claimed the target. */
export class Displaced extends SwarmError {
  /** The host of a swarm that was restored from this one. Undefined: the other swarm is unrelated. */
  readonly replacedBy: string | undefined;
  /** Whether the restore itself has declared this swarm replaced. A mere `backup init` there may be a rehearsal. */
  readonly isMarked: boolean;

  constructor(hostname: string, successors: readonly BackupSnapshot[]) {
    super("FailedPrecondition", `another swarm has taken over the backup target, on ${hostname}`);
    this.replacedBy = successors.at(-1)?.hostname;
    // Only `supersedeClaim` writes such a claim.
    this.isMarked = successors.some(({ number, generation }) => number > generation);
  }
}

/** The label of a claim that has its swarm's ID. A restored swarm has the ID of the one that it replaces. */
const swarmLabel = "swarm";

export class Target {
  readonly settings: BackupSettings;
  readonly #modules: BackupModules;

  constructor(settings: BackupSettings, modules: BackupModules) {
    this.settings = settings;
    this.#modules = modules;
  }

  get restic(): Restic {
    const { restic } = this.#modules;
    if (restic === undefined) throw new SwarmError("FailedPrecondition", "the leader cannot run restic");
    return restic;
  }

  /** `id` says what is backed up, such as a volume's name or `@state`. */
  repositoryOf(id: string): Repository {
    return this.#repository(repositoryNameOf(id));
  }

  /**
   * Each snapshot in this repository is a *claim* by the swarm in its `writer`. Only the newest claimant may back up.
   */
  get claims(): Repository {
    return this.#repository(claimsRepositoryName);
  }

  get images(): Repository {
    return this.#repository(imagesRepositoryName);
  }

  /** For a snapshot that the leader saves itself. */
  factsOf(
    kind: SnapshotFacts["kind"],
    { generation, number }: Pick<SnapshotFacts, "generation" | "number">,
  ): SnapshotFacts {
    const { store, clock, self } = this.#modules;
    const hostname = nodeNameById(store, self.nodeId);
    const writer = this.settings.claim;
    const timeMs = Math.floor(clock.now());
    return { kind, generation, number, timeMs, hostname, writer, isUnconfirmed: false, labels: {}, idMapping: "" };
  }

  /** Undefined: the target has no claim. */
  async newestClaim(signal: AbortSignal): Promise<BackupSnapshot | undefined> {
    return (await this.#listClaims(signal)).at(-1);
  }

  /**
   * Writes this swarm's claim, and resolves with its snapshot's id. Claims are ordered by `generation`, then `number`.
   */
  async claim(generation: number, signal: AbortSignal, number = generation): Promise<string> {
    const bytes = singleChunk(Buffer.from(`${this.settings.claim}\n`));
    const labels = { [swarmLabel]: this.#swarmId };
    const facts = { ...this.factsOf("claim", { generation, number }), labels };
    return (await this.restic.saveStream(this.claims, bytes, facts, { signal })).id;
  }

  /**
   * In a restored swarm, adds a claim right after that of the original. It keeps that claim's generation, so it
   * displaces no swarm that has run `backup init` since.
   */
  async supersedeClaim(signal: AbortSignal): Promise<void> {
    const original = (await this.#listClaims(signal)).findLast(({ writer }) => writer === this.settings.claim);
    if (original === undefined)
      throw new SwarmError("NotFound", "the backup target has no claim of the original swarm");
    const successor = new Target({ ...this.settings, claim: newId(this.#modules.random) }, this.#modules);
    await successor.claim(original.generation, signal, original.number + 1);
  }

  /** In a restored swarm, claims the target, unless a swarm has claimed it after the original. Returns the new claim. */
  async inheritClaim(signal: AbortSignal): Promise<string> {
    const claims = await this.#listClaims(signal);
    const newest = claims.at(-1);
    const original = claims.findLast(({ writer }) => writer === this.settings.claim);
    if (newest === undefined || newest.generation !== original?.generation)
      throw new Displaced(newest?.hostname ?? "another host", []);
    const heir = new Target({ ...this.settings, claim: newId(this.#modules.random) }, this.#modules);
    await heir.claim(newest.generation + 1, signal);
    return heir.settings.claim;
  }

  /** Throws unless the target's newest claim is this swarm's (B3). */
  async requireClaim(signal: AbortSignal): Promise<void> {
    const claims = await this.#listClaims(signal);
    const newest = claims.at(-1);
    if (newest?.writer === this.settings.claim) return;
    const ownAt = claims.findLastIndex(({ writer }) => writer === this.settings.claim);
    // A later claim with this swarm's ID is from a swarm that was restored from this one's backups.
    const successors = claims.filter(
      ({ labels }, at) => ownAt >= 0 && at > ownAt && labels[swarmLabel] === this.#swarmId,
    );
    if (newest) throw new Displaced(newest.hostname, successors);
    const text =
      "the backup target has lost its repositories, or is not mounted: 'skep backup init' creates new repositories";
    throw new SwarmError("FailedPrecondition", text);
  }

  get #swarmId(): string {
    return this.#modules.store.cluster?.id ?? "";
  }

  #listClaims(signal: AbortSignal): Promise<readonly BackupSnapshot[]> {
    return this.restic.snapshots(this.claims, signal).catch((error: unknown) => {
      if (isKind(error, "NotFound")) return [];
      throw error;
    });
  }

  #repository(name: string): Repository {
    const { target: url, env, recoveryKey } = this.settings;
    return managerRepository({ url, env }, name, recoveryKey);
  }
}
