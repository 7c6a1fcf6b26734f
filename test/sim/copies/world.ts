// A simulated swarm with one service and its volume or directory, and the two rules about the writes to it. The rules
// read the disks and the list of problems. Of the data's row, they read only the home.

import { scan } from "../../../src/manager/insight/problems/scan.ts";
import { newerCopiesOn } from "../../../src/store/index.ts";
import { type CommandOptions, commandLineOf } from "../../cli/support/cluster.ts";
import type { Content } from "../../simulator/cluster/data/disk.ts";
import type { SimHost } from "../../simulator/cluster/host.ts";
import { SimCluster } from "../../simulator/cluster/index.ts";
import { Directories } from "./directories.ts";
import { Ledger, type Write } from "./ledger.ts";

export const service = "shop_web";
export const volume = "shop_data";
export const directory = "/srv/shop/data";

export const keptRule = "the last copy of a write is deleted only on request";
export const namedRule = "a problem names the copy of a write that the tasks cannot see";

const writeMs = 500;
/** The user interrupts a command that waits for longer. */
const patienceMs = 8_000;
/** The leader has examined a node that answers by then. */
const reportMs = 25_000;

export interface DiskCopy {
  readonly host: SimHost;
  readonly name: string;
  readonly content: Content;
}

export interface WorldOptions {
  readonly seed?: number;
  readonly managers?: number;
  readonly id?: typeof volume | typeof directory;
}

export class World {
  readonly cluster: SimCluster;
  /** The name of the volume, or the path of the directory. */
  readonly id: string;
  /** Empty if the service has a volume. */
  readonly directories = new Map<SimHost, Directories>();
  readonly ledger = new Ledger();
  /** What has happened, for the message of a failure. */
  readonly history: string[] = [];
  /** The tasks whose future writes the user has given up too. */
  readonly releasedTasks = new Set<string>();
  /** The hosts that have joined again as other nodes. */
  readonly replacedHosts = new Set<SimHost>();
  /** 0 also while there is no service. */
  replicas = 0;
  isPrefer = false;
  readonly #skep: ReturnType<typeof commandLineOf>;
  /** The tasks whose last write was a replica's. One that is cut off remains a replica after a scale-down. */
  readonly #replicaTasks = new Set<string>();
  readonly #hostnames = new Map<SimHost, string>();

  private constructor(cluster: SimCluster, id: string) {
    this.id = id;
    this.cluster = cluster;
    this.#skep = commandLineOf(cluster, { breaksWithLeader: true });
  }

  static async start({ seed = 1, managers = 1, id = volume }: WorldOptions = {}): Promise<World> {
    const cluster = await SimCluster.start({ seed, managers, hosts: 3, hasData: true, isSilent: true });
    // The simulator's own checks have their own seeds, and know no host that joins again.
    Object.assign(cluster.checks, { add() {}, check() {}, written() {}, committed() {} });
    const world = new World(cluster, id);
    for (const { name, disk, nodeId } of cluster.hosts) {
      if (disk) disk.isIdle = true;
      if (name.startsWith("m")) await cluster.do(cluster.user.setAvailability(nodeId, "DRAIN"));
    }
    for (const host of world.hosts) world.#addDirectories(host);
    if (id === directory) await cluster.advance(3_000);
    world.#write();
    return world;
  }

  /** The hosts that can have a copy, also those that are off or were removed from the swarm. */
  get hosts(): readonly SimHost[] {
    return this.cluster.hosts.filter((host) => host.name.startsWith("w") && !this.replacedHosts.has(host));
  }

  get row() {
    return this.cluster.managers.store?.table("volume").get(this.id);
  }

  get home(): SimHost | undefined {
    return this.hosts.find(({ nodeId }) => nodeId === this.row?.home);
  }

  get copies(): readonly DiskCopy[] {
    return this.hosts.flatMap((host) => this.copiesOn(host));
  }

  get homeWrites(): ReadonlySet<Write> {
    return this.ledger.writesIn(this.home?.disk?.directoryOf(this.id)?.content);
  }

  copiesOn(host: SimHost): readonly DiskCopy[] {
    const names = this.directories.get(host)?.paths ?? host.engine.namedVolumes.describe([]).map(({ name }) => name);
    return names.flatMap((name) => {
      const content = name.includes("staging") ? undefined : host.disk?.directoryOf(name)?.content;
      return content ? { host, name, content } : [];
    });
  }

  /** The tasks that write on the host. */
  writersOn(host: SimHost): readonly string[] {
    const { disk } = host;
    if (this.id === directory) return this.directories.get(host)?.writers() ?? [];
    disk?.catchUp();
    return [...(disk?.mounted ?? [])].flatMap(({ taskId, isPaused }) => (isPaused ? [] : taskId));
  }

  /** Whether the data has no home and no task. The copies that the last replicas had then stand in for an idle home's. */
  get isIdleWithoutHome(): boolean {
    return !this.row && !this.hosts.some((host) => this.isReachable(host) && this.writersOn(host).length > 0);
  }

  isReachable(host: SimHost): boolean {
    return host.isHealthy && host.isConnected && this.cluster.store.table("node").get(host.nodeId) !== undefined;
  }

  hostnameOf(host: SimHost): string {
    return this.#hostnames.get(host) ?? host.name;
  }

  async skep(line: string, options: CommandOptions = {}) {
    const result = await this.#skep(line, { interruptAtMs: patienceMs, ...options });
    const names = this.cluster.hosts.reduce((text, { nodeId, name }) => text.replace(nodeId, name), line);
    this.history.push(`skep ${names}${result.exit === 0 ? "" : `  # ${result.err.trim().split("\n").at(-1)}`}`);
    return result;
  }

  /** Joins a new node with the given state of the disk of `original`, and by default with its hostname. */
  async joinAs(
    original: SimHost,
    copies: readonly DiskCopy[],
    stamp: number | undefined,
    hostname = this.hostnameOf(original),
  ): Promise<void> {
    const { cluster } = this;
    const host = await cluster.do(cluster.join(cluster.newHostName(), { engine: { hostname } }));
    this.#hostnames.set(host, hostname);
    Object.assign(host.disk ?? {}, { isIdle: true, stamp });
    const directories = this.#addDirectories(host);
    for (const { name, content } of copies) {
      if (directories) directories.make(name);
      else host.engine.namedVolumes.add(name, 0, { Labels: original.engine.namedVolumes.get(name)?.labels ?? {} });
      Object.assign(host.disk?.directoryOf(name) ?? {}, {
        content,
        mark: original.disk?.directoryOf(name)?.mark ?? "",
      });
    }
    this.history.push(`# ${host.name} joins as ${hostname}`);
  }

  /** Whether the leader tells the host to protect the volume's copies from its engine's prune. */
  isProtected({ nodeId }: SimHost): boolean {
    return newerCopiesOn(this.cluster.store, nodeId).includes(this.id);
  }

  /** The texts of the problems that are about data. */
  problems(): readonly string[] {
    const { store: view, clock } = this.cluster;
    return scan({ view, managers: new Map(), nowMs: clock.now() })
      .filter(({ kind }) => ["volume-split", "volume-left-behind", "volume-lost", "data-split"].includes(kind))
      .map(({ message, remedies }) => [message, ...remedies].join(" "));
  }

  async check(): Promise<void> {
    const kept = new Set(this.copies.flatMap(({ content }) => [...this.ledger.writesIn(content)]));
    const lost = this.ledger.owed.find((write) => !kept.has(write));
    if (lost) throw this.#violation(keptRule, lost);
    for (let waitedMs = 0, write = this.#unnamedWrite(); write; waitedMs += 1_000, write = this.#unnamedWrite()) {
      if (waitedMs >= reportMs) throw this.#violation(namedRule, write);
      await this.cluster.advance(1_000);
    }
  }

  #unnamedWrite(): Write | undefined {
    // Without tasks, nobody misses a write.
    if (this.replicas === 0) return undefined;
    const problems = this.problems();
    const isAccountedFor = ({ host, name }: DiskCopy): boolean => {
      if (!this.isReachable(host)) return true;
      if (name === this.id && (host === this.home || this.isIdleWithoutHome || this.writersOn(host).length > 0))
        return true;
      const naming = problems.filter((text) => new RegExp(`\\b${this.hostnameOf(host)}\\b`).test(text));
      // Most problems name the home anyway.
      return naming.some((text) => host !== this.home || text.includes("aside"));
    };
    const known = new Set(
      this.copies.filter(isAccountedFor).flatMap(({ content }) => [...this.ledger.writesIn(content)]),
    );
    return this.ledger.owed.find((write) => !known.has(write));
  }

  #violation(rule: string, write: Write): Error {
    const copies = this.copies.filter(({ content }) => this.ledger.writesIn(content).has(write));
    const places = copies.map(({ host, name }) => `${name} on ${host.name}`).join(", ") || "no copy";
    const state = JSON.stringify(
      { ...(this.row ?? this.cluster.store.table("replicaCopies").get(this.id)), meta: undefined },
      (_, value) => (value?.length === 0 ? undefined : value),
    );
    const text = [`${rule}: write ${write.id} from ${write.host} is in ${places}`, ...this.history, state].join("\n");
    return new Error(this.cluster.hosts.reduce((all, { nodeId, name }) => all.replaceAll(nodeId, name), text));
  }

  #addDirectories(host: SimHost): Directories | undefined {
    if (this.id === directory) this.directories.set(host, new Directories(host));
    return this.directories.get(host);
  }

  #write(): void {
    const { ledger, cluster } = this;
    for (const host of this.hosts) {
      for (const taskId of this.writersOn(host)) {
        const directory = host.disk?.directoryOf(this.id);
        const slot = cluster.managers.store?.table("task").get(taskId)?.slot;
        const isOtherSlot = this.replicas > 1 || slot !== this.row?.slot || this.#replicaTasks.has(taskId);
        const isOfReplica = !this.row || (host !== this.home && isOtherSlot);
        if (isOfReplica) this.#replicaTasks.add(taskId);
        else this.#replicaTasks.delete(taskId);
        // `prefer` declares the copies of replicas to be a cache.
        if (isOfReplica && this.isPrefer) this.releasedTasks.add(taskId);
        const facts = { host: host.name, isOfReplica, isReleased: this.releasedTasks.has(taskId) };
        if (directory) ledger.write(directory, facts, cluster.clock.now());
      }
    }
    cluster.clock.after(writeMs, () => this.#write());
  }
}
