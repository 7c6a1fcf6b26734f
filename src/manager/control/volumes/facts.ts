// Supplies validation.ts with facts about the nodes' volumes and directories, without making it asynchronous.
//
// 1. The validator asks a question, such as whether a directory has been written. No node has been asked yet, so
//    `NodeFacts` notes the question, and returns the answer that protects data.
// 2. After that run, `NodeFacts` asks the nodes all noted questions.
// 3. The validator runs again, until it has asked nothing new.

import type { Clock } from "../../../base/index.ts";
import type { VolumeCopy } from "../../../gen/skep/v1/copies.ts";
import { NodeState, type Service, TaskState } from "../../../gen/skep/v1/objects.ts";
import {
  type DataFacts,
  isBindDirectory,
  isBlankDirectory,
  isDirectoryPath,
  isVolumeName,
  lastChangeMs,
  type NodeCopies,
  type NodeVolumes,
  stateOf,
  withParents,
  writtenDataOf,
} from "../../../model/index.ts";
import { hasFirmHome, type RealPathOf, specOf, type View } from "../../../store/index.ts";
import { mountedSinceMs, servicesWriting } from "./mounted-directories.ts";
import { formerDirectoryOf } from "./mounts.ts";

/** Timeout for a node to inspect the directories and volumes of a change. */
const lookTimeoutMs = 8_000;
/** The timeout for a node to scan for changed files; a larger directory is assumed to be modified. */
export const searchTimeoutMs = 14_000;

export class NodeFacts implements DataFacts {
  /** The services whose first task decides whether the change is refused, each with the directory in question. */
  readonly undecided = new Map<Service, string>();
  readonly #view: View;
  readonly #answers = new Map<string, readonly NodeCopies[]>();
  /**
   * The responses for resolving symlinks. Unlike `#answers`, it includes paths that were asked only for their target.
   */
  readonly #linkAnswers = new Map<string, readonly NodeCopies[]>();
  /** Whether a search has found written files, by id. Undefined: a node that may have the files did not respond. */
  readonly #written = new Map<string, boolean | undefined>();
  readonly #changedMs = new Map<string, number>();
  /**
   * The questions for the next round. `links`: where does this path lead? `looks`: does it exist, and is it empty?
   * `searches`: has a file changed? `pools`: can the node keep it in a pool, which is a file system with snapshots?
   */
  readonly #open = {
    links: new Set<string>(),
    looks: new Set<string>(),
    searches: new Set<string>(),
    pools: new Set<string>(),
  };
  readonly #poolAnswers = new Map<string, readonly NodeCopies[]>();

  constructor(view: View) {
    this.#view = view;
  }

  /** Resolves with the result of `validate`, once the nodes have answered all that it asks. */
  async settle<T>(volumes: Pick<NodeVolumes, "list">, clock: Clock, validate: () => T | Promise<T>): Promise<T> {
    for (;;) {
      this.undecided.clear();
      const result = await validate();
      const looks = [...this.#open.looks];
      const resolvedOnly = [...this.#open.links.difference(this.#open.looks)];
      const names = [...looks, ...resolvedOnly];
      const searched = [...this.#open.searches];
      const pooled = [...this.#open.pools];
      if (names.length + searched.length + pooled.length === 0) return result;
      for (const open of Object.values(this.#open)) open.clear();
      const query = { names, resolvedOnly, isBrief: true, withinMs: lookTimeoutMs };
      const answers = names.length === 0 ? [] : await volumes.list(query);
      for (const name of looks) this.#answers.set(name, answers);
      for (const name of names) if (!this.#linkAnswers.has(name)) this.#linkAnswers.set(name, answers);
      const asked = pooled.length === 0 ? [] : await volumes.list({ names: pooled, asksPool: true, isBrief: true });
      for (const name of pooled) this.#poolAnswers.set(name, asked);
      if (searched.length > 0) await this.#search(searched, volumes, clock);
    }
  }

  contentOf(id: string): ReturnType<DataFacts["contentOf"]> {
    const answers = this.#answersOn(id);
    if (answers === undefined) return "unknown";
    const copies = copiesIn(answers, id);
    if (copies.some((copy) => !isBlankDirectory(copy))) return "files";
    const home = this.#view.table("volume").get(id)?.home;
    // No files were found. That is certain only if the *home*, the node with the data, has answered. Without a home,
    // every node that is not down must have.
    const isUnknown = home
      ? !answers.some(({ node, unanswered }) => node.id === home && !unanswered)
      : answers.some(
          ({ node, unanswered }) => unanswered && node.description?.engine && node.status?.state !== NodeState.DOWN,
        );
    return isUnknown ? "unknown" : copies.length > 0 ? "blank" : "missing";
  }

  realPathOf(id: string): string {
    return copiesIn(this.#answersOn(id), id).find((copy) => !isBlankDirectory(copy))?.realPath ?? id;
  }

  /** For each node that has a symlink in one of these paths, a function that resolves a path as that node would. */
  linksOn(paths: readonly string[]): readonly RealPathOf[] {
    const all = [...new Set(paths.flatMap(withParents))].filter(isDirectoryPath);
    for (const path of all) if (!this.#linkAnswers.has(path)) this.#open.links.add(path);
    const answers = [...new Set(all.flatMap((path) => this.#linkAnswers.get(path) ?? []))];
    return answers.flatMap(({ copies = [] }) => (copies.some(({ realPath }) => realPath) ? realPathsIn(copies) : []));
  }

  /** The node with files in this directory, if there is exactly one. */
  onlyNodeWith(id: string): string | undefined {
    const having = this.#answersOn(id)?.filter((answer) => copiesIn([answer], id).some(({ isEmpty }) => !isEmpty));
    return having?.length === 1 ? having[0]?.node.id : undefined;
  }

  isFile(id: string): boolean {
    return copiesIn(this.#answersOn(id), id).some(({ isFile }) => isFile);
  }

  /** Whether a node has the directory on a network file system. */
  isShared(id: string): boolean {
    return copiesIn(this.#answersOn(id), id).some(({ isShared }) => isShared);
  }

  isWritten(id: string): boolean {
    const content = this.contentOf(id);
    if (content !== "files") return content === "unknown";
    if (!this.#written.has(id)) this.#open.searches.add(id);
    return this.#written.get(id) ?? true;
  }

  /** Whether a volume may have files at or below `subpath`, which starts with a slash. */
  hasFilesAt(volume: string, subpath: string): boolean {
    const home = this.#view.table("volume").get(volume)?.home;
    const [copy] = copiesIn(
      this.#answersOn(volume)?.filter(({ node }) => node.id === home),
      volume,
    );
    if (copy === undefined) return this.contentOf(volume) === "unknown";
    const path = copy.mountpoint + subpath;
    // A task controls the symlinks in its volume, and must not learn about the host's files through them.
    const isInside = this.realPathOf(path) === this.realPathOf(copy.mountpoint) + subpath;
    return isInside && this.isWritten(path);
  }

  /**
   * Whether the tasks only read the directory. False for an empty directory, which is there to be written. Also false
   * until a task has run, and so had the chance to write: one of the service named `by`, or else one of each service.
   */
  isOnlyRead(id: string, by?: string): boolean {
    if (!isBindDirectory(id) || this.hasHome(id) || this.contentOf(id) !== "files") return false;
    const hasRun = (serviceId: string): boolean =>
      [...this.#view.table("task").by("service", serviceId)].some(
        (task) => stateOf(task) >= TaskState.RUNNING && task.status?.container?.containerId,
      );
    const services = servicesWriting(this.#view, id).filter(({ name }) => by === undefined || name === by);
    return services.every((service) => hasRun(service.id)) && !this.isWritten(id);
  }

  /**
   * The service named `by`, if the directory has files or will get them from that service, and no task has changed any.
   */
  possibleReaderOf(id: string, by: string): Service | undefined {
    const service = servicesWriting(this.#view, id).find(({ name }) => name === by);
    if (service === undefined || !isBindDirectory(id)) return undefined;
    const isSynced = writtenDataOf(specOf(this.#view, service)).some((use) => use.id === id && use.mount.files);
    return (isSynced || this.contentOf(id) === "files") && !this.isWritten(id) ? service : undefined;
  }

  /** Whether each node could keep the data in a pool. Empty until the nodes have been asked. */
  poolAnswersOn(id: string): readonly NodeCopies[] {
    if (!this.#poolAnswers.has(id)) this.#open.pools.add(id);
    return this.#poolAnswers.get(id) ?? [];
  }

  hasHome(id: string): boolean {
    return hasFirmHome(this.#view, id);
  }

  formerDirectoryOf(id: string): string | undefined {
    return formerDirectoryOf(this.#view, id);
  }

  /** The result of each search so far: true if the tasks only read the directory, false if it is data. */
  get searchedDirectories(): ReadonlyMap<string, boolean> {
    return new Map(
      [...this.#written].flatMap(([id, found]) =>
        // An unchanged directory is undecided until it has a home, or its tasks have had the chance to write.
        isBindDirectory(id) && found !== undefined && (found || this.hasHome(id) || this.isOnlyRead(id))
          ? [[id, this.isOnlyRead(id)]]
          : [],
      ),
    );
  }

  /** The time of the newest change that a search has seen. Unlike `isWritten`, it does not count a doubt. */
  lastSeenChangeMs(id: string): number {
    return this.#changedMs.get(id) ?? Number.NEGATIVE_INFINITY;
  }

  #answersOn(id: string): readonly NodeCopies[] | undefined {
    if (!this.#answers.has(id) && (isDirectoryPath(id) || isVolumeName(id))) this.#open.looks.add(id);
    return this.#answers.get(id);
  }

  async #search(names: readonly string[], volumes: Pick<NodeVolumes, "list">, clock: Clock): Promise<void> {
    const nodeIds = [...new Set(names.flatMap((id) => this.#nodesThatMayHave(id)))];
    const askedMs = clock.now();
    const answers = await volumes.list({ names, nodeIds, measure: true, withinMs: searchTimeoutMs });
    for (const id of names) {
      const own = this.#nodesThatMayHave(id);
      const isSilent = answers.some(({ node, unanswered }) => unanswered && own.includes(node.id));
      // A directory with a home was blank when a task got it, or is pinned. So its files are data, whatever their
      // times.
      const sinceMs = isBindDirectory(id) && !this.hasHome(id) ? mountedSinceMs(this.#view, id) : undefined;
      const times = copiesIn(answers, id).flatMap((copy) =>
        // Project files that a deploy has synced (`laid`), and that nobody has changed, are no writes.
        copy.laid?.isUnchanged ? [] : lastChangeMs(copy, askedMs, clock.now()),
      );
      // A change since the directory was mounted is a write. Without one, a silent node leaves the question open.
      this.#written.set(id, times.some((ms) => ms >= (sinceMs ?? 0)) || (isSilent ? undefined : false));
      this.#changedMs.set(id, Math.max(...times.filter(Number.isFinite)));
    }
  }

  #nodesThatMayHave(id: string): readonly string[] {
    const tasks = servicesWriting(this.#view, id).flatMap((each) => [
      ...this.#view.table("task").by("service", each.id),
    ]);
    const having = (this.#answers.get(id) ?? []).filter((answer) => copiesIn([answer], id).length > 0);
    const home = this.#view.table("volume").get(id)?.home;
    return [home, ...tasks.map(({ nodeId }) => nodeId), ...having.map(({ node }) => node.id)].flatMap(
      (each) => each || [],
    );
  }
}

function copiesIn(answers: readonly NodeCopies[] | undefined, id: string): readonly VolumeCopy[] {
  return answers?.flatMap(({ copies = [] }) => copies.filter(({ name }) => name === id)) ?? [];
}

function realPathsIn(copies: readonly VolumeCopy[]): RealPathOf {
  const real = new Map(copies.map(({ name, realPath }) => [name, realPath ?? name]));
  return (id) => {
    const known = isBindDirectory(id) ? withParents(id).find((path) => real.has(path)) : undefined;
    return known === undefined ? id : real.get(known) + id.slice(known.length);
  };
}
